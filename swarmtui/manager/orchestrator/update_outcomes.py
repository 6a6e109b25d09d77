"""Decides whether the new version has passed or failed in each slot. It uses only tasks, so every leader agrees.

The first task with an outcome (`objects.slots.outcomes`) decides, so a slot counts once however often it restarts. If
a task was lost or stopped with its node, its replacement decides; if there is none, the slot has failed.
"""

from collections.abc import Callable, Sequence

import attrs

from swarmtui.manager.orchestrator.slots import Slot, Slots
from swarmtui.manager.tasks import why_ended
from swarmtui.objects.causes import was_evicted
from swarmtui.objects.node_states import is_down, is_drained
from swarmtui.objects.records import Task
from swarmtui.objects.slots.exits import SERVER_EXITED
from swarmtui.objects.slots.lifecycle import has_ended, is_runnable
from swarmtui.objects.slots.outcomes import AttemptOutcome, task_outcome
from swarmtui.objects.slots.restart_rule import ReplacementCause, may_restart, restart_cause
from swarmtui.objects.states import TaskState


@attrs.frozen
class Outcomes:
    """An update's results so far: the slots that have not passed or failed yet, and the tasks that failed."""

    pending: Sequence[Slot] = ()
    failed: Sequence[Task] = ()


def monitored_tasks(oldest_first: Sequence[Task], since: int, matches_spec: Callable[[Task], bool]) -> list[Task]:
    """Return the slot's tasks that count for the update that began at version `since`.

    These are the up-to-date, monitored tasks that were running at that version or created later.
    """

    def belongs_to_update(task: Task) -> bool:
        is_alive = is_runnable(task) and not has_ended(task)
        is_created_later = task.spec_version > since
        # An older task that has ended counts only if it is the slot's newest and has changed since the update began.
        return is_created_later or is_alive or (task is oldest_first[-1] and task.version > since)

    return [task for task in oldest_first if task.monitor_s and belongs_to_update(task) and matches_spec(task)]


def first_task_with_outcome(monitored: Sequence[Task]) -> Task | None:
    return next((task for task in monitored if task_outcome(task) is not AttemptOutcome.PENDING), None)


def collect_outcomes(slots: Slots, service_slots: Sequence[Slot], since: int) -> Outcomes:
    """Return the results of the update that began at version `since`, in these slots."""
    pending: list[Slot] = []
    failed: list[Task] = []
    for slot in service_slots:
        monitored = monitored_tasks(slot.tasks, since, slots.matches_spec)
        if (deciding_task := first_task_with_outcome(monitored)) is not None:
            if task_outcome(deciding_task) is AttemptOutcome.FAILED:
                failed.append(deciding_task)
        elif monitored and _is_lost_without_replacement(slots, slot, monitored[-1]):
            failed.append(monitored[-1])
        elif monitored and _has_kept_old_task(slots, slot, monitored):
            continue
        elif monitored or not slot.is_occupied or any(map(has_ended, slot.runnable)):
            pending.append(slot)  # its task is still being monitored, or the slot is about to get a new one
    return Outcomes(pending, failed)


def _has_kept_old_task(slots: Slots, slot: Slot, monitored: Sequence[Task]) -> bool:
    """Whether the slot's new tasks were given up because its old one is up to date again, and so have no outcome."""
    if any(map(is_runnable, monitored)):
        return False
    return any(slots.matches_spec(task) and not slots.needs_replacement(task) for task in slot.runnable)


def _is_lost_without_replacement(slots: Slots, slot: Slot, task: Task) -> bool:
    if task is not slot.tasks[-1] or any(map(slots.matches_spec, slot.runnable)):
        return False
    cause = restart_cause(task, slots.node(task.node_id)) or ReplacementCause.STOPPED
    return not may_restart(task, cause, slot.tasks, slots.service)


def why_failed(slots: Slots, task: Task) -> str:
    """Return why a task counts as a failure of its update, for the update's message."""
    if task.status.state is TaskState.COMPLETE:
        return SERVER_EXITED
    if task_outcome(task) is AttemptOutcome.FAILED or was_evicted(task.status):
        return task.status.error or why_ended(task)
    node = slots.node(task.node_id)
    if is_drained(node) and not is_down(node):
        return "its node was drained, and the restart policy allows no replacement"
    return "its node went down, and the restart policy allows no replacement"
