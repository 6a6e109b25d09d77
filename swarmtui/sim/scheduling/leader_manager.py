"""Runs the real `Manager` on a simulated leader, over the simulated log and network."""

from collections.abc import Mapping
from functools import partial

from swarmtui.manager.dispatcher.dispatcher import ConfirmLeadership, Effect, Probe, SendToAgent
from swarmtui.manager.driver import Batch
from swarmtui.manager.leadership import SessionKey
from swarmtui.manager.manager import Manager
from swarmtui.manager.membership import MembershipRefusal, MembershipRequest, Memberships
from swarmtui.manager.reconciler import Moment
from swarmtui.node.members import current_memberships, to_raft_change
from swarmtui.objects.dispatch import DispatchMessage
from swarmtui.objects.operations import Result
from swarmtui.raft.effects import Refused, Role
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.scheduling.agents import SimulatedAgent, SimulatedSession, send_frame
from swarmtui.sim.scheduling.jobs import Jobs
from swarmtui.sim.scheduling.state import SchedulingState
from swarmtui.sim.scheduling.transitions import Transitions
from swarmtui.store import Store
from swarmtui.wire.node_calls import Fate, Outcome

RETRY_S = 0.1
PROBE_TIMEOUT_S = 1.0


class LeaderManager:
    """The manager of one node in one term."""

    def __init__(
        self,
        scheduling: SchedulingState,
        agents: Mapping[str, SimulatedAgent],
        jobs: Jobs,
        transitions: Transitions,
        node: SimulatedNode,
        store: Store,
    ) -> None:
        assert node.core is not None
        self.scheduling = scheduling
        self.agents = agents
        self.jobs = jobs
        self.transitions = transitions
        self.cluster = scheduling.cluster
        self.node = node
        self.term = node.core.term
        self.incarnation = node.incarnation
        self.sessions: dict[SessionKey, tuple[SimulatedAgent, SimulatedSession]] = {}
        self.step_due_at: float | None = None
        self.memberships = LeaderMembers(self) if self.cluster.parameters.roles_rate else None
        self.manager = Manager(
            store,
            term=self.term,
            new_id=scheduling.new_id,
            moment=self.moment,
            wake=self.step_soon,
            members=self.memberships,
        )
        self.step_soon()

    @property
    def moment(self) -> Moment:
        return Moment(self.node.clock.time, self.scheduling.wall_time + self.jobs.clock_errors.get(self.node.id, 0.0))

    @property
    def is_active(self) -> bool:
        """Whether the node still leads the term for which this manager was created, and scheduling has not ended."""
        core = self.node.core
        return (
            self.scheduling.is_active
            and self.node.incarnation == self.incarnation
            and core is not None
            and core.role.kind is Role.LEADER
            and core.term == self.term
        )

    def step_soon(self) -> None:
        self._step_at(self.cluster.now)

    def _step_at(self, time: float) -> None:
        if self.step_due_at is None or time < self.step_due_at:
            self.step_due_at = time
            self.cluster.at(time, self._on_timer, time)

    def _on_timer(self, time: float) -> None:
        if self.step_due_at != time:
            return
        self.step_due_at = None
        if self.is_active:
            self.node.run_when_unpaused(self.step)

    def step(self) -> None:
        """Run one round of the manager: submit its proposals, carry out its effects and schedule the next round."""
        if not self.is_active:
            return
        for batch in self.manager.reconcile(self.moment):
            self.transitions.on_proposed(batch.driver.reconciler.name, batch.transaction)
            self.node.requests.write(batch.transaction, partial(self._on_outcome, batch), term=self.term)
        for effect in self.manager.effects(self.moment):
            self._carry_out(effect)
        for request in self.manager.take_membership_requests():
            if self.memberships is not None:
                self.memberships.submit(request)
        self.manager.take_narrations()
        deadlines = [
            deadline for deadline in (self.manager.deadline, self.manager.health.deadline) if deadline is not None
        ]
        if deadlines and self.is_active:
            self._step_at(self.cluster.now + max(1e-3, self.node.clock.seconds_until(min(deadlines))))

    def _on_outcome(self, batch: Batch, outcome: Outcome) -> None:
        """Pass a batch's outcome to the manager.

        An unknown outcome means that the node has lost its leadership and so its manager, and is not passed on.
        """
        if outcome.result is not None:
            self._report_result(batch, outcome.result)
        elif outcome.fate is Fate.REFUSED:
            self.cluster.after(RETRY_S, self._report_result, batch, None)

    def _report_result(self, batch: Batch, result: Result | None) -> None:
        if self.is_active:
            self.manager.on_outcome(batch, None if result is None else result.verdict, self.moment)
            self.step_soon()

    def notify_if_members_changed(self) -> None:
        if self.memberships is not None and self.memberships.have_changed():
            self.manager.on_members_changed(self.moment)
            self.step_soon()

    # ---- agents ----

    def receive(self, agent: SimulatedAgent, session: SimulatedSession, message: DispatchMessage) -> None:
        if self.is_active:
            key = SessionKey(agent.id, session.name, self.node.id)
            self.sessions[key] = (agent, session)
            self.manager.feed(key, message, self.moment)
            self.step_soon()

    def _carry_out(self, effect: Effect) -> None:
        match effect:
            case SendToAgent(key, message):
                if key in self.sessions:
                    agent, session = self.sessions[key]
                    send_frame(self.cluster, self.node, agent.node, session, partial(agent.receive, session, message))
            case ConfirmLeadership(keys):
                self._confirm_leadership(keys)
            case Probe(node_id, _):
                self._probe(node_id)

    def _confirm_leadership(self, sessions: tuple[SessionKey, ...]) -> None:
        if self.is_active:
            self.node.requests.read(partial(self._on_leadership_checked, sessions))

    def _on_leadership_checked(self, sessions: tuple[SessionKey, ...], refusal: str) -> None:
        if refusal:
            self.cluster.after(RETRY_S, self._confirm_leadership, sessions)
        elif self.is_active:
            self.manager.dispatcher.on_leadership_confirmed(sessions)
            self.step_soon()

    def _probe(self, node_id: str) -> None:
        """Simulate dialing a node: the dial is refused if the node is down, and times out if the link is cut."""
        target = self.agents[node_id].node
        path = (self.node.id, target.id)
        return_path = (target.id, self.node.id)
        hangs = path in self.cluster.network.cuts or return_path in self.cluster.network.cuts
        refused = not hangs and target.core is None
        self.cluster.after(PROBE_TIMEOUT_S if hangs else 0.002, self._on_probe_result, node_id, refused)

    def _on_probe_result(self, node_id: str, refused: bool) -> None:
        if self.is_active:
            self.manager.health.on_probe_result(node_id, refused, self.moment)
            self.step_soon()


