"""Runs the manager's loops in one nursery while this node is the leader.

The nursery opens once the leader's first entry is applied. Stepping down cancels it and waits for it to exit, so the
loops of two terms never overlap.
"""

import logging
import time
from collections.abc import Awaitable, Callable

import trio

from swarmtui.manager.leadership import LeadershipLost, OutcomeUnknown, ProposalRefused
from swarmtui.manager.membership import MembershipRefusal, MembershipRequest, Memberships
from swarmtui.node.members import current_memberships, to_raft_change
from swarmtui.node.replication.consensus import Consensus
from swarmtui.node.reporting.events import Events
from swarmtui.node.wakeup import Wakeup
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import EventData
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.operations import Result, Transaction
from swarmtui.raft.changes import InvalidChange, Remove, next_configuration
from swarmtui.raft.effects import Role, RoleChanged
from swarmtui.raft.leader import Leader
from swarmtui.store import Store
from swarmtui.stretched_clock import NODE_CLOCK
from swarmtui.wire.node_calls import Fate
from swarmtui.wire.rules import NOT_LEADER, OVERWRITTEN, WRONG_TERM

log = logging.getLogger("swarmtui.node")

PROPOSAL_TIMEOUT_S = 30.0  # for the manager's own transactions; a leader usually steps down before this expires
LEADERSHIP_LOST_RULES = frozenset({NOT_LEADER, WRONG_TERM, OVERWRITTEN})
RESTART_DELAY_S = 1.0  # after a manager loop failed unexpectedly


class NodeLeadership:
    """The interface through which the manager's loops use this node during one term as leader."""

    def __init__(self, consensus: Consensus, events: Events, term: int, confirm_timeout_s: float) -> None:
        self.term = term
        self._consensus = consensus
        self._events = events
        self._confirm_timeout_s = confirm_timeout_s

    @property
    def store(self) -> Store:
        return self._consensus.store

    async def propose(self, transaction: Transaction) -> Result:
        """Propose a transaction and return its result once it is applied on this node.

        Raises ProposalRefused if it was certainly not applied (LeadershipLost if this term is over), or OutcomeUnknown.
        """
        (outcome,) = await self._consensus.proposals.submit([transaction], self.term, PROPOSAL_TIMEOUT_S)
        if outcome.result is not None:
            return outcome.result
        if outcome.fate is Fate.UNKNOWN:
            raise OutcomeUnknown(outcome.reason)
        if outcome.rule in LEADERSHIP_LOST_RULES:
            raise LeadershipLost(outcome.reason)
        raise ProposalRefused(outcome.reason)

    async def confirm_leadership(self) -> None:
        """Wait until a quorum confirms that this node is still the leader. Raises LeadershipLost."""
        reason = await self._consensus.reads.confirm(self._confirm_timeout_s)
        if reason:
            raise LeadershipLost(reason)

    def no_quorum_s(self) -> float:
        """Return the total time in which this leader has heard from no majority."""
        role = self._consensus.core.role
        if not isinstance(role, Leader):
            return 0.0  # the term is over, so nothing more can be proposed
        return role.unheard_s(self.now())

    def narrate(
        self,
        kind: EventKind,
        text: str,
        *,
        object: str = "",  # noqa: A002 - the event's field
        data: EventData | None = None,
    ) -> None:
        self._events.emit(kind, text, term=self.term, index=self.store.index, object=object, data=data)

    def now(self) -> float:
        return NODE_CLOCK.now()

    def wall_time(self) -> float:
        return time.time()

    def new_id(self) -> str:
        return new_id()


