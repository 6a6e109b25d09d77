"""Checks that each rolling update ends in the right state, called its verdict.

Each verdict is compared with what the programs actually did (`programs.Execution`), not with what agents reported.

- An update completes only if every slot that has a node has run the new version healthily for the monitor period.
- It pauses or rolls back only if the version is bad, or its restart policy does not replace lost tasks.
- Starting or restarting a service begins no update. A completed update is never rolled back automatically.
- Once the faults are healed, every update has a verdict, and any service still set to a bad version is paused.
"""

import attrs

from swarmtui.manager.tasks import SlotKey, slot_key
from swarmtui.objects.records import Node, Service, Task, UpdateStatus
from swarmtui.objects.specs import GlobalMode, TaskSpec
from swarmtui.objects.states import Availability, NodeState, RestartCondition, TaskCause, TaskState, UpdateState
from swarmtui.objects.updates import is_automatic_rollback
from swarmtui.raft.errors import require
from swarmtui.sim.scheduling.programs import SimulatedProgram, task_program
from swarmtui.sim.scheduling.state import SchedulingState
from swarmtui.sim.scheduling.update_operator import FORCED_LABEL, MONITOR_S
from swarmtui.store import Store


@attrs.frozen
class DeployedVersion:
    """A version that was deployed at log `index`.

    The slots in `untouched` already had that version, as happens in a rollback. `has_completed` says whether the
    version has been rolled out completely. It stays true if the service is restarted without a change.
    """

    spec: TaskSpec
    index: int
    untouched: frozenset[SlotKey]
    has_completed: bool


class UpdateVerdicts:
    """Follows each service's deployed version and update state, and checks every change of that state."""

    def __init__(self, scheduling: SchedulingState) -> None:
        self.scheduling = scheduling
        self._deployments: dict[str, DeployedVersion] = {}
        self._states: dict[str, UpdateState] = {}

    def on_applied(self, store: Store) -> None:
        for service in store.all(Service):
            status = service.update_status
            deployment = self._deployments.get(service.id)
            if deployment is None:
                self._deployments[service.id] = _build_deployment(store, service, has_completed=True)
                continue
            has_new_state = status is not None and status.state is not self._states.get(service.id)
            is_manual_rollback = has_new_state and status is not None and _is_manual_rollback(status)
            if has_new_state and status is not None:
                self.scheduling.cluster.counts[f"updates {status.state}"] += 1
                deployment = self._check_update(store, service, status, deployment)
                self._states[service.id] = status.state
            if is_manual_rollback or deployment.spec != service.spec.task_template:
                has_completed = (
                    deployment.has_completed and _has_deployed_spec(service, deployment) and not is_manual_rollback
                )
                deployment = _build_deployment(store, service, has_completed=has_completed)
            self._deployments[service.id] = deployment

    def _check_update(
        self, store: Store, service: Service, status: UpdateStatus, deployment: DeployedVersion
    ) -> DeployedVersion:
        """Check the update's new state, and return the deployment, marked as completed if the update is."""
        if status.completed_at:
            self._check_completed(store, service, deployment)
            return attrs.evolve(deployment, has_completed=True)
        if status.state is UpdateState.UPDATING:
            is_forced = service.spec.labels.get(FORCED_LABEL) == str(service.spec.task_template.force_update)
            was_settled = deployment.has_completed and _has_deployed_spec(service, deployment)
            is_resumed = self._states.get(service.id) is UpdateState.PAUSED
            require(is_forced or is_resumed or not was_settled, "a restart is no update", status=status)
        elif not _is_manual_rollback(status):  # the update has failed: it is paused, or is rolled back automatically
            may_be_lost = deployment.spec.restart_policy.condition is RestartCondition.NONE
            is_bad = task_program(deployment.spec) is not SimulatedProgram.GOOD
            require(is_bad or may_be_lost, "an interruption fails no good update", status=status)
            has_same_spec = _has_deployed_spec(service, deployment)
            require(has_same_spec or not deployment.has_completed, "a version that has completed stays", status=status)
        return deployment

    def _check_completed(self, store: Store, service: Service, deployment: DeployedVersion) -> None:
        proven_slots = set(deployment.untouched)
        for execution in self.scheduling.executions:
            task = execution.task
            is_deployed_version = task.spec == deployment.spec and task.spec_version > deployment.index
            if is_deployed_version and execution.healthy_s >= MONITOR_S:
                proven_slots.add(slot_key(task))
        unproven_slots = _assigned_slots(store, service, deployment.index) - proven_slots
        unproven_slots -= self._never_placed_slots(store, service)
        require(
            bool(proven_slots) and not unproven_slots,
            "completed means that every slot has run the version healthily for the monitor period",
            service=service.name,
            program=task_program(deployment.spec),
            unproven=sorted(unproven_slots),
        )

    def _never_placed_slots(self, store: Store, service: Service) -> set[SlotKey]:
        """Return the slots that have never run a task, and whose node the scheduler has not seen ready yet."""
        tasks = store.tasks(service_id=service.id)
        waiting_slots = {
            slot_key(task) for task in tasks if waits_for_registration(task, store.get(Node, task.node_id))
        }
        return waiting_slots - {slot_key(execution.task) for execution in self.scheduling.executions}

    def why_not_converged(self, store: Store) -> str:
        """Return what is still awaited after recovery, such as "s1: a verdict", or "" if nothing is."""
        for service in store.all(Service):
            status = service.update_status
            if service.wants_none:
                return f"{service.name}: a start"
            if status is not None and status.state.is_under_way:
                return f"{service.name}: a verdict"
            is_paused = status is not None and status.state.is_paused
            if task_program(service.spec.task_template) is not SimulatedProgram.GOOD and not is_paused:
                return f"{service.name}: the failure action"
        return ""


