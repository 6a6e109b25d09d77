"""Keeps one task of every global service on every eligible node (swarmkit manager/orchestrator/global).

    node                           the service's tasks on it
    Down, drained or unsuitable    are shut down
    removed                        are removed
    paused                         keep running, but are not replaced if they exit
    active and suitable            exactly one, restarted by the policy and updated node by node

An Unknown node still gets a task, which waits in the scheduler until the node is Ready.
"""

from typing import ClassVar

from swarmtui.manager.nodes import is_paused
from swarmtui.manager.orchestrator.base import Orchestrator
from swarmtui.manager.orchestrator.slots import Slot, Slots, SlotStep
from swarmtui.manager.orchestrator.update_and_rollback import UpdatePlan
from swarmtui.manager.reconciler import IncrementalDecision, Moment, get_cluster
from swarmtui.manager.tasks import set_all_desired
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.node_states import is_down_or_drained
from swarmtui.objects.operations import Create
from swarmtui.objects.records import Node, Service
from swarmtui.objects.run_state import RunState
from swarmtui.objects.slots.lifecycle import has_ended
from swarmtui.objects.specs import GlobalMode
from swarmtui.objects.states import TaskState


class GlobalOrchestrator(Orchestrator):
    name: ClassVar[str] = "global"

    def on_node_change(self, before: object, after: object, node_id: str) -> None:
        if node_change_affects_tasks(before, after):
            self.mark_dirty(service.id for service in self.store.all(Service) if isinstance(service.mode, GlobalMode))

    def decide_incrementally(self, key: str, moment: Moment) -> IncrementalDecision:
        service = self.store.get(Service, key)
        if service is None or not isinstance(service.mode, GlobalMode) or get_cluster(self.store).shutting_down:
            return None
        if service.run_state is RunState.HELD:
            return None
        if service.stopped:
            return self.stop_all(service)
        slots = self.slots(service, moment)
        grouped = yield from slots.group(self.store.tasks(service_id=key))
        steps: list[SlotStep] = []
        idle: list[Slot] = []  # slots that need no step; the rolling update may change only these
        restarting: list[Slot] = []  # slots that are being filled or restarted
        nodes = {node.id: node for node in self.store.all(Node)}
        for node in sorted(nodes.values(), key=lambda node: (node.name, node.id)):
            slot = grouped.get((0, node.id)) or Slot.empty(0, node.id)
            step = step_for_node(slots, slot, node)
            if step is None:
                step = slots.restart(slot)
                is_idle = not step.operations and step.deadline is None
                if is_idle:
                    idle.append(slot)
                else:
                    restarting.append(slot)
            elif any(isinstance(operation, Create) for operation in step.operations):
                restarting.append(slot)
            steps.append(step)
        steps += [slots.remove(slot) for slot in grouped.values() if slot.node_id not in nodes]
        placement = service.spec.task_template.placement
        if not idle and not restarting and any(meets_placement(node, placement) for node in nodes.values()):
            return self.to_decision(service, steps, UpdatePlan())  # postpone any update until a suitable node exists
        return self.to_decision(service, steps, self._updater.plan(slots, idle, restarting))


def step_for_node(slots: Slots, slot: Slot, node: Node) -> SlotStep | None:
    """Return the step that a node's slot needs, or None if the node already has a task and may keep it."""
    if is_down_or_drained(node) or not meets_placement(node, slots.service.spec.task_template.placement):
        return slots.vacate(slot)
    if is_paused(node):
        return SlotStep(set_all_desired([task for task in slot.runnable if has_ended(task)], TaskState.SHUTDOWN))
    if not slot.is_occupied:
        return SlotStep((Create(slots.next_task(slot)),))
    return None


def node_change_affects_tasks(before: object, after: object) -> bool:
    """Whether a change to a node may affect which global tasks it should run."""
    return not isinstance(before, Node) or not isinstance(after, Node) or _node_fields(before) != _node_fields(after)


def _node_fields(node: Node) -> tuple[object, ...]:
    """Return the node's fields that decide which global services run on it."""
    return (
        is_down_or_drained(node),
        node.spec.availability,
        node.spec.labels,
        node.role,
        node.description.hostname,
        node.description.os,
        node.description.architecture,
        node.status.address,
    )
