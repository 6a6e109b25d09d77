"""Proposes a client's write if this node is the leader, or else forwards it to the leader (one hop at most).

While no leader is known, a write waits for up to two election timeouts, which hides most elections from clients. After
that it is refused with the number of reachable managers. A write that this node could neither append nor forward is
retried with the next leader. If the node that it was forwarded to no longer leads, the refusal goes back to the client,
which retries. A write that was forwarded but not answered is *unknown*, and only its client may send it again.
"""

from collections.abc import Awaitable, Callable, Sequence

import attrs
import trio

from swarmtui.node.replication.consensus import Consensus
from swarmtui.raft.quorum import majority
from swarmtui.stretched_clock import NODE_CLOCK
from swarmtui.wire.node_calls import PROPOSAL_TIMEOUT_MAX_S, Fate, Outcome, Propose, Proposed
from swarmtui.wire.rules import CHECK_BEFORE_RETRY, LOST, NO_LEADER, NO_QUORUM, NOT_LEADER, TRANSFER, WRONG_TERM

ELECTION_TIMEOUTS_MAX = 2  # how long a write waits for a leader
RETRY_INTERVAL_S = 0.005  # before retrying a leader that is unreachable or refusing; a new leader ends the wait
LOST_LEADER_S = 0.1  # how long to wait for a new leader after a client reports the current one as dead
# After these refusals nothing was appended, so the write can be retried with the next leader.
RETRY_RULES = frozenset({NOT_LEADER, WRONG_TERM, TRANSFER})


class WriteNotSent(Exception):
    """The write did not reach the leader's log."""


class Lost(Exception):
    """The write was forwarded, but its outcome is unknown."""


@attrs.frozen
class _Retry:
    """An attempt that appended nothing and can be repeated."""

    reason: str


Forward = Callable[[str, Propose, float], Awaitable[Proposed]]
"""Sends a call to the node with the given ID, with a timeout. Raises WriteNotSent or Lost."""


class WriteRouter:
    """Handles the Propose calls that one manager receives. `reachable` returns the IDs of the reachable voters."""

    def __init__(
        self,
        node_id: str,
        consensus: Consensus,
        forward: Forward,
        reachable: Callable[[], Sequence[str]],
        election_timeout_s: float,
    ) -> None:
        self._node_id = node_id
        self._consensus = consensus
        self._forward = forward
        self._reachable = reachable
        self._leader_timeout_s = ELECTION_TIMEOUTS_MAX * election_timeout_s

    async def propose(self, call: Propose) -> Proposed:
        """Get the call's transactions into the leader's log, and return their outcomes."""
        timeout_s = min(call.timeout_s, PROPOSAL_TIMEOUT_MAX_S)
        deadline = NODE_CLOCK.now() + timeout_s
        leader_deadline = min(deadline, NODE_CLOCK.now() + self._leader_timeout_s)
        reason = ""
        while True:
            remaining_s = deadline - NODE_CLOCK.now()
            await self._wait_if_leader_reported_dead(call)
            attempt = await self._propose_once(call, remaining_s)
            if not isinstance(attempt, _Retry):
                return Proposed(attempt)
            reason = attempt.reason or reason
            if NODE_CLOCK.now() >= leader_deadline or call.forwarded:
                return Proposed((self._no_leader_outcome(reason),) * call.count)
            retry_at = NODE_CLOCK.now() + RETRY_INTERVAL_S if self._consensus.leader_id else leader_deadline
            with NODE_CLOCK.move_on_at(retry_at):
                await self._consensus.wait_for_leader_change()

    async def _wait_if_leader_reported_dead(self, call: Propose) -> None:
        """If the client saw the leader die before this node did, wait briefly for the leader to change.

        `call.lost` is the ID of the node that the client saw die, or "".
        """
        if call.lost and call.lost != self._node_id:
            with trio.move_on_after(LOST_LEADER_S):
                while self._consensus.leader_id == call.lost:
                    await self._consensus.wait_for_leader_change()

    async def _propose_once(self, call: Propose, timeout_s: float) -> tuple[Outcome, ...] | _Retry:
        """Propose or forward the call once. Return its outcomes, or the reason why it should be retried."""
        leader = self._consensus.leader_id
        term = self._consensus.core.term
        if leader == self._node_id:
            outcomes = await self._consensus.proposals.submit_encoded(call.bundle, term, timeout_s)
            return self._outcomes_or_retry(self._with_quorum_counts(outcomes))
        if call.forwarded or not leader:
            return _Retry("no leader is known")
        try:
            proposal = Propose(call.bundle, timeout_s, forwarded=True)
            answer = await self._forward(leader, proposal, timeout_s * NODE_CLOCK.factor)  # in real seconds
        except WriteNotSent as error:
            return _Retry(str(error))
        except Lost as error:
            unknown = Outcome(Fate.UNKNOWN, rule=LOST, reason=f"sent to the leader, but {error}; {CHECK_BEFORE_RETRY}")
            return (unknown,) * call.count
        return self._outcomes_or_retry(answer.outcomes)

    @staticmethod
    def _outcomes_or_retry(outcomes: tuple[Outcome, ...]) -> tuple[Outcome, ...] | _Retry:
        """Return the reason for the refusal if the whole call should be retried, otherwise the outcomes."""
        if outcomes and all(outcome.fate is Fate.REFUSED and outcome.rule in RETRY_RULES for outcome in outcomes):
            return _Retry(outcomes[0].reason)
        return outcomes

    def _with_quorum_counts(self, outcomes: tuple[Outcome, ...]) -> tuple[Outcome, ...]:
        """Add the counts of reachable and needed managers to a leader's no-quorum refusals."""
        if outcomes[0].rule != NO_QUORUM:  # NO_QUORUM refuses all of a call's transactions or none
            return outcomes
        status = self._consensus.status()
        with_counts = self._no_quorum_outcome(len(set(self._reachable()) & set(status.configuration.voter_ids)))
        return tuple([with_counts if outcome.rule == NO_QUORUM else outcome for outcome in outcomes])

    def _no_quorum_outcome(self, reachable: int) -> Outcome:
        voters = len(self._consensus.status().configuration.voters)
        needed = majority(voters)
        text = f"no quorum: {reachable} of {voters} managers reachable, {needed} needed"
        return Outcome(Fate.REFUSED, rule=NO_QUORUM, reason=text, reachable=reachable, needed=needed, voters=voters)

    def _no_leader_outcome(self, reason: str) -> Outcome:
        """Return the refusal for a write that found no leader: either there is no quorum, or an election is running."""
        configuration = self._consensus.status().configuration
        voters = len(configuration.voters)
        needed = majority(voters)
        reachable = len(set(self._reachable()) & set(configuration.voter_ids))
        if reachable < needed:
            return self._no_quorum_outcome(reachable)
        counts = f"{reachable} of {voters} managers reachable"
        text = f"no leader yet ({reason}): {counts}, an election is in progress; try again"
        return Outcome(Fate.REFUSED, rule=NO_LEADER, reason=text, reachable=reachable, needed=needed, voters=voters)
