"""Runs the manager on simulated leaders, with simulated agents and an operator.

A leader runs the manager (`leader_manager`) once it has applied the first entry of its term. Checked after every entry:
- Task states change according to the table in `transitions`.
- A slot has at most one task that is meant to run, or two with start-first updates.
- No task is placed on a node that is known to be down.
- No update is reported as completed while an old task is meant to run.

After recovery, every service must run its desired number of current tasks on live nodes, one per slot. A run with
`Parameters.updates` is checked by `update_verdicts` instead.
"""

from collections import Counter
from functools import partial

from swarmtui.manager.reconciler import get_cluster
from swarmtui.manager.tasks import SlotKey, slot_key
from swarmtui.objects.dispatch import DispatchMessage
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.node_states import is_down
from swarmtui.objects.records import Cluster, Node, Service, Task, UpdateStatus
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.objects.states import Availability, NodeState, TaskState
from swarmtui.raft.errors import require
from swarmtui.raft.leader import Leader
from swarmtui.sim.faults.node_faults import NodeFaults
from swarmtui.sim.nodes.machine import StoreMachine
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.nodes.testbed import Testbed
from swarmtui.sim.scheduling.agents import SimulatedAgent, SimulatedSession, send_frame
from swarmtui.sim.scheduling.jobs import Jobs, why_unfinished
from swarmtui.sim.scheduling.leader_manager import LeaderManager
from swarmtui.sim.scheduling.operator import Operator
from swarmtui.sim.scheduling.roles import SimulatedRoles
from swarmtui.sim.scheduling.state import SchedulingState
from swarmtui.sim.scheduling.transitions import Transitions
from swarmtui.sim.scheduling.update_verdicts import UpdateVerdicts
from swarmtui.store import Store

SETTLED_S = 40.0  # time allowed for all services to converge after recovery


