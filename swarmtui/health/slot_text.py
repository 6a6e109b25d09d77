"""Describes a slot's progress in words, for the display of a waiting command."""

from swarmtui.health.slot_progress import SlotMark, SlotProgress
from swarmtui.objects.records import Task
from swarmtui.objects.slots.account import SlotAccount
from swarmtui.objects.slots.lifecycle import has_ended
from swarmtui.objects.states import NodeState, TaskState


def describe_slot(slot: SlotAccount) -> SlotProgress:
    if slot.is_updated:
        return SlotProgress(slot.name, SlotMark.RUNNING, "running")
    if slot.final is not None and slot.has_ended:
        return _describe_ended_slot(slot, slot.final)
    if reason := why_unplaced(slot):
        return SlotProgress(slot.name, SlotMark.FAILED, reason, trouble=True)
    task = _leading_task(slot)
    if task is None:
        return SlotProgress(slot.name, SlotMark.WAITING, "new")
    state = task.status.state
    if state.is_terminal:
        text = f"{state.name.lower()}: {task.status.error or 'to be replaced'}"
        return SlotProgress(slot.name, SlotMark.MOVING, text, trouble=bool(task.status.error))
    mark = SlotMark.WAITING if state < TaskState.ASSIGNED else SlotMark.MOVING
    return SlotProgress(slot.name, mark, state.name.lower())


def why_unplaced(slot: SlotAccount) -> str:
    """Return why the slot's task fits no node, or "". A global task may only be waiting for its node to be ready."""
    if slot.is_updated or slot.has_ended:
        return ""
    task = _leading_task(slot)
    if task is None or task.status.state > TaskState.PENDING:
        return ""
    if slot.node is not None and slot.node.status.state is not NodeState.READY:
        return ""
    return task.status.error


def _leading_task(slot: SlotAccount) -> Task | None:
    """Return the runnable task that shows the slot's progress: one of the current version, if there is any."""
    current_tasks = [task for task in slot.runnable if task in slot.attempts]
    return max(
        current_tasks or slot.runnable,
        key=lambda task: (task.desired_state, not has_ended(task), task.spec_version),
        default=None,
    )


def _describe_ended_slot(slot: SlotAccount, final: Task) -> SlotProgress:
    state = final.status.state if has_ended(final) else TaskState.SHUTDOWN  # a node that is down reports nothing
    text = f"{state.name.lower()}, not restarted"
    if not slot.failure:
        return SlotProgress(slot.name, SlotMark.WAITING, text)
    return SlotProgress(slot.name, SlotMark.FAILED, f"{text}: {slot.failure}", trouble=True)
