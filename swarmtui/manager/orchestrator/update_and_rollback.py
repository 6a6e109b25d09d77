"""Rolling updates and rollbacks: replaces outdated tasks slot by slot (swarmkit manager/orchestrator/update).

The plan is made anew from the store at every look, so a new leader continues where the old one stopped:

    the slot holds                                        so
    one clean task that is up, nothing else               done
    a clean task that is up, and others                   the others are shut down; start-first, once the version is healthy
    a clean task that is not up yet, and none failed      under way: counts against `parallelism`
    only outdated tasks                                   next in turn: a new task beside them (start-first), or in
                                                          their place, held until they have stopped (stop-first)
    only outdated tasks, and a clean one that used up     left alone until the spec changes or the update is resumed
      its restarts

As many slots as had no node before the update may stay without one and hold up nobody: more replicas may be wanted than fit.

An update completes when every slot has an outcome (`update_outcomes`) and no old task runs beside a new one. When more than
`max_failure_ratio` of the slots that were outdated at its start have failed, it pauses, or the previous spec comes back, whose tasks
then replace the new ones in the same way.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import attrs

from swarmtui.manager.orchestrator.restart import cause_of, may_restart
from swarmtui.manager.orchestrator.slots import Slot, Slots, Step
from swarmtui.manager.orchestrator.update_outcomes import Outcome, Outcomes, outcome_of, outcomes_of, why_failed
from swarmtui.manager.reconciler import Narration
from swarmtui.manager.tasks import ended_by_itself, has_ended, is_runnable, task_name, want_all
from swarmtui.objects.health import HEALTHY_AFTER_S, check_of, fails_health_check, is_unhealthy
from swarmtui.objects.operations import Create, Operation
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Service, Task, UpdateStatus
from swarmtui.objects.specs import UpdateConfig
from swarmtui.objects.states import FailureAction, TaskState, UpdateOrder, UpdateState
from swarmtui.objects.updates import (
    BY_HAND,
    awaits_update,
    config_of,
    current_update,
    has_open_update,
    rolled_back,
    tasks_digest,
)

COMPLETED = {
    UpdateState.UPDATING: (UpdateState.COMPLETED, "update completed"),
    UpdateState.ROLLBACK_STARTED: (UpdateState.ROLLBACK_COMPLETED, "rollback completed"),
}
"""What ends each of those that are under way, in Docker's words."""

PAUSED = {
    UpdateState.UPDATING: (UpdateState.PAUSED, "update paused"),
    UpdateState.ROLLBACK_STARTED: (UpdateState.ROLLBACK_PAUSED, "rollback paused"),
}


Finished = Sequence[tuple[Task, float]]
"""Tasks that an update has made, and when each was up or had ended."""


def is_under_way(service: Service) -> bool:
    """True from the first replacement of an update until its last slot holds what it should."""
    return service.update_status is not None and service.update_status.state.is_under_way


@attrs.frozen
class UpdatePlan:
    """What the update does now. `service` is the service as it is to be written, None: as it was. `begins`: with these steps an
    update begins. `fails`: it has failed, and nothing else is to be done before that is written."""

    steps: tuple[Step, ...] = ()
    service: Service | None = None
    deadline: float | None = None
    begins: bool = False
    fails: bool = False