class Scheduling:
    """The managers, agents, operator and task checks of one run. Does nothing in a run without services."""

    def __init__(self, cluster: Testbed, node_faults: NodeFaults) -> None:
        self.cluster = cluster
        self.state = SchedulingState(cluster)
        self.managers: dict[str, LeaderManager] = {}
        self.agents: dict[str, SimulatedAgent] = {}
        self.roles = SimulatedRoles(self.state, self.agents, node_faults)
        self.jobs = Jobs(self.state)
        self.operator = Operator(self.state, self.agents, self.jobs, node_faults)
        self._completed_at: dict[str, float] = {}  # when each service's last update completed, by service ID
        self.verdicts = UpdateVerdicts(self.state) if cluster.parameters.updates else None
        self.transitions = Transitions()
        self._placed: set[str] = set()  # tasks whose assignment was already checked

    def begin(self) -> None:
        if not self.state.is_active:
            return
        for id, node in self.cluster.nodes.items():
            self.agents[id] = SimulatedAgent(self.state, self.send_to_leader, node)
        for agent in self.agents.values():
            agent.begin()
        self.operator.submit_command()
        self.roles.begin()

    # ---- leaders ----

    def after_step(self, node: SimulatedNode) -> None:
        """Start or stop the node's manager to match its leadership. Called after every step of the node."""
        manager = self.managers.get(node.id)
        core = node.core
        if manager is not None and not manager.is_active:
            manager.manager.close()
            del self.managers[node.id]
            manager = None
        if manager is not None:
            manager.notify_if_members_changed()
            return
        if not self.state.is_active or core is None or not isinstance(core.role, Leader):
            return
        if isinstance(node.machine, StoreMachine) and node.machine.index >= core.role.first_index:
            self.managers[node.id] = LeaderManager(
                self.state, self.agents, self.jobs, self.transitions, node, node.machine.store
            )
            self.cluster.counts["leaderships"] += 1

    def send_to_leader(self, agent: SimulatedAgent, session: SimulatedSession, message: DispatchMessage) -> None:
        """Send an agent's message to the leader of its session."""
        leader = self.cluster.nodes[session.leader]
        send_frame(
            self.cluster, agent.node, leader, session, partial(self._on_agent_message, leader, agent, session, message)
        )

    def _on_agent_message(
        self, leader: SimulatedNode, agent: SimulatedAgent, session: SimulatedSession, message: DispatchMessage
    ) -> None:
        manager = self.managers.get(leader.id)
        if manager is not None:
            manager.receive(agent, session, message)

    # ---- invariants and convergence ----

    def on_applied(self, store: Store) -> None:
        """Check the task invariants after an entry is applied for the first time."""
        self.roles.on_applied(store)
        self.jobs.on_applied(store)
        self.transitions.on_applied(store)
        if self.verdicts:
            for agent in self.agents.values():
                agent.update_executions()
            self.verdicts.on_applied(store)
        slots: Counter[SlotKey] = Counter()
        nodes = {node.id: node for node in store.all(Node)}
        for task in store.all(Task):
            if task.desired_state <= TaskState.RUNNING:
                slots[slot_key(task)] += 1
                if task.status.state is not TaskState.ASSIGNED or task.id in self._placed:
                    continue  # this entry did not place the task
                self._placed.add(task.id)
                node = nodes.get(task.node_id)
                is_known_down = node is not None and node.version < store.index and node.status.state is NodeState.DOWN
                require(
                    not is_known_down,
                    "nothing is placed on a node that is known to be down",
                    task=task.name,
                    node=task.node_id,
                )
        for service in store.all(Service):
            status = service.update_status
            if service.version == store.index and status is not None and self._is_newly_completed(service.id, status):
                self.cluster.counts["updates over"] += 1
                outdated_ids = _outdated_tasks(store, service, status.since)
                require(
                    not outdated_ids,
                    "an update is over when no old task is meant to run",
                    service=service.name,
                    old=outdated_ids,
                )
        for slot, count in slots.items():
            service_id = slot[0]
            may_start_first = self.verdicts or service_id in self.operator.start_first_service_ids
            count_max = 2 if may_start_first else 1
            require(count <= count_max, "one task that is meant to run in a slot", slot=slot, count=count)

    def _is_newly_completed(self, service_id: str, status: UpdateStatus) -> bool:
        """Return True only the first time that an update is seen as completed. Later writes keep the same status."""
        previous = self._completed_at.get(service_id)
        self._completed_at[service_id] = status.completed_at
        return bool(status.completed_at) and status.completed_at != previous

    def end_faults(self) -> None:
        """Stop the operator's random changes and the random task failures."""
        self.state.in_fault_phase = False

    def run_until_converged(self) -> None:
        """Run until all services have converged. Raises InvariantViolation if that takes too long."""
        if not self.state.is_active:
            return
        cluster = self.cluster
        cluster.run_until(cluster.now + SETTLED_S, lambda: not self._why_not_converged())
        missing = self._why_not_converged()
        require(not missing, "every service of a healed cluster runs at its count", missing=missing)
        self.state.is_active = False

    def _why_not_converged(self) -> str:
        """Return what is still awaited, such as "a leader", or "" if the services have converged."""
        leader = self.cluster.leader
        if leader is None or leader.core is None or not isinstance(leader.machine, StoreMachine):
            return "a leader"
        store = leader.machine.store
        if why_unsettled := self.roles.describe_role_mismatch(leader.core, store):
            return why_unsettled
        if self.verdicts:
            return self.verdicts.why_not_converged(store)
        running = Counter(slot_key(task) for agent in self.agents.values() for task in agent.running_tasks())
        if duplicated_slots := [slot for slot, count in running.items() if count > 1]:
            return f"one too many of {duplicated_slots}"
        active_ids = [node.id for node in store.all(Node) if node.spec.availability is Availability.ACTIVE]
        eligible_ids = [id for id in active_ids if not self.agents[id].node.cannot_restart]
        for service in store.all(Service):
            desired_count = service.mode.replicas if isinstance(service.mode, ReplicatedMode) else len(eligible_ids)
            if service.is_job or not eligible_ids:
                desired_count = 0
            running_count = sum(1 for id, _, _ in running if id == service.id)
            if running_count != desired_count:
                return f"{service.name}: {running_count} of {desired_count}"
            if not eligible_ids:
                continue  # a job or an update can finish only if some node accepts tasks
            job_reason = why_unfinished(service, len(eligible_ids)) if service.is_job else ""
            if job_reason:
                return job_reason
            if outdated_ids := _outdated_tasks(store, service, store.index):
                return f"{service.name}: {outdated_ids} replaced"
        reaper_reason = _why_not_reaped(store) if self.operator.is_varied else ""
        if reaper_reason:
            return reaper_reason
        if store.count(Cluster) and not store.count(Service):
            return "services"
        return ""


def _outdated_tasks(store: Store, service: Service, since: int) -> list[str]:
    """Return the IDs of the service's outdated tasks that are meant to run.

    A global service, whose tasks have no slot number, does not update its tasks on paused nodes, so those tasks are not
    returned. A node whose spec has changed after index `since` may have been paused then, and is treated as paused.
    """
    paused_ids = {
        node.id for node in store.all(Node) if node.spec.availability is Availability.PAUSE or node.spec_version > since
    }
    outdated_ids = []
    for task in store.tasks(service_id=service.id):
        if task.desired_state > TaskState.RUNNING or matches_spec(task, service, store.get(Node, task.node_id)):
            continue
        if task.slot or task.node_id not in paused_ids:
            outdated_ids.append(task.id)
    return outdated_ids


def _why_not_reaped(store: Store) -> str:
    """Describe what the reaper has yet to delete, or return ""."""
    history_lengths: Counter[SlotKey] = Counter()
    for task in store.all(Task):
        if task.node_id and not task.status.state.is_terminal and is_down(store.get(Node, task.node_id)):
            continue  # the reaper keeps this task for a day, in case its node returns
        if store.get(Service, task.service_id) is None or task.desired_state is TaskState.REMOVE:
            return f"{task.id} deleted"
        history_lengths[slot_key(task)] += 1
    limit = get_cluster(store).task_history_limit
    return next((f"a shorter history of {slot}" for slot, length in history_lengths.items() if length > limit), "")
