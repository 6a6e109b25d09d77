"""Determines a service's health for `up`, `status`, `service ls`, the console and `wait_healthy`.

The manual defines each kind, under "Status words". A rollback is reported only to a command that waits for that update.
A service that is still starting, or is stopped, has no trouble.
"""

import enum
from collections.abc import Iterable, Sequence

import attrs
from msgspec import Struct

from swarmtui.health.convergence import Convergence
from swarmtui.health.port_advice import find_waiting_task, waiting_advice
from swarmtui.objects.causes import why_unhealthy
from swarmtui.objects.file_labels import is_from_project
from swarmtui.objects.health import is_paused, is_unhealthy
from swarmtui.objects.records import Service, Task, UpdateStatus
from swarmtui.objects.servers import why_server
from swarmtui.objects.slots.account import SlotAccount
from swarmtui.objects.slots.crash_loops import end_advice, failure_hint, find_crash_loop, list_exits
from swarmtui.objects.states import RestartCondition, TaskCause
from swarmtui.objects.updates import Phase, current_update, is_automatic_rollback, phase_of


class TroubleKind(enum.Enum):
    """The kinds of trouble, worst first."""

    WRONG_NODE = "wrong node"
    PAUSED = "update paused"
    CRASHING = "crashing"
    NOT_STARTING = "not starting"
    UNREACHABLE = "unreachable"
    UNHEALTHY = "unhealthy"
    WAITING = "waiting"
    STUCK = "stuck"
    STALLED = "update stalled"
    FAILED = "failed"
    EXITED = "exited"
    NOT_ANSWERING = "not answering"
    TASK_PAUSED = "paused"
    ROLLED_BACK = "rolled back"


class Wording(enum.Enum):
    """How a trouble's detail becomes a sentence."""

    WHOLE = "{detail}"  # the detail names the service or its task
    NAMED = "{service}: {detail}"
    DID = "{service} {detail}"
    IS = "{service} is {detail}"
    IS_KIND = "{service} is {kind}: {detail}"


class Trouble(Struct, frozen=True):
    """A problem with a service. `detail` gives its cause, and `see` suggests the next step."""

    service: str
    kind: TroubleKind
    detail: str
    see: str
    wording: Wording = Wording.WHOLE
    port: int = 0  # the port of its tasks that does not answer, if that is the problem
    awaited: str = ""  # the dependency whose port another program holds, if that is the problem

    @property
    def text(self) -> str:
        """A sentence that names the service, the problem and its cause."""
        return self.wording.value.format(service=self.service, kind=self.kind.value, detail=self.detail)

    @property
    def reason(self) -> str:
        """The text without the service's name."""
        return f"{self.kind.value}: {self.detail}" if self.wording is Wording.IS_KIND else self.detail

    def __str__(self) -> str:
        return f"{self.text}; {self.see}"


