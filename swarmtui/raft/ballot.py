"""Tracks currentTerm and votedFor, and whether they are durable (Figure 2, persistent state).

A new term or vote takes effect in memory immediately. A candidate may send RequestVote, and a voter may grant it, only
once the change is durable: otherwise the node could crash, forget its vote and vote again in the same term. At most one
reply waits for the disk (`owed`). A later change discards it, because its term is over.

commitIndex is stored in the same record, but never triggers a Write by itself. `voting` decides who gets the vote.
"""

from swarmtui.raft.effects import HardState
from swarmtui.raft.errors import require
from swarmtui.raft.messages import VoteReply


class Ballot:
    """The current term and vote, durable or not.

    `vote` is "" if none was cast. `changed` is true until a Write includes the change. `voted_at` is when this node
    voted for another candidate, whose election may still be running.
    """

    def __init__(self, known: HardState, log_term: int) -> None:
        """Restore from the stored hard state. `log_term` is the term of the last entry or of the snapshot."""
        self.term = known.term
        self.vote = known.vote
        if log_term > self.term:  # a snapshot was installed before its term was persisted
            self.term = log_term
            self.vote = ""
        self.voted_at: float | None = None
        self.owed: VoteReply | None = None
        self.changed = False
        self._sequence = 0  # sequence number of the Write that makes (term, vote) durable
        self._commit_taken = known.commit

    def may_vote_for(self, candidate: str) -> bool:
        """A node votes for at most one candidate in a term (section 5.2)."""
        return self.vote in ("", candidate)

    def change(self, term: int, vote: str, sequence: int) -> None:
        """Enter a new term, or vote in the current one. `sequence` is the Write that will persist the change."""
        require(term > self.term or (term == self.term and not self.vote), "one vote in a term", term=term, vote=vote)
        self.term = term
        self.vote = vote
        self.owed = None
        self.changed = True
        self._sequence = sequence

    def is_durable(self, durable_sequence: int) -> bool:
        """Return whether the term and vote are durable, given the sequence number of the last durable Write."""
        return durable_sequence >= self._sequence

    def take_hard_state(self, commit: int) -> HardState | None:
        """Return the hard state for the next Write, or None if it has not changed."""
        if not self.changed and commit <= self._commit_taken:
            return None
        self.changed = False
        self._commit_taken = commit
        return HardState(self.term, self.vote, commit)