class LeaderMembers:
    """Lets the role manager read and change the Raft membership of a simulated leader."""

    def __init__(self, leader: LeaderManager) -> None:
        self.leader = leader
        self._last_memberships: Memberships | None = None

    def memberships(self) -> Memberships:
        core = self.leader.node.core
        assert core is not None
        return current_memberships(core)

    def is_ready(self, node_id: str) -> bool:
        """Whether the node is running and reachable from the leader in both directions."""
        target = self.leader.agents[node_id].node
        leader_node = self.leader.node
        cuts = self.leader.cluster.network.cuts
        return (
            target.core is not None
            and (leader_node.id, target.id) not in cuts
            and (target.id, leader_node.id) not in cuts
        )

    def have_changed(self) -> bool:
        """Return whether the membership has changed since the last call."""
        previous = self._last_memberships
        self._last_memberships = self.memberships()
        return previous != self._last_memberships

    def submit(self, request: MembershipRequest) -> None:
        self.leader.node.requests.change_members((to_raft_change(request),), self._on_membership_result)

    def _on_membership_result(self, refused: Refused | None) -> None:
        if self.leader.is_active:
            refusal = None if refused is None else MembershipRefusal(refused.rule, refused.reason)
            self.leader.manager.on_membership_result(refusal, self.leader.moment)
            self.leader.cluster.counts["memberships changed" if refused is None else "memberships refused"] += 1
            self.leader.step_soon()
