"""Keeps every replicated service at its desired number of slots (swarmkit manager/orchestrator/replicated).

Scaling up fills stopped slots first, then the lowest unused numbers. Scaling down removes slots from the nodes that
have the most, preferring those that are not running and then the highest numbers. A slot whose task has ended and may
not be restarted stays occupied until an update replaces the task.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Generator, Iterable
from functools import partial
from itertools import chain, count
from typing import ClassVar

from swarmtui.manager.orchestrator.moves import drain_step, rebalance
from swarmtui.manager.orchestrator.slots import Slot, Slots, SlotStep
from swarmtui.manager.orchestrator.update_and_rollback import UpdatePlan, Updater, idle_plan
from swarmtui.manager.reconciler import (
    BATCH_SIZE,
    Decision,
    IncrementalDecision,
    Moment,
    Narration,
    Reconciler,
    get_cluster,
)
from swarmtui.manager.sizes import tasks_per_transaction
from swarmtui.manager.tasks import set_all_desired, set_desired, slot_key, slot_tasks
from swarmtui.objects.dependencies import services_inheriting_mounts
from swarmtui.objects.engine_options import VOLUMES_FROM
from swarmtui.objects.matching import is_paused_halfway, matches_spec
from swarmtui.objects.node_states import is_down, is_down_or_drained, is_drained
from swarmtui.objects.operations import OPERATIONS_MAX, Create, Operation, Require, Update
from swarmtui.objects.records import Cluster, Node, Service, Task
from swarmtui.objects.run_state import RunState
from swarmtui.objects.slots.lifecycle import creation_order, has_ended, is_runnable
from swarmtui.objects.specs import GlobalMode, ReplicatedMode
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import apply_restart, has_open_update, is_under_way
from swarmtui.store import Change, Store

OPERATIONS_PER_TASK = 2  # to replace a task: shut down the old one and create the new one


class Orchestrator(Reconciler):
    """The base of all orchestrators: marks services dirty and builds decisions. Keys are service IDs."""

    tables: ClassVar[frozenset[str]] = frozenset({Service.TABLE, Task.TABLE, Node.TABLE, Cluster.TABLE})

    def __init__(self, store: Store, new_id: Callable[[], str]) -> None:
        super().__init__(store, new_id)
        self._updater = Updater()
        self._throttled_since: dict[str, float] = {}  # see `Slots`

    def on_change(self, change: Change, moment: Moment) -> None:
        before = change.before
        after = change.after
        match after or before:
            case Task() as task:
                if after is None:
                    self._throttled_since.pop(task.id, None)
                if (
                    _affects_slots(before, after)
                    or (_affects_update(before, after) and self._is_replacing_tasks(task.service_id))
                    or self._may_be_replacement_in_move(task)
                ):
                    self.mark_dirty([task.service_id])
            case Service() as service:
                if after is None or not is_under_way(service):
                    self._updater.forget(service.id)
                self.mark_dirty([service.id])
            case Node() as node:
                self.on_node_change(before, after, node.id)
            case Cluster():
                if _orchestration_settings(before) != _orchestration_settings(after):
                    self.rescan(moment)

    def _is_replacing_tasks(self, service_id: str) -> bool:
        """Whether the service may still have outdated tasks to replace, after an update or a restart."""
        service = self.store.get(Service, service_id)
        if service is None:
            return False
        # A node that was down or paused during a global service's update may still have the old task afterwards.
        may_have_late_nodes = isinstance(service.mode, GlobalMode) and service.update_status is not None
        return has_open_update(service) or service.restarted or may_have_late_nodes

    def _may_be_replacement_in_move(self, task: Task) -> bool:
        """Whether the task may be the replacement in a move (see `moves`), and is now running or has an error."""
        if task.status.state is not TaskState.RUNNING and not task.status.error:
            return False
        return bool(task.node_hint) or sum(map(is_runnable, slot_tasks(self.store, slot_key(task)))) > 1

    def on_node_change(self, before: object, after: object, node_id: str) -> None:
        old = before if isinstance(before, Node) else None
        new = after if isinstance(after, Node) else None
        # Tasks must leave a node that is down or drained, and the end of a drain affects the moves that it began.
        may_move_tasks = is_down_or_drained(new) or is_drained(old)
        if may_move_tasks and _down_and_drain_state(old) != _down_and_drain_state(new):
            self.mark_dirty(task.service_id for task in self.store.tasks(node_id=node_id))

    def rescan(self, moment: Moment) -> None:
        self.mark_dirty(service.id for service in self.store.all(Service))
        self.mark_dirty(task.service_id for task in self.store.tasks())

    def slots(self, service: Service, moment: Moment) -> Slots:
        return Slots(self.store, service, get_cluster(self.store), moment, self.new_id, self._throttled_since)

    def stop_all(self, service: Service) -> Decision | None:
        """Shut down all tasks of a stopped service. They are not removed, so its slots keep their history."""
        runnable = [task for task in self.store.tasks(service_id=service.id) if is_runnable(task)]
        steps = [SlotStep(set_desired(task, TaskState.SHUTDOWN)) for task in runnable]
        return self.to_decision(service, steps, idle_plan(service))

    def to_decision(self, service: Service, steps: Iterable[SlotStep], plan: UpdatePlan) -> Decision | None:
        """Combine as many whole steps as fit into one transaction, which fails if the service's spec has changed."""
        if plan.fails and plan.service is not None:
            return Decision((service.id,), (Update(plan.service, version=service.version),))
        steps = (*steps, *plan.steps)
        only_adds = all(len(step.operations) == 1 for step in steps)  # adding a task takes one operation, replacing two
        creates_max = tasks_per_transaction(service.spec.task_template, 1 if only_adds else OPERATIONS_PER_TASK)
        operations: list[Operation] = []
        narrations: list[Narration] = []
        create_count = 0
        more = False
        for step in steps:
            if step.deadline is not None:
                self.requeue_at(service.id, step.deadline)
            create_count += sum(isinstance(operation, Create) for operation in step.operations)
            room = OPERATIONS_MAX - 2 - len(operations)  # leave room for the service's Update or Require below
            if operations and (len(step.operations) > room or create_count > creates_max):
                more = True
                break
            more = more or len(step.operations) > room  # happens only when removing a slot with many old tasks
            operations += step.operations[:room]
            narrations += step.narrations
        if plan.deadline is not None:
            self.requeue_at(service.id, plan.deadline)
        # The start of an update is recorded with its first steps. Any other change to the service waits for the last.
        if plan.service is not None and (plan.begins or not more):
            operations.append(Update(plan.service, version=service.version))
        elif operations:
            guard = Require(Service.TABLE, service.id, spec_version=service.spec_version)
            operations.insert(0, guard)
        if not operations:
            return None
        if plan.begins:
            operations += self._restart_dependents(service)[: OPERATIONS_MAX - len(operations)]
        return Decision((service.id,), tuple(operations), tuple(narrations), more=more)

    def _restart_dependents(self, service: Service) -> list[Operation]:
        """Return the updates that restart the services that depend on this one, because it is being updated.

        A dependent is restarted if its `depends_on` entry has `restart` set, or if it inherits this service's mounts
        (`volumes_from`) and those may change. It is skipped if all its tasks are already outdated or waiting, or if its
        own update is paused halfway.
        """
        heirs = (
            services_inheriting_mounts(service, list(self.store.all(Service)))
            if self._may_change_mounts(service)
            else set()
        )
        restarts: list[Operation] = []
        for other in self.store.all(Service):
            follows_restarts = any(
                dependency.restart and dependency.service == service.name for dependency in other.spec.depends_on
            )
            if other.name not in heirs and not follows_restarts:
                continue
            if is_paused_halfway(other, self.store.tasks(service_id=other.id), partial(self.store.get, Node)):
                continue
            if self._has_released_up_to_date_task(other):
                restarts.append(Update(apply_restart(other), version=other.version))
        return restarts

    def _has_released_up_to_date_task(self, service: Service) -> bool:
        """Whether one of the service's up-to-date tasks has been told to run, and has not ended."""
        return any(
            task.desired_state is TaskState.RUNNING
            and not has_ended(task)
            and matches_spec(task, service, self.store.get(Node, task.node_id))
            for task in self.store.tasks(service_id=service.id)
        )

    def _may_change_mounts(self, service: Service) -> bool:
        """Whether the service's next container may have other mounts than its newest one.

        The image counts too, because an image can declare volumes.
        """
        started = (task for task in self.store.tasks(service_id=service.id) if task.status.container_id)
        if (last := max(started, key=creation_order, default=None)) is None:
            return False
        old = last.spec.container_spec
        new = service.spec.task_template.container_spec
        before = (old.mounts, old.image, old.engine_options.get(VOLUMES_FROM), last.volumes_token)
        return before != (new.mounts, new.image, new.engine_options.get(VOLUMES_FROM), service.volumes_token)


