"""Checks the five properties of the paper's Figure 3 after each step of a student's node."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from swarmtui.lab.kit import Disk, Entry, Node, Role, SnapshotNode
from swarmtui.lab.student.failures import Failed, FailureKind
from swarmtui.lab.student.records import Command
from swarmtui.lab.student.sentences import command_text, entry_text

PLACEHOLDER = Entry(0)


class Committed(NamedTuple):
    entry: Entry
    term: int  # in which a node first counted it as committed


class Applied(NamedTuple):
    node: str  # the first to apply it
    command: Command


def has_entry(log: Sequence[Entry], index: int, entry: Entry) -> bool:
    return index < len(log) and log[index] == entry


def snapshot_index(node: Node | Disk) -> int:
    return node.snapshot.index if isinstance(node, SnapshotNode | Disk) else 0


class Properties:
    """The history that the properties are about. Each check raises Failed.

    `nodes` has the running nodes. `logs` has each node's log as last checked, which is its disk's while it is down.
    In place of a snapshot, these logs have the committed entries for which it stands.
    """

    def __init__(self, ids: Sequence[str], nodes: Mapping[str, Node]) -> None:
        self.nodes = nodes
        self.logs = {id: [PLACEHOLDER] for id in ids}
        self.leaders: dict[int, str] = {}  # by term
        self.committed = [Committed(PLACEHOLDER, 0)]  # by index
        self.applied: dict[int, Applied] = {}  # by index
        self.applied_up_to = dict.fromkeys(ids, 0)

    def whole_log(self, node: Node | Disk) -> list[Entry]:
        """Return a copy of the log, with the committed entries in place of the snapshot."""
        index = snapshot_index(node)
        if not index:
            return list(node.log)
        return [*(committed.entry for committed in self.committed[: index + 1]), *node.log[1:]]

    def forget_memory(self, id: str, disk: Disk) -> None:
        self.logs[id] = self.whole_log(disk)
        self.applied_up_to[id] = 0

    def check_snapshot(self, id: str, node: SnapshotNode) -> None:
        index = node.snapshot.index
        term = node.snapshot.term
        if index <= node.commit_index:  # a leader may commit and compact in one step
            entries = self.logs[id][len(self.committed) : index + 1]
            self.committed += [Committed(entry, node.current_term) for entry in entries]
        snapshot = f"{id} has a snapshot up to {index}/t{term}"
        if not 0 <= index < len(self.committed):
            raise Failed(FailureKind.WRONG_SNAPSHOT, f"{snapshot}, but no entry {index} is committed.")
        if self.committed[index].entry.term != term:
            entry = entry_text(index, self.committed[index].entry)
            raise Failed(FailureKind.WRONG_SNAPSHOT, f"{snapshot}, but the committed entry is {entry}.")
        if not node.log or node.log[0].term != term:
            raise Failed(FailureKind.WRONG_SNAPSHOT, f"{snapshot}, but its log does not begin with Entry({term}).")

    def check_compacted(self, id: str) -> None:
        index = snapshot_index(self.nodes[id])
        if index < self.applied_up_to[id]:
            applied = f"{id} has applied {self.applied_up_to[id]} entries"
            raise Failed(FailureKind.WRONG_SNAPSHOT, f"{applied}, but on_compact leaves its snapshot at index {index}.")

    def check_restored(self, id: str, index: int) -> None:
        if index < self.applied_up_to[id]:
            detail = (
                f"{id} restores a snapshot up to {index}, although it has applied {self.applied_up_to[id]} entries."
            )
            raise Failed(FailureKind.STATE_MACHINE_SAFETY, detail)
        if index > len(self.applied):
            detail = f"{id} restores a snapshot up to {index}, but no node has applied that entry."
            raise Failed(FailureKind.WRONG_SNAPSHOT, detail)
        self.applied_up_to[id] = index

    def check_new_leader(self, id: str) -> None:
        term = self.nodes[id].current_term
        first_leader = self.leaders.setdefault(term, id)
        if first_leader != id:
            raise Failed(FailureKind.ELECTION_SAFETY, f"{first_leader} and {id} are both elected in term {term}.")
        self._check_leader_completeness(id)

    def check_changed_log(self, id: str, *, stays_leader: bool) -> None:
        log = self.whole_log(self.nodes[id])
        old_log = self.logs[id]
        if not has_entry(log, 0, PLACEHOLDER):
            raise Failed(FailureKind.LOG_MATCHING, f"{id} removes or changes log[0], which must stay Entry(0).")
        if stays_leader and log[: len(old_log)] != old_log:
            raise Failed(FailureKind.LEADER_APPEND_ONLY, f"{id} changes or removes its own entries while it leads.")
        self.logs[id] = log
        for other, other_log in self.logs.items():
            index = _last_index_with_same_term(log, other_log)
            if log[: index + 1] != other_log[: index + 1]:
                both = f"{id} and {other} both have an entry of term {log[index].term} at index {index}"
                raise Failed(FailureKind.LOG_MATCHING, f"{both}, but their logs differ up to there.")

    def check_new_commits(self, id: str) -> None:
        node = self.nodes[id]
        entries = self.logs[id][len(self.committed) : node.commit_index + 1]
        self.committed += [Committed(entry, node.current_term) for entry in entries]
        for other, other_node in self.nodes.items():
            if other_node.role == Role.LEADER:
                self._check_leader_completeness(other)

    def check_applied(self, id: str, index: int, command: Command) -> None:
        expected = self.applied_up_to[id] + 1
        if index != expected:
            raise Failed(FailureKind.STATE_MACHINE_SAFETY, f"{id} applies index {index} when {expected} is next.")
        self.applied_up_to[id] = index
        first = self.applied.setdefault(index, Applied(id, command))
        if first.command != command:
            earlier = f"{first.node} applied {command_text(first.command)}"
            detail = f"{id} applies {command_text(command)} at index {index}, where {earlier}."
            raise Failed(FailureKind.STATE_MACHINE_SAFETY, detail)

    def _check_leader_completeness(self, id: str) -> None:
        leader = self.nodes[id]
        log = self.whole_log(leader)
        for index, (entry, term) in enumerate(self.committed):
            if index and term < leader.current_term and not has_entry(log, index, entry):
                lost = f"{entry_text(index, entry)}, which was committed in term {term}"
                raise Failed(FailureKind.LEADER_COMPLETENESS, f"{id} leads term {leader.current_term} without {lost}.")


def _last_index_with_same_term(log: Sequence[Entry], other_log: Sequence[Entry]) -> int:
    for index in range(min(len(log), len(other_log)) - 1, 0, -1):
        if log[index].term == other_log[index].term:
            return index
    return 0
