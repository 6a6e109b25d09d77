"""Notices that a step of the paper's safety argument no longer holds, before any property is broken.

A sign is no failure, because right code may be unusual. The search starts later runs from a sign, and the report of a
run that has failed points to it.
"""

import enum
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from swarmtui.lab.kit import AppendEntriesReply, Disk, Entry, Message, RequestVoteReply
from swarmtui.lab.student.properties import Properties, has_entry
from swarmtui.lab.student.sentences import entry_text


class SignKind(enum.Enum):
    TWO_VOTES = enum.auto()
    VOTE_FORGOTTEN = enum.auto()
    TOO_FEW_VOTES = enum.auto()
    MATCH_INDEX_TOO_HIGH = enum.auto()
    COMMIT_CAN_BE_UNDONE = enum.auto()
    VOTE_NOT_ON_DISK = enum.auto()
    ENTRIES_NOT_ON_DISK = enum.auto()
    COMMIT_NOT_ON_DISKS = enum.auto()


DISK_SIGNS = frozenset({SignKind.VOTE_NOT_ON_DISK, SignKind.ENTRIES_NOT_ON_DISK, SignKind.COMMIT_NOT_ON_DISKS})
"""These matter only if a node restarts."""


class Sign(NamedTuple):
    kind: SignKind
    node: str  # whose step showed it
    sentence: str
    other: str = ""  # the peer that it is about
    is_cause: bool = False  # the step itself is wrong, and does not only show an earlier mistake


class Signs:
    """`found` has the first sign of each kind, in order of occurrence.

    `overrated_index` is the last match_index that was too high.
    """

    def __init__(self, history: Properties, disks: Mapping[str, Disk]) -> None:
        self.found: dict[SignKind, Sign] = {}
        self.overrated_index = 0
        self._history = history
        self._nodes = history.nodes
        self._disks = disks
        self._majority = len(disks) // 2 + 1
        self._votes: dict[tuple[str, int], list[str]] = {}  # the candidates, by voter and term

    def look_at_message(self, id: str, target: str, message: Message) -> None:
        if isinstance(message, RequestVoteReply):
            if message.vote_granted:
                self._look_at_vote(id, target)
        elif isinstance(message, AppendEntriesReply) and message.success:
            end = message.match_index + 1
            if self._history.whole_log(self._disks[id])[:end] != self._history.whole_log(self._nodes[id])[:end]:
                sentence = f"{id} confirms entries that it has not persisted."
                self._add(SignKind.ENTRIES_NOT_ON_DISK, id, sentence, is_cause=True)

    def look_at_vote_of(self, id: str) -> None:
        node = self._nodes[id]
        if node.voted_for is None and (id, node.current_term) in self._votes:
            self._add(
                SignKind.VOTE_FORGOTTEN, id, f"{id} no longer knows that it has voted in term {node.current_term}."
            )

    def look_at_new_leader(self, id: str) -> None:
        self._look_at_vote(id, id)
        term = self._nodes[id].current_term
        voters = [voter for voter in self._disks if id in self._votes.get((voter, term), ())]
        if len(voters) < self._majority:
            count = f"only {len(voters)} of {len(self._disks)} nodes"
            sentence = f"{id} leads, but {count} voted for it in term {term}: {' '.join(voters) or 'none'}."
            self._add(SignKind.TOO_FEW_VOTES, id, sentence)

    def look_at_match_index(self, id: str) -> None:
        leader = self._nodes[id]
        match_index: object = getattr(leader, "match_index", None)
        if not isinstance(match_index, dict):
            return
        for peer, index in match_index.items():
            if type(index) is not int or index <= max(leader.commit_index, 0) or peer not in self._disks:
                continue
            # Only a newer leader may make a follower give up what it has confirmed.
            if (self._nodes.get(peer) or self._disks[peer]).current_term > leader.current_term:
                continue
            log = self._history.logs[id]
            if index >= len(log) or not has_entry(self._history.logs[peer], index, log[index]):
                sentence = f"{id}'s match_index for {peer} is {index}, but their logs do not match that far."
                self.overrated_index = index
                self._add(SignKind.MATCH_INDEX_TOO_HIGH, id, sentence, other=peer)

    def look_at_last_committed(self, id: str) -> None:
        index = len(self._history.committed) - 1
        if not index:
            return
        entry = self._history.committed[index].entry
        if rival := self._electable_without(index, entry, self._history.logs):
            sentence = f"{entry_text(index, entry)} is committed, but {rival} could be elected without it."
            self._add(SignKind.COMMIT_CAN_BE_UNDONE, id, sentence)
        elif rival := self._electable_without(index, entry, self._logs_on_disk()):
            danger = f"too few have persisted it: after a crash, {rival} could be elected without it"
            self._add(SignKind.COMMIT_NOT_ON_DISKS, id, f"{entry_text(index, entry)} is committed, but {danger}.")

    def electable_without_last_committed(self) -> str:
        """Return a node that could be elected although it lacks the last committed entry, or ""."""
        index = len(self._history.committed) - 1
        return self._electable_without(index, self._history.committed[index].entry, self._history.logs)

    def _logs_on_disk(self) -> dict[str, list[Entry]]:
        return {id: self._history.whole_log(disk) for id, disk in self._disks.items()}

    def _electable_without(self, index: int, entry: Entry, logs: Mapping[str, Sequence[Entry]]) -> str:
        """Return a node without the entry whose log is as up-to-date as those of a majority, or ""."""
        ends = {id: (log[-1].term, len(log)) for id, log in logs.items()}
        for id, log in logs.items():
            if not has_entry(log, index, entry) and sum(ends[id] >= end for end in ends.values()) >= self._majority:
                return id
        return ""

    def _look_at_vote(self, voter: str, candidate: str) -> None:
        term = self._nodes[voter].current_term
        candidates = self._votes.setdefault((voter, term), [])
        candidates.append(candidate)
        if candidates[0] != candidate:
            sentence = f"{voter} has now voted for both {candidates[0]} and {candidate} in term {term}."
            self._add(SignKind.TWO_VOTES, voter, sentence)
        disk = self._disks[voter]
        if (disk.current_term, disk.voted_for) != (term, candidate):
            sentence = f"{voter}'s vote for {candidate} in term {term} counts, but {voter} has not persisted it."
            # A candidate's own vote counts in a later step than the one that should have persisted it.
            self._add(SignKind.VOTE_NOT_ON_DISK, voter, sentence, is_cause=voter != candidate)

    def _add(self, kind: SignKind, id: str, sentence: str, *, other: str = "", is_cause: bool = False) -> None:
        self.found.setdefault(kind, Sign(kind, id, sentence, other, is_cause))
