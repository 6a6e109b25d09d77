"""Decides which stage of an update or restart one slot is in, and how its task is replaced. All functions are pure.

the slot holds                      stage          action
only one new, running task          DONE           none
a new, running task and others      HANDING_OVER   shut the others down (start-first: once the version is healthy)
  or one that has completed
a new task that is not running      STARTING       count it against `parallelism`, if it is the first attempt
only outdated tasks                 NEXT           start a new task beside them, or after they stop (stop-first)
outdated tasks, and a new one       LEFT_ALONE     none, until the spec changes or the update is resumed
  that has used up its restarts
"""

import enum
from collections.abc import Sequence

from swarmtui.manager.orchestrator.slots import Slot, Slots, SlotStep
from swarmtui.manager.reconciler import Narration
from swarmtui.manager.tasks import set_all_desired, task_name, was_assigned
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import TaskUpdate
from swarmtui.objects.health import awaits_trial, fails_health_check, is_unhealthy
from swarmtui.objects.operations import Create, Operation
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import ended_by_itself, has_ended, is_runnable, is_running
from swarmtui.objects.slots.outcomes import AttemptOutcome, has_completed, task_outcome
from swarmtui.objects.slots.restart_rule import (
    ReplacementCause,
    is_attempt,
    is_retried_by_update,
    may_restart,
    restart_cause,
)
from swarmtui.objects.specs import UpdateConfig
from swarmtui.objects.states import TaskState, UpdateOrder
from swarmtui.objects.updates import awaits_update


class Stage(enum.Enum):
    DONE = enum.auto()
    HANDING_OVER = enum.auto()
    STARTING = enum.auto()
    NEXT = enum.auto()
    LEFT_ALONE = enum.auto()


def slot_stage(slots: Slots, slot: Slot) -> Stage:
    if _is_done(slots, slot):
        return Stage.DONE
    if _needs_retry(slots, slot):
        return Stage.NEXT
    if (new := find_new_task(slots, slot)) is None:
        return Stage.LEFT_ALONE if _is_out_of_restarts(slots, slot) else Stage.NEXT
    return Stage.HANDING_OVER if new.status.state >= TaskState.RUNNING else Stage.STARTING


def find_new_task(slots: Slots, slot: Slot) -> Task | None:
    """Return the up-to-date task that should take over the slot, if there is one."""
    up_to_date = [task for task in _current_tasks(slot) if slots.matches_spec(task)]
    if up_to_date:
        return _most_advanced_task(up_to_date)
    last = slot.tasks[-1]
    return last if has_completed(last) and is_attempt(last, slots.service, slots.node(last.node_id)) else None


def waits_for_dependency(slots: Slots, slot: Slot) -> bool:
    """Whether the slot's task has not started and may be waiting for a dependency, such as a migration."""
    is_waiting = bool(slot.runnable) and all(task.desired_state is TaskState.READY for task in slot.runnable)
    return is_waiting and bool(slots.service.spec.depends_on)


def has_old_task(slots: Slots, slot: Slot) -> bool:
    return not all(map(slots.matches_spec, _current_tasks(slot)))


def tasks_to_shut_down(slots: Slots, slot: Slot, new: Task, config: UpdateConfig) -> list[Task]:
    """Return the tasks other than `new` that should be shut down now."""
    keeps_old = config.order is UpdateOrder.START_FIRST and not (is_serving(new) or has_completed(new))
    return [task for task in slot.runnable if task is not new and (slots.matches_spec(task) or not keeps_old)]


def is_failing(slots: Slots, slot: Slot) -> bool:
    """Whether an up-to-date task has failed in this slot and none is running."""
    attempts = _up_to_date_attempts(slots, slot)
    if not attempts or any(map(is_serving, attempts)) or task_outcome(attempts[-1]) is AttemptOutcome.PASSED:
        return False
    return any(task_outcome(task) is AttemptOutcome.FAILED for task in attempts)


def has_or_had_node(slots: Slots, slot: Slot) -> bool:
    """Whether the slot has a node, or had one before its task was replaced."""
    last_old = next((task for task in reversed(slot.tasks) if not slots.matches_spec(task)), None)
    return has_node(slot) or (last_old is not None and was_assigned(last_old))


def is_serving(task: Task) -> bool:
    return is_runnable(task) and task.status.state is TaskState.RUNNING and not is_unhealthy(task)


def is_on_trial(task: Task) -> bool:
    return is_running(task) and awaits_trial(task)