def waits_for_registration(task: Task, node: Node | None) -> bool:
    """Whether a global task is pending because its node had not registered when the scheduler last tried it.

    An update need not wait for such a task. Its node can register at any moment, also between the leader's verdict and
    the commit of that verdict, and the slot then gets the new version all the same.
    """
    if node is None or task.status.state is not TaskState.PENDING:
        return False
    was_tried_before_change = task.status.cause == TaskCause.NO_NODE and task.version < node.version
    return node.status.state is NodeState.UNKNOWN or was_tried_before_change


def _has_deployed_spec(service: Service, deployment: DeployedVersion) -> bool:
    """Whether the service still has the deployment's container spec, which a mere restart does not change."""
    return service.spec.task_template.container_spec == deployment.spec.container_spec


def _is_manual_rollback(status: UpdateStatus) -> bool:
    return status.state is UpdateState.ROLLBACK_STARTED and not is_automatic_rollback(status)


def _build_deployment(store: Store, service: Service, *, has_completed: bool) -> DeployedVersion:
    tasks = sorted(store.tasks(service_id=service.id), key=lambda task: task.spec_version)
    newest = {slot_key(task): task for task in tasks}
    current_tasks = [*newest.values(), *(task for task in tasks if task.desired_state <= TaskState.RUNNING)]
    spec = service.spec.task_template
    untouched_slots = frozenset(slot_key(task) for task in current_tasks if task.spec == spec)
    return DeployedVersion(spec, store.index, untouched_slots, has_completed)


def _assigned_slots(store: Store, service: Service, since_index: int) -> set[SlotKey]:
    """Return the slots that must have run the new version before the update may complete."""
    tasks = sorted(store.tasks(service_id=service.id), key=lambda task: task.spec_version)
    newest = {slot_key(task): task for task in tasks if task.desired_state is not TaskState.REMOVE}
    if not isinstance(service.mode, GlobalMode):
        return {slot for slot, task in newest.items() if task.node_id}
    slots: set[SlotKey] = set()
    for node in store.all(Node):
        if node.spec.availability is not Availability.ACTIVE or node.status.state is NodeState.DOWN:
            continue
        slot = (service.id, 0, node.id)
        has_task = slot in newest and newest[slot].desired_state <= TaskState.RUNNING
        # Skip a recently changed node that has no task: it may have come back after the leader judged the update.
        if has_task or node.version <= since_index:
            slots.add(slot)
    return slots
