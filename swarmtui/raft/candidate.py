"""The candidate role: runs a pre-vote (dissertation 9.6), then an election (section 5.2).

A candidate sends RequestVote only once its own vote is durable. Otherwise it could crash, restart with a shorter log,
and win the same term with votes that were granted to the longer one.
"""

from swarmtui.raft.effects import ReadRefused, Role
from swarmtui.raft.messages import AnyMessage, ReadRequest, VoteReply, VoteRequest
from swarmtui.raft.notes import Note
from swarmtui.raft.quorum import Tally
from swarmtui.raft.reasons import Why
from swarmtui.raft.state import RaftState
from swarmtui.raft.timers import ElectionTimer


class Candidate:
    """A candidate or, if `pre` is set, a pre-candidate that has not yet incremented its term.

    `votes` holds the replies by voter id; a granted vote is final. `rivals` are the nodes that started an early
    pre-vote at the same time. This pre-vote succeeds only if they all grant it.
    """

    leader = ""

    def __init__(self, core: RaftState, timer: ElectionTimer, cause: Why, pre: bool, transfer: bool) -> None:
        self.core = core
        self.timer = timer
        self.cause = cause
        self.pre = pre
        self.transfer = transfer
        self.asked = False
        self.asked_at = core.now
        self.votes: dict[str, bool] = {}
        self.rivals: set[str] = set()

    @property
    def kind(self) -> Role:
        return Role.PRE_CANDIDATE if self.pre else Role.CANDIDATE

    def deadline(self) -> float | None:
        return self.timer.expires_at

    def break_tie(self, rival: str) -> None:
        """Break the tie between two early pre-votes in favour of the lower id, to avoid a split vote.

        The node with the higher id withdraws when it grants the other's request. The node with the lower id waits for
        that grant, because its rival may already have become a candidate.
        """
        if not self.pre or self.cause.rule != "dial-refused":
            return
        if rival < self.core.node_id:
            self.asked = False
        else:
            self.rivals.add(rival)

    def is_overdue(self) -> bool:
        """Return whether the election has taken so long that the votes are probably split or lost."""
        return self.asked and self.core.now >= self.asked_at + self.core.options.election_overdue_after_s

    def contact_age(self) -> float | None:
        """Return None: a candidate has no leader."""
        return None

    def begin(self) -> None:
        """Send RequestVote to all voters. In a real election, wait until our own vote is durable (`on_written`)."""
        if self.pre or self.core.hard_state_is_durable:
            self._request_votes()

    def on_written(self) -> None:
        """Send RequestVote if our own vote has just become durable."""
        if not self.pre and not self.asked and self.core.hard_state_is_durable:
            self._request_votes()

    def _request_votes(self) -> None:
        core = self.core
        self.asked = True
        self.asked_at = core.now
        for peer in core.members.voters:
            if peer != core.node_id:
                self._request_vote(peer)
        self._count_vote(core.node_id, True)

    def _request_vote(self, peer: str) -> None:
        core = self.core
        core.send(
            VoteRequest(
                cluster=core.cluster,
                source=core.node_id,
                target=peer,
                term=core.ballot.term + 1 if self.pre else core.ballot.term,
                last_index=core.log.last,
                last_term=core.log.last_term,
                pre=self.pre,
                transfer=self.transfer,
            )
        )

    def receive(self, message: AnyMessage) -> None:
        if type(message) is ReadRequest:
            self.core.refuse_read(message.source, message.ticket, Why("no-leader"))

    def on_vote_reply(self, message: VoteReply) -> None:
        """Count a RequestVote reply. A grant must be for this election; a refusal may carry any term up to ours."""
        if message.pre != self.pre or not self.asked:
            return  # a reply to a different or withdrawn request
        if message.granted:
            # A grant from term 2 may arrive when we are a candidate in term 3. Its sender is free to vote for another
            # node in term 3, so counting it could elect both.
            # Fails without it: tests/raft/scripts/S06_late_grants.txt
            if message.term == self.core.ballot.term + (1 if self.pre else 0):
                self._count_vote(message.source, True)
        else:
            by = self.core.name(message.source)
            why = message.why or Why("no-reason", by=by)
            self.core.narrate(Note.PRE_VOTE_REFUSED if self.pre else Note.VOTE_REFUSED, why, by=by)
            if not self.votes.get(message.source):
                self._count_vote(message.source, False)

    def _count_vote(self, voter: str, granted: bool) -> None:
        """Record a vote, and change role if it decides the election."""
        core = self.core
        self.votes[voter] = granted
        tally = core.members.quorum.tally(self.votes)
        if tally is Tally.WON:
            if not self.pre:
                core.become_leader(self.cause, self.votes)
            elif all(self.votes.get(rival) for rival in self.rivals):
                core.become_candidate(self.cause, self.transfer)
        elif tally is Tally.LOST and not self.pre:
            refused = sum(not vote for vote in self.votes.values())
            core.become_follower(
                core.ballot.term, "", Why("election-lost", refused=refused, voters=len(core.members.voters))
            )
        # Losing a pre-vote changes nothing: wait for the next early attempt or the election timeout.

    def tick(self) -> None:
        if self.core.now >= self.timer.expires_at:
            self.core.begin_election(Why("timer", timer_ms=round(self.timer.total_s * 1000)))

    def on_gap(self) -> None:
        self.timer = self.core.new_timer()

    def end(self) -> None:
        """Do nothing: a candidate has no pending requests."""

    def request_read(self, ticket: int) -> None:
        self.core.emit(ReadRefused(ticket, Why("no-leader")))

    def on_members_changed(self) -> None:
        """Do nothing: only a leader tracks its peers."""

    def on_reachable(self, peer: str) -> None:
        """Resend RequestVote after a reconnect, in case the first request was lost."""
        if self.asked and peer in self.core.members.voters and peer not in self.votes:
            self._request_vote(peer)

    def on_unreachable(self, peer: str) -> None:
        """Do nothing: the election timeout triggers a retry."""

    def flush(self) -> None:
        """Do nothing: a candidate does not batch messages."""
