"""Gathers the facts from which the next steps of an update or a restart are planned. All functions are pure.

`update_slots` finds each slot's stage, and `update_outcomes` whether it has passed. This module sums them up for the
whole service.
"""

from collections.abc import Mapping, Sequence

import attrs

from swarmtui.manager.orchestrator.slots import Slot, Slots
from swarmtui.manager.orchestrator.update_outcomes import Outcomes, collect_outcomes
from swarmtui.manager.orchestrator.update_slots import (
    Stage,
    find_new_task,
    fits_no_node,
    has_node,
    has_old_task,
    is_first_attempt,
    is_on_trial,
    is_outdated,
    is_serving,
    slot_stage,
    tasks_to_shut_down,
)
from swarmtui.manager.reconciler import Moment
from swarmtui.objects.health import awaits_trial
from swarmtui.objects.records import Service, Task, UpdateStatus
from swarmtui.objects.specs import UpdateConfig
from swarmtui.objects.states import FailureAction, TaskState, UpdateOrder
from swarmtui.objects.updates import (
    active_update_config,
    current_update,
    has_open_update,
    is_under_way,
    update_start_version,
)


@attrs.frozen
class NewTask:
    """A task that replaces an outdated one, and the monotonic time at which it started running or ended."""

    task: Task
    started_or_ended_at: float


@attrs.frozen
class Replacement:
    """A slot that has its new task, but is not done yet."""

    slot: Slot
    surplus: Sequence[Task]  # the tasks to shut down now
    is_busy: bool  # whether it counts against `parallelism`


@attrs.frozen(kw_only=True)
class UpdateFacts:
    """How far one service's update or restart has come."""

    status: UpdateStatus | None  # of the running or paused update
    config: UpdateConfig
    all_slots: Sequence[Slot]
    restarting: Sequence[Slot]  # the slots whose task is being created, restarted or moved
    next_slots: Sequence[Slot]  # the slots that wait for their new task, in the order of their turns
    replacements: Sequence[Replacement]
    outdated_count: int  # the next slots, and the restarting ones that are outdated
    is_all_new: bool  # whether no slot has an outdated task left to replace
    placed_count: int  # the slots that had a node before the update
    new_tasks: Sequence[NewTask]
    is_version_proven: bool  # whether one of the new tasks is healthy
    outcomes: Outcomes

    @property
    def busy_slots(self) -> list[Slot]:
        return [replacement.slot for replacement in self.replacements if replacement.is_busy]

    @property
    def has_surplus(self) -> bool:
        return any(replacement.surplus for replacement in self.replacements)

    @property
    def unplaced_max(self) -> int:
        """How many slots may lack a node: as many as did before the update."""
        return max(0, len(self.all_slots) - self.placed_count)

    @property
    def affected_count(self) -> int:
        """The slots of an update that begins now. If it supersedes another, it may only have tasks to monitor."""
        return self.outdated_count or len(self.outcomes.pending) + len(self.outcomes.failed)

    @property
    def must_begin(self) -> bool:
        """Whether the update has work to do, and its start and slot counts are not in its status yet."""
        has_begun = self.status is not None and self.status.slots > 0
        return self.affected_count > 0 and not has_begun

    @property
    def awaits_outcomes(self) -> bool:
        """Whether the update must wait for a pending slot. `unplaced_max` slots may lack a node, but never all."""
        pending = self.outcomes.pending
        if not pending:
            return False
        excused_max = min(self.unplaced_max, len(self.all_slots) - 1)
        return len(pending) > excused_max or not all(map(fits_no_node, pending))


