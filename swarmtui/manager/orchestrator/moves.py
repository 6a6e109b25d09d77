"""Replaces healthy tasks with tasks on other nodes, for a start-first drain or `service rebalance`. swarmkit has
neither.

Like an update, a move ignores the restart condition. With start-first, the old task is shut down only once its
successor is healthy. In a drain, the old task also keeps running while the successor has no node or is being retried. A
rebalance follows the service's update config (order, parallelism, delay). It is aborted if a successor fails or fits no
node, or if the service is updated. All progress is derived from the store, so a new leader can continue.
"""

from collections.abc import Iterable, Mapping

import attrs

from swarmtui.manager.orchestrator.slots import NO_STEP, Slot, Slots, SlotStep
from swarmtui.manager.orchestrator.update_and_rollback import UpdatePlan
from swarmtui.manager.reconciler import Narration
from swarmtui.manager.tasks import set_all_desired, set_desired, why_ended
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import Replacement
from swarmtui.objects.fixed_ports import why_tasks_cannot_overlap
from swarmtui.objects.health import awaits_trial, is_unhealthy
from swarmtui.objects.node_states import is_down, is_drained
from swarmtui.objects.operations import Create
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Move, Task
from swarmtui.objects.slots.lifecycle import ended_by_itself
from swarmtui.objects.slots.restart_rule import ReplacementCause, may_restart
from swarmtui.objects.states import TaskState, UpdateOrder
from swarmtui.placement.filters import is_available

REBALANCED = "rebalanced"


def drain_step(slots: Slots, slot: Slot) -> SlotStep | None:
    """Return the next step to move a slot off a drained node with start-first, or None if that does not apply.

    `NO_STEP` means that the drain applies but has nothing to do now, so the old task keeps running.
    """
    if not slot.runnable:
        return None
    old = slot.runnable[0]
    successors = slot.runnable[1:]
    node = slots.node(old.node_id)
    if node is None or node.spec.drain_order is not UpdateOrder.START_FIRST or not is_drained(node) or is_down(node):
        return None
    if old.status.state is not TaskState.RUNNING:
        return None
    if not successors:
        if _is_out_of_restarts(slots, slot, node.spec_version):
            return NO_STEP
        return _begin_move(slots, slot, UpdateOrder.START_FIRST, node.name, ReplacementCause.DRAINED.value)
    if any(map(slots.needs_replacement, successors)):
        return slots.restart(attrs.evolve(slot, runnable=successors))
    if outdated := [task for task in successors if not slots.matches_spec(task)]:
        return SlotStep(set_all_desired(outdated, TaskState.SHUTDOWN))
    return _stop_old_once_new_is_healthy(slots, old, successors[-1])


def _is_out_of_restarts(slots: Slots, slot: Slot, drained_at: int) -> bool:
    """Whether a replacement task has failed during this drain and the restart policy allows no further attempt.

    `drained_at` is the log index at which the node's spec last changed.
    """
    last = slot.tasks[-1]
    return (
        last.spec_version > drained_at
        and ended_by_itself(last)
        and slots.matches_spec(last)
        and not may_restart(last, ReplacementCause.ENDED, slot.tasks, slots.service)
    )


def _stop_old_once_new_is_healthy(slots: Slots, old: Task, new: Task) -> SlotStep:
    return _wait_until_healthy(slots, new) or SlotStep(set_desired(old, TaskState.SHUTDOWN))


def _wait_until_healthy(slots: Slots, task: Task, delay_s: float = 0.0) -> SlotStep | None:
    """Return a step that waits for the task, or None once it is healthy and has run for `delay_s`."""
    if task.status.state is not TaskState.RUNNING or is_unhealthy(task) or awaits_trial(task):
        return NO_STEP
    age_s = slots.moment.wall - task.status.timestamp
    if abs(age_s) >= delay_s:  # a large negative age means that the clock was set back since the task started
        return None
    return SlotStep(deadline=slots.moment.now + delay_s - age_s)


def _begin_move(
    slots: Slots, slot: Slot, order: UpdateOrder, subject: str, cause: str, node_hint: str = ""
) -> SlotStep:
    """Return the step that replaces the slot's task. Its event gives the reason as "`subject` is `cause`"."""
    old = slot.runnable[-1]
    start_first = order is UpdateOrder.START_FIRST and not why_tasks_cannot_overlap(slots.service.spec)
    new = attrs.evolve(slots.next_task(slot, start_first=start_first), node_hint=node_hint)
    text = f"{old.name} is being replaced: {subject} is {cause}"
    if start_first:
        text += "; the new task starts first"
    data = Replacement(name=old.name, service=old.service_id, node=old.node_id, cause=cause)
    shutdowns = () if start_first else set_desired(old, TaskState.SHUTDOWN)
    return SlotStep((*shutdowns, Create(new)), (Narration(EventKind.TASK, text, object=old.id, data=data),))


@attrs.frozen
class Rebalance:
    """The next steps of a rebalance, keyed by slot number. Once it is over, `end_reason` says why."""

    steps: Mapping[int, SlotStep] = frozendict()
    end_reason: str = ""

    def merge_into(self, plan: UpdatePlan, slots: Slots) -> UpdatePlan:
        """If the rebalance is over, record that in `plan`, because a transaction can write the service only once."""
        if not self.end_reason:
            return plan
        service = attrs.evolve(plan.service or slots.service, moves=())
        data = Replacement(name=service.name, cause=REBALANCED)
        narration = Narration(
            EventKind.SERVICE, f"rebalance of {service.name} {self.end_reason}", object=service.id, data=data
        )
        return attrs.evolve(plan, service=service, steps=(*plan.steps, SlotStep(narrations=(narration,))))


def rebalance(slots: Slots, occupied: Iterable[Slot]) -> Rebalance:
    """Plan the next steps of the moves listed in `Service.moves`."""
    if not slots.service.moves:
        return Rebalance()
    config = slots.service.spec.update_config
    by_number = {slot.number: slot for slot in occupied if slot.runnable}
    steps: dict[int, SlotStep] = {}
    waiting: list[tuple[Slot, Move]] = []
    for move in slots.service.moves:
        if (slot := by_number.get(move.slot)) is None:
            continue
        if reason := _abort_reason(slots, slot):
            return Rebalance(end_reason=f"aborted: {reason}")
        old = slot.runnable[0]
        new = slot.runnable[-1]
        if new.id == move.task_id:  # the task to move is still the slot's newest, so the move has not begun
            target = slots.node(move.node_id)
            if target is not None and is_available(target):
                waiting.append((slot, move))
        elif old is not new:
            steps[slot.number] = _stop_old_once_new_is_healthy(slots, old, new)
        elif (step := _wait_until_healthy(slots, new, config.delay_ns / SECOND_NS)) is not None:
            steps[slot.number] = step
    start_count = max(0, config.parallelism - len(steps)) if config.parallelism else len(waiting)
    for slot, move in waiting[:start_count]:
        steps[slot.number] = _begin_move(slots, slot, config.order, slots.service.name, REBALANCED, move.node_id)
    return Rebalance(steps, "" if steps else "finished")


def _abort_reason(slots: Slots, slot: Slot) -> str:
    """Return why this slot's state ends the rebalance, or "" if it can go on."""
    for task in slot.runnable:
        if slots.needs_replacement(task):
            return f"{task.name} exited: {why_ended(task)}" if ended_by_itself(task) else f"{task.name} lost its node"
        if not slots.matches_spec(task):
            return "the service was updated"
        if is_unhealthy(task) or (task.status.state is TaskState.PENDING and task.status.error):
            return f"{task.name}: {task.status.error}"
    return ""
