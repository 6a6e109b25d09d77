"""Decides whether services work now, for `status --wait` and `up --wait`.

A service works if it meets the TEST policy of `readiness`, each of its tasks has just passed its health check, and none
of its ports is known to fail or may be about to. A migration must have completed, and what a running service requires
must not be stopped or gone.
"""

import enum
from collections.abc import Mapping, Sequence

from msgspec import Struct

from swarmtui.health.obstacles import find_obstacle
from swarmtui.health.readiness import describe_progress
from swarmtui.health.troubles import Trouble, TroubleKind, Wording
from swarmtui.health.verdict import ServiceVerdict, find_troubles, starting_webs
from swarmtui.objects.dependencies import names_to_complete
from swarmtui.objects.health import HEALTHY_AFTER_S, CheckKind, enabled_health_check, is_paused, seconds_in_state
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.crash_loops import RECOVERED_AFTER_S
from swarmtui.objects.slots.exits import TaskExit
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.objects.specs import replicas_of
from swarmtui.objects.states import DependencyCondition
from swarmtui.objects.updates import current_update
from swarmtui.wire.host_calls import HostReport


class HealthPoll(Struct, frozen=True, kw_only=True):
    """One poll of `wait_healthy`. `reasons` says, by name, why some of the awaited services are not healthy."""

    awaited: Sequence[ServiceVerdict]
    reasons: Mapping[str, str]
    services: Sequence[Service]
    tasks: Sequence[Task]
    nodes: Sequence[Node]
    host: HostReport
    time: float  # on the wall clock


class Evidence(enum.StrEnum):
    """What can show that a service works. Scripts read the values."""

    HEALTH_CHECK = "health-check"
    OUTPUT = "output"  # an `output` check, which keeps its pass until the task ends
    EXIT_CODE = "exit-code"  # it has run to its end
    NONE = "none"


class Finding(Struct, frozen=True):
    """Whether one service works. `reason` is a sentence that says why not, or "" if it does."""

    service: Service
    evidence: Evidence
    reason: str = ""
    is_final: bool = False  # waiting cannot help
    trouble: Trouble | None = None
    lacks_only_checks: bool = False  # nothing is known against it


def tasks_to_check(verdicts: Sequence[ServiceVerdict]) -> list[Task]:
    """Return the tasks whose health check can be run now. A starting task is checked often anyway.

    The status says whether a task has a check, because the spec lacks that of an image.
    """
    tasks = (task for verdict in verdicts for task in verdict.tasks if is_runnable(task) and not is_paused(task))
    return [task for task in tasks if task.status.health in ("healthy", "unhealthy")]


def judge_working(verdict: ServiceVerdict, poll: HealthPoll, check_failures: Mapping[str, str]) -> Finding:
    """Judge one awaited service. `check_failures` has the tasks that were checked, by ID, with "" for a pass."""
    service = verdict.service
    name = service.name
    evidence = _evidence(verdict)
    if service.held:
        return Finding(service, evidence, f"up has not started {name} yet")
    if service.stopped:
        return Finding(service, evidence, f"{name} is stopped; start it with: swarmtui start {name}", is_final=True)
    if service.wants_none:
        return Finding(service, evidence, f"{name} is scaled to 0", is_final=True)
    if lacking := _lacking_dependency(verdict, poll.services):
        return Finding(service, evidence, lacking, is_final=True)
    recorded = next(iter(find_troubles([verdict], poll.host, poll.time)), None)
    if recorded is not None and _has_failed_for_good(verdict, recorded, poll):
        return Finding(service, evidence, recorded.text, is_final=True, trouble=recorded)
    if trouble := _failed_check(verdict, check_failures) or recorded:
        return Finding(service, evidence, trouble.text, trouble=trouble)
    if reason := _why_not_yet(verdict, poll):
        return Finding(service, evidence, reason)
    if any(task.id not in check_failures for task in tasks_to_check([verdict])):
        return Finding(service, evidence, f"the health check of {name} has not ended", lacks_only_checks=True)
    return Finding(service, evidence)