def gather_facts(
    slots: Slots, idle: Sequence[Slot], restarting: Sequence[Slot], known_times: Mapping[str, float]
) -> UpdateFacts:
    """Return the facts of the service. `known_times` has the `started_or_ended_at` of earlier facts, by task ID."""
    config = active_update_config(slots.service)
    all_slots = (*idle, *restarting)
    stages = {slot: slot_stage(slots, slot) for slot in idle}

    next_slots = [slot for slot in idle if stages[slot] is Stage.NEXT]
    # Slots without a node come first. Otherwise their outdated tasks would take the room that other slots free up.
    next_slots.sort(key=has_node)
    begun_slots = [slot for slot in idle if stages[slot] in (Stage.STARTING, Stage.HANDING_OVER)]
    outdated_count = len(next_slots) + sum(is_outdated(slots, slot) for slot in restarting)
    is_all_new = outdated_count == 0 and not any(has_old_task(slots, slot) for slot in begun_slots)

    created = _tasks_created_by_update(slots, all_slots, is_all_new=is_all_new)
    started_or_ended = [task for task in created if task.status.state >= TaskState.RUNNING]
    new_tasks = [NewTask(task, _start_or_end_time(task, slots.moment, known_times)) for task in started_or_ended]
    is_proven = any(_is_healthy_new_task(slots, task) for task in started_or_ended)
    replacements = [_replacement(slots, slot, stages[slot], config, is_proven=is_proven) for slot in begun_slots]

    return UpdateFacts(
        status=current_update(slots.service),
        config=config,
        all_slots=all_slots,
        restarting=restarting,
        next_slots=next_slots,
        replacements=replacements,
        outdated_count=outdated_count,
        is_all_new=is_all_new,
        placed_count=_count_placed_slots(slots.service, all_slots),
        new_tasks=new_tasks,
        is_version_proven=is_proven,
        outcomes=_outcomes(slots, all_slots, config),
    )


def _tasks_created_by_update(slots: Slots, all_slots: Sequence[Slot], *, is_all_new: bool) -> list[Task]:
    """Return the tasks that this update or restart has created to replace outdated ones."""
    tasks = (task for slot in all_slots for task in slot.tasks)
    if is_under_way(slots.service):
        since = update_start_version(slots.service)
        return [task for task in tasks if task.by_update and task.spec_version > since]
    if slots.monitoring.is_skipped and not is_all_new:
        return [task for task in tasks if slots.matches_spec(task)]
    return []


def _start_or_end_time(task: Task, moment: Moment, known_times: Mapping[str, float]) -> float:
    """Convert the status's timestamp to monotonic time only once, so that no jump of the wall clock affects a delay."""
    if task.id in known_times:
        return known_times[task.id]
    age_s = max(0.0, moment.wall - task.status.timestamp)
    return moment.now - age_s


def _is_healthy_new_task(slots: Slots, task: Task) -> bool:
    is_healthy = is_serving(task) and not awaits_trial(task)
    return is_healthy and not slots.needs_replacement(task) and slots.matches_spec(task)


def _replacement(slots: Slots, slot: Slot, stage: Stage, config: UpdateConfig, *, is_proven: bool) -> Replacement:
    """With start-first, the old task stays while the new one is on trial, unless another has proved the version."""
    new = find_new_task(slots, slot)
    assert new is not None
    runs_beside_old_task = config.order is UpdateOrder.START_FIRST and has_old_task(slots, slot)
    keeps_old_task = runs_beside_old_task and is_on_trial(new) and not is_proven
    surplus = [] if keeps_old_task else tasks_to_shut_down(slots, slot, new, config)
    is_starting = stage is Stage.STARTING or keeps_old_task
    is_busy = is_starting and bool(slot.runnable) and is_first_attempt(slots, slot)
    return Replacement(slot, surplus, is_busy)


def _count_placed_slots(service: Service, all_slots: Sequence[Slot]) -> int:
    """Count the slots that had a node before this update, or before the unfinished update that it supersedes."""
    status = service.update_status
    if status is not None and status.state.is_under_way and status.placed is not None:
        return status.placed
    return sum(map(has_node, all_slots))


def _outcomes(slots: Slots, all_slots: Sequence[Slot], config: UpdateConfig) -> Outcomes:
    """Return the update's results so far. There are none if no update is open, or if it ignores failures."""
    if not has_open_update(slots.service) or config.failure_action is FailureAction.CONTINUE:
        return Outcomes()
    return collect_outcomes(slots, all_slots, update_start_version(slots.service))