def has_recovered(slots: Slots, slot: Slot) -> bool:
    """Whether the slot runs a healthy, up-to-date task that has passed any monitor period."""
    serving = [task for task in slot.runnable if is_serving(task) and slots.matches_spec(task)]
    return any(task.status.passed_monitor or not task.monitor_s for task in serving)


def is_outdated(slots: Slots, slot: Slot) -> bool:
    """Whether the slot has an outdated task. Until an update starts, an empty slot is judged by its history."""
    tasks = _current_tasks(slot)
    if not tasks and slot.tasks and awaits_update(slots.service):
        tasks = slot.tasks
    return not all(map(slots.matches_spec, tasks))


def has_node(slot: Slot) -> bool:
    """Whether a node has taken the slot's task. A global task names its node even while it does not fit there."""
    return any(map(was_assigned, _current_tasks(slot)))


def fits_no_node(slot: Slot) -> bool:
    """Whether the scheduler has tried to place the slot's task and found no node. It then sets the task's error."""
    return not has_node(slot) and any(task.status.error for task in slot.runnable)


def is_first_attempt(slots: Slots, slot: Slot) -> bool:
    """Whether no up-to-date task has ended by itself or failed its health check in this slot yet."""
    return not any(ended_by_itself(task) or fails_health_check(task) for task in _up_to_date_attempts(slots, slot))


def replace_outdated(slots: Slots, slot: Slot, config: UpdateConfig) -> SlotStep:
    """Return the step that creates the slot's new task. With start-first, one old task keeps running for now."""
    start_first = config.order is UpdateOrder.START_FIRST and not waits_for_dependency(slots, slot)
    task = slots.next_task(slot, start_first=start_first)
    old_tasks = _current_tasks(slot)
    # The slot may also hold a task from an earlier failed update. Keep only the task that is serving.
    serving = _most_advanced_task(old_tasks) if start_first else None
    shutdowns = set_all_desired([old_task for old_task in old_tasks if old_task is not serving], TaskState.SHUTDOWN)
    operations: tuple[Operation, ...] = (*shutdowns, Create(task))
    node = slots.node(old_tasks[0].node_id)
    order = "the new task starts first" if start_first else "the old task stops first"
    action = "restarting" if slots.service.restarted else "updating to the new spec"
    text = f"{task_name(old_tasks[0], node)}: {action}, {order}"
    data = TaskUpdate(name=task.name, service=slots.service.id, replaces=old_tasks[0].id)
    return SlotStep(operations, (Narration(EventKind.TASK, text, object=task.id, data=data),))


def _current_tasks(slot: Slot) -> tuple[Task, ...]:
    """Return the slot's runnable tasks or, if it has none, the finished task that occupies it."""
    if slot.runnable or slot.finished is None:
        return slot.runnable
    return (slot.finished,)


def _is_done(slots: Slots, slot: Slot) -> bool:
    """Whether the slot's only runnable task is up to date and running."""
    if len(slot.runnable) != 1:
        return False
    (task,) = slot.runnable
    return task.status.state is TaskState.RUNNING and slots.matches_spec(task)


def _most_advanced_task(tasks: Sequence[Task]) -> Task:
    """Return the task that has come furthest without ending. Of equals, return the oldest."""
    return max(tasks, key=lambda task: (not has_ended(task), task.status.state, -task.spec_version))


def _up_to_date_attempts(slots: Slots, slot: Slot) -> list[Task]:
    """Return the slot's up-to-date tasks that were created after its last outdated task."""
    attempts: list[Task] = []
    for task in reversed(slot.tasks):
        if not slots.matches_spec(task):
            break
        attempts.append(task)
    return attempts[::-1]


def _is_out_of_restarts(slots: Slots, slot: Slot) -> bool:
    """Whether an up-to-date task has ended in this slot and may not be restarted."""
    attempts = _up_to_date_attempts(slots, slot)
    if not attempts:
        return False
    cause = restart_cause(attempts[-1], slots.node(attempts[-1].node_id))
    if cause is None or cause is ReplacementCause.STOPPED:  # the leader stopped it, as in a rollback
        return False
    return not may_restart(attempts[-1], cause, slot.tasks, slots.service)


def _needs_retry(slots: Slots, slot: Slot) -> bool:
    """Whether this update must retry the slot, because its new task failed before and was not restarted."""
    last = slot.tasks[-1]
    if not is_retried_by_update(last, slots.service):
        return False
    return slots.matches_spec(last) and not any(map(slots.matches_spec, slot.runnable))
