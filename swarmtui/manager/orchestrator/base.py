"""What all orchestrators share: which changes make them look at a service, and how their steps become a decision."""

from collections.abc import Callable, Iterable
from typing import ClassVar

from msgspec.structs import replace

from swarmtui.manager.orchestrator.budget import Portion, fit_into_transaction, has_room_for_services
from swarmtui.manager.orchestrator.dependents import restart_dependents
from swarmtui.manager.orchestrator.slots import Slots, SlotStep
from swarmtui.manager.orchestrator.update_and_rollback import UpdatePlan, Updater, idle_plan
from swarmtui.manager.reconciler import (
    Decision,
    Moment,
    Reconciler,
    get_cluster,
)
from swarmtui.manager.tasks import set_desired, slot_key, slot_tasks
from swarmtui.objects.node_states import is_down, is_down_or_drained, is_drained
from swarmtui.objects.operations import Require, Update
from swarmtui.objects.records import Cluster, Node, Service, Task
from swarmtui.objects.slots.lifecycle import has_ended, is_runnable
from swarmtui.objects.specs import GlobalMode
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import has_open_update, has_unreported_placement, is_under_way
from swarmtui.store import Change, Store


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

    def on_node_change(self, before: object, after: object, node_id: str) -> None:
        old = before if isinstance(before, Node) else None
        new = after if isinstance(after, Node) else None
        # Tasks must leave a node that is down or drained, and the end of a drain affects the moves that it began.
        may_move_tasks = is_down_or_drained(new) or is_drained(old)
        if may_move_tasks and _down_and_drain_state(old) != _down_and_drain_state(new):
            self.mark_dirty(task.service_id for task in self.store.tasks(node_id=node_id))

    def _is_replacing_tasks(self, service_id: str) -> bool:
        """Whether the service may still have tasks to replace or a status to write, after an update or a restart."""
        service = self.store.get(Service, service_id)
        if service is None:
            return False
        # A node that was down or paused during a global service's update may still have the old task afterwards.
        may_have_late_nodes = isinstance(service.mode, GlobalMode) and service.update_status is not None
        may_need_status = has_open_update(service) or has_unreported_placement(service)
        return may_need_status or service.restarted or may_have_late_nodes

    def _may_be_replacement_in_move(self, task: Task) -> bool:
        """Whether the task may be the replacement in a move (see `moves`), and is now running or has an error."""
        if task.status.state is not TaskState.RUNNING and not task.status.error:
            return False
        return bool(task.node_hint) or sum(map(is_runnable, slot_tasks(self.store, slot_key(task)))) > 1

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
        restarts = restart_dependents(self.store, service) if plan.begins else []
        portion = fit_into_transaction(service, (*steps, *plan.steps), restarts)
        for deadline in (*portion.deadlines, plan.deadline):
            if deadline is not None:
                self.requeue_at(service.id, deadline)
        guard = Require(Service.TABLE, service.id, spec_version=service.spec_version)
        if not has_room_for_services(portion, plan.service):
            if portion.restarts:  # a dependent may be restarted early, because it waits for the new tasks
                return Decision((service.id,), (guard, portion.restarts[0]), more=True)
            portion = Portion((), more=True) if plan.begins else replace(portion, more=True)
        operations = portion.operations
        # The start of an update is recorded no later than its first steps. Any other change waits for the last.
        if plan.service is not None and (plan.begins or not portion.more):
            operations.append(Update(plan.service, version=service.version))
        elif operations:
            operations.insert(0, guard)
        else:
            return None
        return Decision((service.id,), (*operations, *portion.restarts), tuple(portion.narrations), more=portion.more)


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