class Updater:
    """Of one orchestrator. Remembers only by its own clock what the tasks themselves say: when each was up, or had ended."""

    def __init__(self) -> None:
        self._finished_at: dict[str, dict[str, float]] = {}  # by service and task

    def forget(self, service_id: str) -> None:
        """Its update is over, as the store has it: one that a plan would end may go on, for the plan may come too late."""
        self._finished_at.pop(service_id, None)

    def plan(self, slots: Slots, present: Iterable[Slot], restarting: Sequence[Slot]) -> UpdatePlan:
        """`present`: the occupied slots that stay, in the order in which they are to be updated. `restarting`: the other slots
        that stay, in which a task is being created, restarted or moved."""
        service, present = slots.service, list(present)
        wanted = (*present, *restarting)
        status, config = current_update(service), config_of(service)
        is_judged = has_open_update(service) and config.failure_action is not FailureAction.CONTINUE
        outcomes = outcomes_of(slots, wanted, _since(service)) if is_judged else Outcomes()
        if status is not None and (failed := _failure(status, config, outcomes.failed)):
            return UpdatePlan(service=_after(failed, slots, status, config), fails=True)
        made = _made(service, wanted)
        finished = [(task, when) for task in made if (when := self._finished(slots, task)) is not None]
        is_on_trial = config.order is UpdateOrder.START_FIRST and not _is_proven(slots, finished)
        steps: list[Step] = []
        waiting: list[Slot] = []
        busy, stuck = sum(_is_interrupted(slots, slot) for slot in restarting), 0
        replaced = [slot for slot in restarting if _is_outdated(slots, slot)]
        mixed = bool(replaced)  # some slot still holds old and new
        for slot in present:
            if _is_settled(slots, slot):
                continue
            clean = [task for task in _updatable(slot) if slots.is_clean(task)]
            outdated = [task for task in _updatable(slot) if not slots.is_clean(task)]
            is_retried = _is_retried(slots, slot, status)
            if is_retried or not clean:
                if is_retried or not _is_exhausted(slots, slot):
                    waiting.append(slot)
                continue
            mixed = mixed or bool(outdated)
            surplus, settled = _surplus(clean, outdated, config)
            if is_on_trial and outdated and (healthy_at := self._healthy_at(slots, _best(clean))) > slots.moment.now:
                steps.append(Step(deadline=healthy_at))
                settled = False
            elif surplus:
                steps.append(Step(want_all(surplus, TaskState.SHUTDOWN)))
            if not settled and slot.runnable and _is_first_attempt(slots, slot):
                busy += 1
                stuck += _fits_nowhere(slot)
        if status is not None and status.state.is_paused:
            if waiting or mixed or restarting or steps:
                return UpdatePlan(tuple(steps))
            has_recovered = all(_has_recovered(slots, slot) for slot in present)
            return UpdatePlan(service=_completed(slots) if has_recovered else None)
        placed = _placed_before(service, wanted)
        spare = max(0, len(wanted) - placed)
        waiting.sort(key=_has_node)  # else an outdated task would take the room that the next one leaves
        busy -= min(stuck, spare)
        # An update that supersedes another may have nothing to replace, and still tasks to judge.
        concerned = len(waiting) + len(replaced) or len(outcomes.pending) + len(outcomes.failed)
        begun = _begun(slots, status, concerned, placed) if concerned else None
        begins = begun is not None and bool(waiting or replaced)
        if not waiting and not busy and not steps:
            if mixed or begun is not None or _is_undecided(outcomes.pending, spare, len(wanted)):
                return UpdatePlan(service=begun, begins=begins)
            return UpdatePlan(service=_completed(slots))
        free, deadline = _free_workers(slots, config, busy, finished, waiting)
        steps += [_replace(slots, slot, config) for slot in waiting[:free]]
        return UpdatePlan(tuple(steps), begun, deadline, begins=begins)

    def _healthy_at(self, slots: Slots, task: Task) -> float:
        """When a running task without a health check counts as healthy; 0 for any other task."""
        if task.status.state is not TaskState.RUNNING or check_of(task.spec.container_spec):
            return 0.0
        return (self._finished(slots, task) or 0.0) + HEALTHY_AFTER_S

    def _finished(self, slots: Slots, task: Task) -> float | None:
        """When it was up or had ended, by this leader's clock; None: neither yet. How long ago that is says the clock of its node,
        at the first look: whatever clocks do later, a delay goes on."""
        if task.status.state < TaskState.RUNNING:
            return None
        known = self._finished_at.setdefault(slots.service.id, {})
        if task.id not in known:
            known[task.id] = slots.moment.now - max(0.0, slots.moment.wall - task.status.timestamp)
        return known[task.id]


def _made(service: Service, occupied: Iterable[Slot]) -> list[Task]:
    """The tasks that this update has put in the place of outdated ones, and one that it came upon and took the place of."""
    status = service.update_status
    if status is None or not status.state.is_under_way:
        return []
    return [task for slot in occupied for task in slot.tasks if task.by_update and task.spec_version > status.since]


def _since(service: Service) -> int:
    """The version at which the update began, or begins. One that supersedes an update under way continues it."""
    status = service.update_status
    return status.since if status is not None and status.state.is_under_way else service.version


def _failure(status: UpdateStatus, config: UpdateConfig, failed: Sequence[Task]) -> Task | None:
    """The task by which the update fails, if it does: the last one that is one too many."""
    if status.state.is_paused or len(failed) / max(status.slots, 1) <= config.max_failure_ratio:
        return None
    return max(failed, key=lambda task: task.status.timestamp)


