"""Decides whether services work now. Every wait that promises a working project ends by this (`client.verdict`).

`judge_working` applies these rules in order. A failure is *final* if waiting cannot help.

    `up` has started it                                                         otherwise not yet
    it is not stopped, and neither is a service that it requires                final
    it has no trouble, and a server has not exited, even with code 0            final, unless new tasks will come
    each health check has just passed                                           not yet
    every replica is healthy or has completed, and a migration has completed    not yet
    a task that follows an early crash has run twice as long                    not yet
    a server listens, unless its port is excused (`ports.closed`)               not yet
"""

import enum
from collections.abc import Mapping, Sequence

from msgspec import Struct

from swarmtui.health.obstacles import find_obstacle
from swarmtui.health.ports.closed import closed_port_trouble
from swarmtui.health.ports.troubles import LISTEN_TIMEOUT_S, declared_ports
from swarmtui.health.readiness import WORKING, describe_progress, is_younger, why_not_ready
from swarmtui.health.troubles import Trouble, TroubleKind, Wording
from swarmtui.health.verdict import ServiceVerdict, find_troubles
from swarmtui.objects.dependencies import names_to_complete
from swarmtui.objects.health import HEALTHY_AFTER_S, CheckKind, enabled_health_check, is_paused, seconds_in_state
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.servers import is_server
from swarmtui.objects.slots.crash_loops import RECOVERED_AFTER_S
from swarmtui.objects.slots.exits import TaskExit
from swarmtui.objects.slots.lifecycle import is_runnable, is_running
from swarmtui.objects.specs import replicas_of
from swarmtui.objects.states import DependencyCondition
from swarmtui.objects.updates import current_update
from swarmtui.util.prose import join_names
from swarmtui.wire.host_calls import HostReport


class HealthPoll(Struct, frozen=True, kw_only=True):
    """One look at the cluster. `services` and `tasks` include those that are not awaited."""

    awaited: Sequence[ServiceVerdict]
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
    if service.held or (service.left_out and name in poll.host.selected_services):
        return Finding(service, evidence, f"up has not started {name} yet; if it has ended, run: swarmtui up --wait")
    if service.stopped:
        return Finding(service, evidence, f"{name} is stopped; start it with: swarmtui start {name}", is_final=True)
    if service.wants_none:
        return Finding(service, evidence, why_not_ready_to_work(verdict, poll))
    if lacking := _lacking_dependency(verdict, poll.services):
        return Finding(service, evidence, lacking, is_final=True)
    recorded = _recorded_trouble(verdict, poll)
    if recorded is not None and _has_failed_for_good(verdict, recorded, poll):
        return Finding(service, evidence, recorded.text, is_final=True, trouble=recorded)
    if trouble := _failed_check(verdict, check_failures) or recorded:
        return Finding(service, evidence, trouble.text, trouble=trouble)
    if reason := _why_not_yet(verdict, poll):
        return Finding(service, evidence, reason)
    if trouble := _closed_port(verdict, poll):
        return Finding(service, evidence, trouble.text, trouble=trouble)
    if any(task.id not in check_failures for task in tasks_to_check([verdict])):
        return Finding(service, evidence, f"the health check of {name} has not ended", lacks_only_checks=True)
    return Finding(service, evidence)


def why_not_ready_to_work(verdict: ServiceVerdict, poll: HealthPoll) -> str:
    """Say what the records alone have against the service, or return ""."""
    return why_not_ready(verdict, WORKING, poll.time)


def describe_removed(poll: HealthPoll) -> str:
    """Name the services that the latest `up` has selected and the cluster lacks, or return "".

    An `up` that has yet to start some services may also have yet to create these.
    """
    selected_names = set(poll.host.selected_services)
    if any(service.held or (service.left_out and service.name in selected_names) for service in poll.services):
        return ""
    removed = sorted(selected_names.difference(service.name for service in poll.services))
    if not removed:
        return ""
    return f"the cluster lacks {join_names(removed)}, which the latest up selected; run: swarmtui up --wait"


def describe_failed_build(poll: HealthPoll, *, awaits_all: bool) -> str:
    """Say that the latest `up` could not build an awaited service, which therefore lacks the edit, or return ""."""
    name = poll.host.failed_build
    if name and (awaits_all or any(verdict.service.name == name for verdict in poll.awaited)):
        return f"the latest up could not build {name}; repair that, and run: swarmtui up --wait"
    return ""


def _recorded_trouble(verdict: ServiceVerdict, poll: HealthPoll) -> Trouble | None:
    troubles = find_troubles([verdict], poll.host, poll.time, migration_names=names_to_complete(poll.services))
    return next(iter(troubles), None)


def _is_migration(verdict: ServiceVerdict, poll: HealthPoll) -> bool:
    return verdict.service.name in names_to_complete(poll.services)


def _closed_port(verdict: ServiceVerdict, poll: HealthPoll) -> Trouble | None:
    troubles = (closed_port_trouble(task, poll.services, poll.host) for task in verdict.tasks)
    return next(filter(None, troubles), None)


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
    if reason := why_not_ready_to_work(verdict, poll):
        obstacle = find_obstacle(verdict.service, poll, poll.time)
        return f"{name} is not running, because {obstacle}" if obstacle else reason
    if verdict.convergence.running and _is_migration(verdict, poll):
        return describe_progress(verdict, must_complete=True)
    if crash := _crash_that_may_recur(verdict, poll.time):
        return f"{name} crashed recently and is being monitored: {crash.why}"
    return _why_ports_are_not_known(verdict, poll)


def _why_ports_are_not_known(verdict: ServiceVerdict, poll: HealthPoll) -> str:
    name = verdict.service.name
    host = poll.host
    reported_ids = {ports.task_id for ports in host.task_ports or ()}
    is_reloading = name in host.reloading_services
    if host.has_outdated_ports and (is_reloading or any(task.id in reported_ids for task in verdict.tasks)):
        return describe_unchecked_ports(name)
    if is_reloading:
        return f"{name} does not answer on its port"
    # The host may learn of a new task after the managers. One that it never reports is not held against it.
    new_tasks = (task for task in verdict.tasks if is_running(task) and is_younger(task, LISTEN_TIMEOUT_S, poll.time))
    if any(declared_ports(task) and task.id not in reported_ids for task in new_tasks):
        return describe_unchecked_ports(name)
    # A Procfile's line that has listened must listen again, even if the file does not show that it is a server.
    reopening_ids = {ports.task_id for ports in host.task_ports or () if ports.has_listened and ports.is_starting}
    if any(task.id in reopening_ids and not is_server(task) for task in verdict.tasks):
        return f"{name} does not listen yet, as it did before"
    closed = (published.port for published in host.published if published.service == name and not published.listening)
    return next((f"port {port} of {name} is not listening" for port in closed), "")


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
