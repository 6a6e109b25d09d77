"""The safety rules that the lab can switch off. Each has a subclass of the core with exactly that bug."""

from collections.abc import Mapping
from typing import Any

import attrs

from swarmtui.raft.ballot import Ballot
from swarmtui.raft.core import RaftCore
from swarmtui.raft.effects import Effect, Write
from swarmtui.raft.inputs import Written
from swarmtui.raft.log import Log, Restored
from swarmtui.raft.reasons import Why


class LabCore(RaftCore):
    """The Raft core with all rules on. As in the paper, a candidate does not step down when voters refuse it."""

    def become_follower(self, term: int, leader: str, why: Why) -> None:
        if why.rule != "election-lost":
            super().become_follower(term, leader, why)


class ReusableBallot(Ballot):
    """A ballot that allows any number of votes in a term."""

    def may_vote_for(self, candidate: str) -> bool:
        return True

    def change(self, term: int, vote: str, sequence: int) -> None:
        self.vote = ""  # forget the earlier vote, so that the base class accepts another in the same term
        super().change(term, vote, sequence)


class VotesTwice(LabCore):
    def __init__(self, *, restored: Restored, **arguments: Any) -> None:
        super().__init__(restored=restored, **arguments)
        self.ballot = ReusableBallot(restored.hard_state, self.log.last_term)


class ForgetsVote(LabCore):
    def emit(self, effect: Effect) -> None:
        if isinstance(effect, Write) and effect.hard_state is not None:
            effect.hard_state = attrs.evolve(effect.hard_state, vote="")
        super().emit(effect)


class LogComparedByLength(Log):
    def is_up_to_date(self, last_term: int, last_index: int) -> bool:
        return last_index >= self.last


class PrefersLongerLog(LabCore):
    def __init__(self, *, restored: Restored, **arguments: Any) -> None:
        super().__init__(restored=restored, **arguments)
        self.log = LogComparedByLength.restore(restored)


class CommitsOldTerms(LabCore):
    def may_commit(self, index: int) -> bool:
        return True


class RepliesBeforeSync(LabCore):
    def write_now(self) -> None:
        super().write_now()
        self.feed(Written(self.log.sequence), self.now)


class ReadsWithoutQuorum(LabCore):
    def confirmed_round(self, rounds: Mapping[str, int]) -> int:
        return rounds[self.node_id]


@attrs.frozen
class SafetyRule:
    """A safety rule.

    `source` is its place in the extended Raft paper, and `scene` shows why it exists. `core_without` is the core that
    ignores the rule.
    """

    summary: str
    source: str
    scene: str
    core_without: type[RaftCore]


RULES: Mapping[str, SafetyRule] = {
    "vote-once": SafetyRule("Vote for at most one candidate in a term", "section 5.2", "double-vote", VotesTwice),
    "persist-vote": SafetyRule("Keep votedFor on disk", "Figure 2", "forgotten-vote", ForgetsVote),
    "up-to-date-log": SafetyRule(
        "Compare logs by last term, then by length", "section 5.4.1", "longest-log", PrefersLongerLog
    ),
    "commit-own-term": SafetyRule(
        "Never commit old-term entries by counting", "section 5.4.2", "figure-8", CommitsOldTerms
    ),
    "sync-before-reply": SafetyRule("Sync to disk before replying", "Figure 2", "power-cut", RepliesBeforeSync),
    "read-quorum": SafetyRule("Check with a majority before each read", "section 8", "stale-read", ReadsWithoutQuorum),
}