def _is_undecided(pending: Sequence[Slot], spare: int, wanted: int) -> bool:
    """Up to `spare` slots may stay without a node, but not all: the version would never have run."""
    return bool(pending) and (len(pending) > min(spare, wanted - 1) or not all(map(_fits_nowhere, pending)))


def _has_recovered(slots: Slots, slot: Slot) -> bool:
    """A paused update with nothing left to replace completes when this holds for every slot."""
    up = [task for task in slot.runnable if _is_up(task) and slots.is_clean(task)]
    return any(task.status.passed_monitor or not task.monitor_s for task in up)


def _after(failed: Task, slots: Slots, status: UpdateStatus, config: UpdateConfig) -> Service:
    """The service after its update has failed: paused, or on its way back."""
    service = slots.service
    name = task_name(failed, slots.node(failed.node_id))
    why = f"due to failure or early termination of task {name}: {why_failed(slots, failed)}"
    if config.failure_action is FailureAction.ROLLBACK and status.state is UpdateState.UPDATING:
        if service.previous_spec is not None:
            return rolled_back(service, slots.moment.wall, f"update rolled back {why}")
        why += "; there is no previous spec to roll back to"
    state, words = PAUSED[status.state]
    return attrs.evolve(service, update_status=attrs.evolve(status, state=state, message=f"{words} {why}"))


def _free_workers(
    slots: Slots, config: UpdateConfig, busy: int, finished: Finished, waiting: Sequence[Slot]
) -> tuple[int, float | None]:
    """How many more slots may be taken on now, and when more may. A worker rests for `delay` after its slot, and until the first
    new task has shown that it is healthy: a version that ends at once would have taken every slot before it is known."""
    if not config.parallelism:
        return len(waiting), None
    now, rest_s = slots.moment.now, config.delay_ns / SECOND_NS
    is_risky = any(not has_ended(task) for slot in waiting for task in slot.runnable)
    if is_risky and config.failure_action is not FailureAction.CONTINUE and not _is_proven(slots, finished):
        rest_s = max(rest_s, HEALTHY_AFTER_S)
    resting = [when + rest_s for _, when in finished if when + rest_s > now]
    free = max(0, config.parallelism - busy - len(resting))
    return free, min(resting, default=None) if len(waiting) > free else None


def _is_proven(slots: Slots, finished: Finished) -> bool:
    return any(
        _is_up(task)
        and not slots.is_lost(task)
        and slots.is_clean(task)
        and (check_of(task.spec.container_spec) is not None or when + HEALTHY_AFTER_S <= slots.moment.now)
        for task, when in finished
    )


def _is_up(task: Task) -> bool:
    return is_runnable(task) and task.status.state is TaskState.RUNNING and not is_unhealthy(task)


def _is_interrupted(slots: Slots, slot: Slot) -> bool:
    """Its new task is being replaced before it has an outcome, so the slot still counts against `parallelism`."""
    return is_under_way(slots.service) and any(
        task.by_update and task.monitor_s and slots.is_clean(task) and outcome_of(task) is Outcome.PENDING
        for task in slot.runnable
    )


def _is_outdated(slots: Slots, slot: Slot) -> bool:
    """An empty slot is outdated if the service was changed while its node was away."""
    tasks = _updatable(slot) or (slot.tasks[-1:] if slot.tasks and awaits_update(slots.service) else ())
    return not all(map(slots.is_clean, tasks))


def _has_node(slot: Slot) -> bool:
    return any(task.node_id for task in _updatable(slot))


def _fits_nowhere(slot: Slot) -> bool:
    return not _has_node(slot) and any(task.status.error for task in slot.runnable)


def _placed_before(service: Service, occupied: Iterable[Slot]) -> int:
    """How many slots had a node before this update, or before the unfinished one that it follows."""
    status = service.update_status
    if status is not None and status.state.is_under_way and status.placed is not None:
        return status.placed
    return sum(map(_has_node, occupied))


def _updatable(slot: Slot) -> tuple[Task, ...]:
    return slot.runnable or ((slot.finished,) if slot.finished is not None else ())