def diagnose_service(service: Service, tasks: Sequence[Task], convergence: Convergence, now: float) -> Trouble | None:
    """Return the worst problem that a service's tasks show, if any. `now` is in seconds since the epoch."""
    name = service.name
    if service.stopped:
        return None
    update = unfinished_update(service, convergence)
    if update is not None and update.state.is_paused:
        return paused_update_trouble(service, update, convergence)
    if waiting := find_waiting_task(convergence.accounts):
        awaited = waiting.status.detail if waiting.status.cause == TaskCause.AWAITS_PORT else ""
        advice = waiting_advice(service, waiting)
        return Trouble(name, TroubleKind.WAITING, waiting.status.error, advice, Wording.DID, awaited=awaited)
    loop = find_crash_loop(convergence.accounts, now) if convergence.wanted else None
    if loop is not None and loop.last.failed:
        kind = TroubleKind.CRASHING if loop.last.ran else TroubleKind.NOT_STARTING
        return Trouble(name, kind, loop.detail(now), failure_hint(service, convergence.accounts), Wording.IS_KIND)
    if unhealthy_task := _find_unhealthy_task(convergence.accounts):
        why = why_unhealthy(unhealthy_task.status)
        return Trouble(name, TroubleKind.UNHEALTHY, why, f"see: swarmtui logs {name}", Wording.IS_KIND)
    if convergence.stuck:
        why = "; ".join(convergence.stuck)
        return Trouble(name, TroubleKind.STUCK, why, stuck_advice(service, convergence), Wording.NAMED)
    if convergence.failures:
        advice = f"its restart policy is no; use: swarmtui start {name}"
        if list_exits(convergence.accounts):
            advice = failure_hint(service, convergence.accounts)
        return Trouble(name, TroubleKind.FAILED, convergence.failure_summary, advice, Wording.NAMED)
    if paused_tasks := [task for task in tasks if is_paused(task)]:
        advice = f"resume it with: swarmtui resume {name}"
        if len(paused_tasks) >= convergence.wanted:
            return Trouble(name, TroubleKind.TASK_PAUSED, "paused", advice, Wording.IS)
        count = f"{len(paused_tasks)} of {convergence.wanted} paused"
        return Trouble(name, TroubleKind.TASK_PAUSED, count, advice, Wording.NAMED)
    return None


def unfinished_update(service: Service, convergence: Convergence) -> UpdateStatus | None:
    """Return the running or paused update, unless it has nothing left to do."""
    update = current_update(service)
    if update is None or service.wants_none:
        return None
    if update.state.is_paused and convergence.has_done_its_work:
        return None
    return update


def _find_unhealthy_task(slots: Iterable[SlotAccount]) -> Task | None:
    """Return a task that is unhealthy and meant to run. An old task does not count once its successor runs."""
    for slot in slots:
        for task in slot.runnable:
            if is_unhealthy(task) and (not slot.is_updated or task in slot.attempts):
                return task
    return None


def stuck_advice(service: Service, convergence: Convergence) -> str:
    """Return the next step for a service that makes no progress. A lack of nodes never fails an update."""
    name = service.name
    if waits_for_node(service, convergence) and service.previous_spec is not None and not service.restarted:
        return f"the update waits for a suitable node; roll back with: swarmtui service rollback {name}"
    return f"see: swarmtui service ps {name}"


def waits_for_node(service: Service, convergence: Convergence) -> bool:
    """Whether an update cannot continue, because a new task fits on no node."""
    return phase_of(service) is Phase.UPDATING and bool(convergence.unplaceable)


def paused_update_trouble(service: Service, update: UpdateStatus, convergence: Convergence) -> Trouble:
    detail = ": ".join(filter(None, (update.message, missing_cause(service, update, convergence))))
    return Trouble(service.name, TroubleKind.PAUSED, detail, paused_update_advice(service, convergence), Wording.NAMED)


def missing_cause(service: Service, update: UpdateStatus, convergence: Convergence) -> str:
    """Return why tasks fail if the update's message names only the task that failed, and otherwise ""."""
    return explain_delay(service, convergence) if update.names_only_task else ""


def paused_update_advice(service: Service, convergence: Convergence) -> str:
    name = service.name
    has_new_version = service.previous_spec is not None and not service.restarted
    rollback_advice = f"roll back with: swarmtui service rollback {name}, or " if has_new_version else ""
    hint = failure_hint(service, convergence.accounts)
    if _has_version_of_file(service):  # neither a rollback nor a retry would repair the file or the code
        return f"{hint}; once it is repaired, run: swarmtui up --wait"
    if needs_forced_retry(service, convergence):
        return f"{hint}; {rollback_advice}try again with: swarmtui service update --force {name}"
    steps = (end_advice(convergence.accounts), f"{rollback_advice}resume with: swarmtui service update {name}")
    return "; ".join(filter(None, steps))