def _lacking_dependency(verdict: ServiceVerdict, services: Sequence[Service]) -> str:
    """Name a required service that is stopped or gone. A migration has done its work, and 0 replicas are on purpose."""
    if not verdict.convergence.running:
        return ""
    for dependency in verdict.service.awaited:
        if not dependency.required or dependency.condition is DependencyCondition.COMPLETED:
            continue
        other = next((service for service in services if service.name == dependency.service), None)
        problem = f"{verdict.service.name} requires {dependency.service}"
        if other is None:
            return f"{problem}, which is gone; start it with: swarmtui up --wait"
        if other.stopped and not other.schedule and replicas_of(other.mode) != 0:
            return f"{problem}, which is stopped; start it with: swarmtui start {other.name}"
    return ""


def _evidence(verdict: ServiceVerdict) -> Evidence:
    if verdict.service.is_job or verdict.has_exited:
        return Evidence.EXIT_CODE
    check = enabled_health_check(verdict.service.spec.task_template.container_spec)
    if check is not None:
        return Evidence.OUTPUT if check.test[0] == CheckKind.OUTPUT else Evidence.HEALTH_CHECK
    has_check_of_image = any(task.status.health for task in verdict.tasks)
    return Evidence.HEALTH_CHECK if has_check_of_image else Evidence.NONE


def _has_failed_for_good(verdict: ServiceVerdict, trouble: Trouble, poll: HealthPoll) -> bool:
    """Whether only the user can end the trouble. An update, a schedule or the end of `kill --for` brings new tasks."""
    service = verdict.service
    if trouble.kind is TroubleKind.PAUSED:
        return True
    if service.schedule or current_update(service) is not None:
        return False
    if any(task.id in poll.host.timed_task_ids for task in verdict.tasks):
        return False
    return trouble.kind is TroubleKind.EXITED or bool(verdict.convergence.failures)


def _failed_check(verdict: ServiceVerdict, check_failures: Mapping[str, str]) -> Trouble | None:
    name = verdict.service.name
    for task in tasks_to_check([verdict]):
        if failure := check_failures.get(task.id):
            return Trouble(name, TroubleKind.UNHEALTHY, failure, f"see: swarmtui logs {name}", Wording.IS_KIND)
    return None


def _why_not_yet(verdict: ServiceVerdict, poll: HealthPoll) -> str:
    """Say why a service without a trouble is not known to work, or return ""."""
    name = verdict.service.name
    host = poll.host
    if name in poll.reasons:
        obstacle = find_obstacle(verdict.service, poll, poll.time)
        return f"{name} is not running, because {obstacle}" if obstacle else poll.reasons[name]
    if verdict.convergence.running and name in names_to_complete(poll.services):
        return describe_progress(verdict, must_complete=True)
    if crash := _crash_that_may_recur(verdict, poll.time):
        return f"{name} crashed recently and is being monitored: {crash.why}"
    may_be_closed = name in host.reloading_services or starting_webs([verdict], host)
    reported_ids = {ports.task_id for ports in host.task_ports or ()}
    if host.has_outdated_ports and (may_be_closed or any(task.id in reported_ids for task in verdict.tasks)):
        return describe_unchecked_ports(name)
    if may_be_closed:
        return f"{name} does not answer on its port"
    return ""


def describe_unchecked_ports(name: str) -> str:
    return f"the ports of {name} have not been checked yet"


def _crash_that_may_recur(verdict: ServiceVerdict, now: float) -> TaskExit | None:
    """Return an early crash whose successor has not run twice as long yet. It may be the first of a crash loop."""
    for slot in verdict.slots:
        if slot.serving is None or not slot.exits:
            continue
        crash = slot.exits[-1]
        is_early_crash = crash.failed and not crash.by_user and crash.healthy_s < RECOVERED_AFTER_S
        if is_early_crash and seconds_in_state(slot.serving, now) < 2 * (HEALTHY_AFTER_S + crash.healthy_s):
            return crash
    return None