class ConsensusMembers:
    """Gives the manager's loops access to this node's Raft membership (implements MembershipPort).

    `is_connected_manager` returns whether the node with a given ID is connected with a manager's certificate.
    """

    def __init__(self, consensus: Consensus, own_id: str, is_connected_manager: Callable[[str], bool]) -> None:
        self._consensus = consensus
        self._own_id = own_id
        self._is_connected_manager = is_connected_manager
        self._on_change: Callable[[], None] | None = None

    def memberships(self) -> Memberships:
        return current_memberships(self._consensus.core)

    def is_ready(self, node_id: str) -> bool:
        """Whether the node can join Raft: it is this node, or is connected with a manager's certificate."""
        return node_id == self._own_id or self._is_connected_manager(node_id)

    def watch(self, callback: Callable[[], None] | None) -> None:
        self._on_change = callback

    def changed(self) -> None:
        """Notify the watcher that the members or their connections may have changed."""
        if self._on_change is not None:
            self._on_change()

    async def change(self, request: MembershipRequest) -> MembershipRefusal | None:
        refused = await self._consensus.change_members((to_raft_change(request),))
        return None if refused is None else MembershipRefusal(refused.rule, refused.reason)

    def why_not_removable(self, node_id: str) -> str:
        """Return the reason why the node cannot be removed from Raft now, or "" if it can or is not a member."""
        core = self._consensus.core
        leaving_ids = self._consensus.member_ids(node_id)
        if not leaving_ids:
            return ""
        assert isinstance(core.role, Leader), "only the leader is asked"
        current = core.members.current
        if set(current.voter_ids) <= set(leaving_ids):
            return f"{core.name(leaving_ids[0])} is the last manager of the swarm"
        if current.is_joint:
            return ""  # not an obstacle: the removal waits until the current change is done
        try:
            without_node = next_configuration(current, [Remove(id) for id in leaving_ids])
        except InvalidChange as error:
            return str(error)
        reason = core.role.membership.why_no_quorum(without_node)
        return "" if reason is None else str(reason)


class LeadershipKeeper:
    """Starts the manager's loops when this node becomes the leader, and cancels them when it steps down."""

    def __init__(self, consensus: Consensus, events: Events, *, election_timeout_s: float) -> None:
        self._consensus = consensus
        self._events = events
        self._election_timeout_s = election_timeout_s
        self._wakeup = Wakeup()
        self._elected: RoleChanged | None = None  # the change that made this node the leader; None if it is not
        self._scope: trio.CancelScope | None = None
        self.open_term = 0  # the term whose loops are running; 0 if none are

    def on_role_changed(self, effect: RoleChanged) -> None:
        self._elected = effect if effect.role is Role.LEADER else None
        if self._scope is not None:
            self._scope.cancel()
        self._wakeup.set()

    def on_applied(self, _index: int) -> None:
        """Wake `run` if it is waiting for the new leader's first entry to be applied."""
        if self._elected is not None and not self.open_term:
            self._wakeup.set()

    async def run(self, lead: Callable[[NodeLeadership], Awaitable[None]]) -> None:
        """Call `lead` once for each term in which this node is the leader, until cancelled."""
        while True:
            await self._wakeup.wait()
            elected = self._elected
            if elected is None or self._consensus.store.index < elected.first_index:
                continue
            await self._run_term(elected, lead)
            self._wakeup.set()

    async def _run_term(self, elected: RoleChanged, lead: Callable[[NodeLeadership], Awaitable[None]]) -> None:
        leadership = NodeLeadership(self._consensus, self._events, elected.term, self._election_timeout_s)
        failure = ""
        with trio.CancelScope() as self._scope:
            self.open_term = elected.term
            try:
                await lead(leadership)
            except* (ProposalRefused, OutcomeUnknown) as proposal_errors:
                failure = f"leadership of term {elected.term} ended: {proposal_errors.exceptions[0]}"
            except* Exception as errors:
                # This is a bug. Crashing could take down every manager in turn, so log it and restart the loops.
                log.exception("leading term %d", elected.term)
                failure = f"leadership of term {elected.term} failed and is restarting: {errors.exceptions[0]!r}"
            finally:
                self.open_term = 0
        self._scope = None
        if failure and self._elected is elected:
            # Raft still considers this node the leader, so restart the loops after a delay.
            self._events.emit(EventKind.RAFT, failure, term=elected.term)
            with trio.move_on_after(RESTART_DELAY_S):
                while self._elected is elected:
                    await self._wakeup.wait()