def _has_version_of_file(service: Service) -> bool:
    """Whether its tasks are to run what the project's file says, and no change that was made by hand."""
    if service.file_spec is None or not is_from_project(service):
        return False
    in_file = service.file_spec.task_template
    return attrs.evolve(service.spec.task_template, force_update=in_file.force_update) == in_file


def needs_forced_retry(service: Service, convergence: Convergence) -> bool:
    """Whether resuming a paused update would not retry its failed tasks. On Docker, it replaces only outdated ones."""
    if service.spec.task_template.restart_policy.condition is RestartCondition.NONE:
        return True
    # The leader pauses the update before it records that the slot has ended, which `failures` waits for.
    return bool(convergence.failures) or any(slot.is_wanted and slot.failure for slot in convergence.accounts)


def find_rollback_since(service: Service, since: float) -> Trouble | None:
    """Return the problem to report if an automatic rollback began after the Unix time `since`."""
    status = service.update_status
    if status is None or not is_automatic_rollback(status) or status.started_at < since:
        return None
    name = service.name
    return Trouble(name, TroubleKind.ROLLED_BACK, status.message, f"see: swarmtui logs {name}", Wording.NAMED)


def explain_delay(service: Service, convergence: Convergence, *, quotes_program: bool = True) -> str:
    """Explain why some of a service's tasks are not running yet. Return "" if nothing has gone wrong."""
    update = current_update(service)
    since = update.started_at if update is not None else 0.0  # ignore failures from before this update
    unfinished_slots = [slot for slot in convergence.accounts if not slot.is_updated or slot.streak is not None]
    exits = [task_exit for task_exit in list_exits(unfinished_slots) if task_exit.at >= since]
    reasons = list(convergence.stuck)
    if exits and exits[-1].ran and not quotes_program:
        reasons.append("its last task has ended")
    elif exits:
        reasons.append(exits[-1].why or "exited with code 0")
    return "; ".join(reasons)


def exited_server_trouble(service: Service, convergence: Convergence) -> Trouble | None:
    """Return a trouble if a server's task has exited with code 0 for good."""
    has_completed_task = convergence.ended > len(convergence.failures)
    if service.is_job or not has_completed_task:
        return None
    name = service.name
    why_needed = why_server(name, service.spec.task_template, service.spec.endpoint_spec.ports)
    if not why_needed:
        return None
    detail = f"exited with code 0 and will not be restarted, but {why_needed}"
    finals = (slot.final.status for slot in convergence.accounts if slot.final is not None and not slot.failure)
    if cause := next((status.error for status in finals if status.advice and status.error), ""):
        detail += f"; Docker stopped it because {cause}"
    advice = end_advice(convergence.accounts) or f"see: swarmtui logs {name}"
    return Trouble(name, TroubleKind.EXITED, detail, advice, Wording.DID)


def stopped_container_trouble(service: Service, convergence: Convergence) -> Trouble | None:
    """Return a trouble if another program has stopped a task's container for good.

    Many servers then exit with code 0, like a one-shot that has done its work.
    """
    if service.is_job:
        return None
    for slot in convergence.accounts:
        if slot.is_wanted and slot.final is not None and slot.final.status.stopped_from_outside:
            detail = f"{slot.final.name} was stopped by another program, and will not be restarted"
            return Trouble(service.name, TroubleKind.EXITED, detail, f"start it with: swarmtui start {service.name}")
    return None


def no_node_trouble(convergence: Convergence) -> Trouble | None:
    """Return a trouble if a global service publishes a port, and no node may run it."""
    if not convergence.needs_node:
        return None
    detail = f"has no tasks: {convergence.why_no_node}"
    return Trouble(convergence.service, TroubleKind.STUCK, detail, "see: swarmtui node ls", Wording.DID)


def worst_first(troubles: Iterable[Trouble]) -> tuple[Trouble, ...]:
    order = list(TroubleKind)
    return tuple(sorted(troubles, key=lambda trouble: (order.index(trouble.kind), trouble.service)))