class ReplicatedOrchestrator(Orchestrator):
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
        grouped = yield from slots.group(self.store.tasks(service_id=key))
        occupied = [slot for slot in grouped.values() if slot.is_occupied]
        remaining, surplus = yield from _split_surplus(occupied, service.mode.replicas, slots)
        steps = [slots.remove(slot) for slot in surplus[:OPERATIONS_MAX]]
        to_fill = _slots_to_fill(grouped, service.mode.replicas - len(remaining))
        steps += [SlotStep((Create(slots.next_task(slot)),)) for slot in to_fill.values()]
        vacant = (slot for slot in grouped.values() if slot.tasks and not slot.is_occupied)
        steps += [slots.remove(slot) for slot in vacant if slot.number not in to_fill]
        moves = rebalance(slots, remaining)
        idle: list[Slot] = []  # slots that need no step so far; the rolling update may change only these
        restarting = list(to_fill.values())  # slots that are being filled, restarted or moved
        operation_count = sum(len(step.operations) for step in steps)
        for number, slot in enumerate(remaining, start=1):
            if operation_count >= OPERATIONS_MAX:
                # The transaction is full. The remaining slots are handled once it is applied.
                return self.to_decision(service, steps, UpdatePlan())
            move = drain_step(slots, slot) or moves.steps.get(slot.number)
            step = move or slots.restart(slot)
            operation_count += len(step.operations)
            if move or step.operations:
                restarting.append(slot)
            else:
                idle.append(slot)
            if step.operations or step.deadline is not None:
                steps.append(step)
            if number % BATCH_SIZE == 0:
                yield
        plan = self._updater.plan(slots, idle, restarting)
        return self.to_decision(service, steps, moves.merge_into(plan, slots))

    def _remove_all(self, service_id: str) -> Decision | None:
        """Return the decision that marks the tasks of a removed service for removal."""
        tasks = [task for task in self.store.tasks(service_id=service_id) if task.desired_state < TaskState.REMOVE]
        if not tasks:
            return None
        operations = set_all_desired(tasks[:OPERATIONS_MAX], TaskState.REMOVE)
        return Decision((service_id,), operations, more=len(tasks) > OPERATIONS_MAX)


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


def _affects_slots(before: object, after: object) -> bool:
    """Whether a task was created, was deleted, ended or got a new desired state."""
    if not isinstance(before, Task) or not isinstance(after, Task):
        return True
    return before.desired_state is not after.desired_state or has_ended(before) is not has_ended(after)


def _affects_update(before: object, after: object) -> bool:
    """Whether a task got a node or an error, started running, or passed its trial or its monitor period."""
    return (
        isinstance(before, Task)
        and isinstance(after, Task)
        and (
            before.node_id != after.node_id
            or before.status.error != after.status.error
            or before.status.passed_monitor != after.status.passed_monitor
            or before.status.passed_trial != after.status.passed_trial
            or before.status.state < TaskState.RUNNING <= after.status.state
        )
    )


def _down_and_drain_state(node: Node | None) -> tuple[object, ...]:
    return () if node is None else (is_down(node), is_drained(node), node.spec.drain_order)


def _orchestration_settings(cluster: object) -> tuple[object, ...]:
    if not isinstance(cluster, Cluster):
        return ()
    return (cluster.shutting_down, cluster.restart_delay_s, cluster.restart_delay_after_death_s)
