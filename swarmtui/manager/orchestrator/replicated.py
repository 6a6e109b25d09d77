"""Keeps every replicated service at its desired number of slots (swarmkit manager/orchestrator/replicated).

A slot is the place of one replica, such as web.2. The tasks that succeed each other there all have its number.

Scaling up fills stopped slots first, then the lowest unused numbers. Scaling down removes slots from the nodes that
have the most, preferring those that are not running and then the highest numbers. A slot whose task has ended and may
not be restarted stays occupied until an update replaces the task.
"""

from collections import Counter
from collections.abc import Generator, Mapping
from itertools import chain, count
from typing import ClassVar

from msgspec import Struct, field

from swarmtui.manager.orchestrator.base import Orchestrator
from swarmtui.manager.orchestrator.budget import PlannedSteps
from swarmtui.manager.orchestrator.moves import drain_step, rebalance
from swarmtui.manager.orchestrator.slots import Slot, Slots, SlotStep
from swarmtui.manager.orchestrator.update_and_rollback import UpdatePlan
from swarmtui.manager.reconciler import (
    BATCH_SIZE,
    Decision,
    IncrementalDecision,
    Moment,
    get_cluster,
)
from swarmtui.manager.tasks import set_all_desired
from swarmtui.objects.operations import OPERATIONS_MAX, Create
from swarmtui.objects.records import Service, Task
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.objects.states import TaskState


class ReplicatedOrchestrator(Orchestrator):
    """Decides again after changes such as a new spec, a task's end or its node going Down (`base`)."""

    name: ClassVar[str] = "replicated"

    def decide_incrementally(self, key: str, moment: Moment) -> IncrementalDecision:
        """Decide what one service needs: first scaling, then restarts and moves, then its rolling update."""
        if get_cluster(self.store).shutting_down:
            return None
        service = self.store.get(Service, key)
        if service is None:
            return self._remove_all(key)
        if service.run_state is RunState.HELD or not isinstance(service.mode, ReplicatedMode):
            return None
        if service.stopped:
            return self.stop_all(service)
        slots = self.slots(service, moment)
        work = _Work()

        kept = yield from _scale(slots, self.store.tasks(service_id=key), service.mode.replicas, work)

        moves = rebalance(slots, kept)
        has_seen_all = yield from _restart_or_move(slots, kept, moves.steps, work)
        if not has_seen_all:
            return self.to_decision(service, work.planned.steps, UpdatePlan())

        update = self._updater.plan(slots, work.idle, work.restarting)
        return self.to_decision(service, work.planned.steps, moves.merge_into(update, slots))

    def _remove_all(self, service_id: str) -> Decision | None:
        """Return the decision that marks the tasks of a removed service for removal."""
        tasks = [task for task in self.store.tasks(service_id=service_id) if task.desired_state < TaskState.REMOVE]
        if not tasks:
            return None
        operations = set_all_desired(tasks[:OPERATIONS_MAX], TaskState.REMOVE)
        return Decision((service_id,), operations, more=len(tasks) > OPERATIONS_MAX)


class _Work(Struct):
    """What has been decided for a service so far."""

    planned: PlannedSteps = field(default_factory=PlannedSteps)
    restarting: list[Slot] = field(default_factory=list)  # slots that are being filled, restarted or moved
    idle: list[Slot] = field(default_factory=list)  # slots that need no step; the rolling update may change only these


def _scale(slots: Slots, tasks: list[Task], replicas: int, work: _Work) -> Generator[None, None, list[Slot]]:
    """Remove the surplus slots and fill the missing ones. Return the occupied slots that are kept."""
    grouped = yield from slots.group(tasks)
    occupied = [slot for slot in grouped.values() if slot.is_occupied]
    kept, surplus = yield from _split_surplus(occupied, replicas, slots)
    for slot in surplus[:OPERATIONS_MAX]:
        work.planned.add(slots.remove(slot))
    to_fill = _slots_to_fill(grouped, replicas - len(kept))
    for slot in to_fill.values():
        work.planned.add(SlotStep((Create(slots.next_task(slot)),)))
        work.restarting.append(slot)
    for slot in grouped.values():
        is_vacant = slot.tasks and not slot.is_occupied
        if is_vacant and slot.number not in to_fill:
            work.planned.add(slots.remove(slot))
    return kept


def _restart_or_move(
    slots: Slots, kept: list[Slot], rebalance_steps: Mapping[int, SlotStep], work: _Work
) -> Generator[None, None, bool]:
    """Replace each task that has ended or lost its node (`Slots.restart`), or that must leave its node (`moves`).

    Return False if the transaction was full before the last slot. The others are handled once it is applied.
    """
    for number, slot in enumerate(kept, start=1):
        if work.planned.is_full:
            return False
        move = drain_step(slots, slot) or rebalance_steps.get(slot.number)
        step = move or slots.restart(slot)
        work.planned.add(step)
        if move or step.operations:
            work.restarting.append(slot)
        else:
            work.idle.append(slot)
        if number % BATCH_SIZE == 0:
            yield
    return True


def _slots_to_fill(grouped: dict[tuple[int, str], Slot], missing_count: int) -> dict[int, Slot]:
    """Return up to `missing_count` unoccupied slots, by number.

    Slots whose tasks were stopped come before new ones, so that their volumes are used again.
    """
    free: dict[int, Slot] = {}
    stopped = sorted(slot.number for slot in grouped.values() if slot.number and slot.tasks and not slot.is_occupied)
    numbers = chain(stopped, count(1))
    while len(free) < min(missing_count, OPERATIONS_MAX):
        number = next(numbers)
        slot = grouped.get((number, "")) or Slot.empty(number, "")
        if not slot.is_occupied:
            free[number] = slot
    return free


def _split_surplus(
    occupied: list[Slot], replicas: int, slots: Slots
) -> Generator[None, None, tuple[list[Slot], list[Slot]]]:
    """Split the occupied slots into those to keep and those to remove.

    Each node's slots are ranked 1, 2, 3 and so on: running slots first, then by slot number. The lowest ranks are kept,
    so the fullest nodes lose slots first. A slot with several live tasks or no node ranks last.
    """
    by_number = sorted(occupied, key=lambda slot: slot.number)
    if len(occupied) <= replicas:
        return by_number, []
    running: list[tuple[Slot, list[Task]]] = []  # each slot with its live tasks
    not_running: list[tuple[Slot, list[Task]]] = []
    for number, slot in enumerate(by_number, start=1):
        live_tasks = [task for task in slot.runnable if not slots.needs_replacement(task)]
        if any(task.status.state is TaskState.RUNNING for task in live_tasks):
            running.append((slot, live_tasks))
        else:
            not_running.append((slot, live_tasks))
        if number % BATCH_SIZE == 0:
            yield
    slots_per_node: Counter[str] = Counter()
    ranks: dict[Slot, float] = {}
    for slot, live_tasks in running + not_running:
        ranks[slot] = float("inf")
        if len(live_tasks) == 1 and live_tasks[0].node_id:
            slots_per_node[live_tasks[0].node_id] += 1
            ranks[slot] = slots_per_node[live_tasks[0].node_id]
    by_rank = sorted(ranks, key=lambda slot: ranks[slot])  # slots of equal rank stay in order
    return sorted(by_rank[:replicas], key=lambda slot: slot.number), by_rank[replicas:]