def _is_settled(slots: Slots, slot: Slot) -> bool:
    """At a glance, as of nearly all: one task that is up and clean."""
    if len(slot.runnable) != 1:
        return False
    (task,) = slot.runnable
    return task.status.state is TaskState.RUNNING and slots.is_clean(task)


def _best(tasks: Sequence[Task]) -> Task:
    return max(tasks, key=lambda task: (not has_ended(task), task.status.state, -task.spec_version))


def _surplus(clean: list[Task], outdated: list[Task], config: UpdateConfig) -> tuple[list[Task], bool]:
    """Which tasks of a slot that has a clean one are too many, and whether the clean one is up (or had its chance)."""
    best = _best(clean)
    surplus = [task for task in clean if task is not best]
    is_up = best.status.state >= TaskState.RUNNING
    if config.order is UpdateOrder.STOP_FIRST or _is_up(best):
        surplus += outdated
    return [task for task in surplus if task.desired_state <= TaskState.RUNNING], is_up


def _tried(slots: Slots, slot: Slot) -> list[Task]:
    """The clean tasks of the slot since it held another version; those of long ago, to whose spec a rollback goes back, are not meant."""
    tried: list[Task] = []
    for task in reversed(slot.tasks):
        if not slots.is_clean(task):
            break
        tried.append(task)
    return tried[::-1]


def _is_first_attempt(slots: Slots, slot: Slot) -> bool:
    return not any(ended_by_itself(task) or fails_health_check(task) for task in _tried(slots, slot))


def _is_exhausted(slots: Slots, slot: Slot) -> bool:
    """A clean task was tried in this slot and may not be tried again; the outdated one is kept."""
    tried = _tried(slots, slot)
    if not tried:
        return False
    cause = cause_of(tried[-1], slots.node(tried[-1].node_id))
    return cause is not None and not may_restart(tried[-1], cause, slot.tasks, slots.service, slots.cluster)


def _is_retried(slots: Slots, slot: Slot, status: UpdateStatus | None) -> bool:
    """The update was resumed, and the new task that had failed here is not restarted: the slot has yet to run the version."""
    last = slot.tasks[-1]
    if status is None or status.state is not UpdateState.UPDATING or last.version > status.since:
        return False
    has_failed = bool(last.monitor_s) and outcome_of(last) is not Outcome.PASSED
    return has_failed and slots.is_clean(last) and not any(map(slots.is_clean, slot.runnable))


def _replace(slots: Slots, slot: Slot, config: UpdateConfig) -> Step:
    start_first = config.order is UpdateOrder.START_FIRST
    task = slots.next_task(slot, at_once=start_first)
    old = _updatable(slot)
    serving = _best(old) if start_first else None  # beside it may be a version that never came up
    operations: tuple[Operation, ...] = (
        *want_all([one for one in old if one is not serving], TaskState.SHUTDOWN),
        Create(task),
    )
    node = slots.node(old[0].node_id)
    how = "the new task starts first" if start_first else "the old task stops first"
    text = f"{task_name(old[0], node)}: updating to the new spec, {how}"
    data = {"name": task.name, "service": slots.service.id, "replaces": old[0].id}
    return Step(operations, (Narration("task", text, object=task.id, data=data),))


def _begun(slots: Slots, status: UpdateStatus | None, outdated: int, placed: int) -> Service | None:
    """None: it is under way already. A rollback is ordered before anybody knows of how many slots it is."""
    service = slots.service
    if status is not None and status.slots:
        return None
    if status is None:
        state, message = UpdateState.UPDATING, "update in progress"
        status = UpdateStatus(state, started_at=slots.moment.wall, message=message, since=_since(service))
    begun = attrs.evolve(status, tasks=tasks_digest(service.spec), slots=outdated, placed=placed)
    return attrs.evolve(service, update_status=begun)


def _completed(slots: Slots) -> Service | None:
    """None: it was over before. One that other tasks were wanted after is over with them."""
    service = slots.service
    status = service.update_status
    if status is None or not has_open_update(service):
        return None
    rolling_back = status.state.is_rollback and current_update(service) is not None
    state, message = COMPLETED[UpdateState.ROLLBACK_STARTED if rolling_back else UpdateState.UPDATING]
    if status.state is UpdateState.ROLLBACK_STARTED and status.message != BY_HAND:
        message += f": {status.message}"
    over = attrs.evolve(status, state=state, completed_at=slots.moment.wall, message=message)
    return attrs.evolve(service, update_status=over)
