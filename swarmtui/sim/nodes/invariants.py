"""Checks safety invariants across all nodes and disks at every step.

No node is trusted. Commits are checked against the disks (openraft#1802). Votes and acknowledgements are checked
against their sender's disk. The first node to apply an index defines the committed entry that all others must match.
"""

from collections.abc import Mapping
from typing import Protocol

import attrs

from swarmtui.raft.configuration import Configuration, Member, decode_configuration
from swarmtui.raft.core import RaftCore
from swarmtui.raft.effects import MembersChanged, Role, Write
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.errors import require
from swarmtui.raft.messages import AnyMessage, AppendReply, VoteReply, VoteRequest
from swarmtui.raft.quorum import Quorum
from swarmtui.sim.hardware.disk import SimulatedDisk
from swarmtui.sim.nodes.machine import StateMachine


class ObservedNode(Protocol):
    """The parts of a node that the observer reads."""

    id: str
    core: RaftCore | None
    disk: SimulatedDisk
    machine: StateMachine
    lost: bool  # the node's disk is lost or damaged, so it never starts again


@attrs.frozen
class Committed:
    """A committed entry. `by_term` is the term in which a node first applied it, and `digest` the checksum after it."""

    term: int
    by_term: int
    entry: Entry
    digest: int


def member_ids(members: tuple[Member, ...]) -> tuple[str, ...]:
    return tuple(member.id for member in members)


class Observer:
    """The global view of a run, against which every node's actions are checked.

    `committed` holds every entry after `base`, the index at which the cluster was created or forcibly recreated.
    `acknowledged` is the highest index that any client has observed.
    """

    def __init__(self, nodes: Mapping[str, ObservedNode], base: int = 0) -> None:
        self.nodes = nodes
        self.base = base
        self.leaders: dict[int, str] = {}  # the ID of each term's leader
        self.chain: dict[tuple[int, int], tuple[int, bytes]] = {}  # (index, term) -> (previous term, data)
        self.committed: dict[int, Committed] = {}
        self.truncation_terms: dict[str, int] = {}  # by node: the term of a truncation that is not yet on disk
        self.states: dict[int, str] = {}  # state machine checksums, by snapshot index
        self.last_index_on_quorum = 1  # every entry up to this index was once on a quorum of disks
        self.acknowledged = 0
        self.configuration: Configuration | None = None  # the latest committed configuration change
        self.removed: set[str] = set()  # nodes whose removal is committed

    @property
    def last_committed_index(self) -> int:
        return self.base + len(self.committed)

    # ---- elections ----

    def check_new_leader(self, node: ObservedNode, term: int) -> None:
        """Check election safety, and leader completeness: a new leader has every entry committed in earlier terms.

        The second check is skipped if the node has already moved on to a later term within the same batch of inputs.
        """
        core = node.core
        assert core is not None
        first_leader = self.leaders.setdefault(term, node.id)
        require(first_leader == node.id, "one leader in a term", term=term, one=first_leader, other=node.id)
        if core.term != term:
            return
        # Check only the newest entry that was committed in an earlier term. Log matching covers those before it.
        for index in range(self.last_committed_index, self.base, -1):
            committed = self.committed[index]
            if committed.by_term < core.term:
                if index > core.log.base:
                    require(
                        core.term_at(index) == committed.term,
                        "a leader has all that is committed",
                        leader=node.id,
                        term=core.term,
                        index=index,
                        has=core.term_at(index),
                        committed=committed.term,
                    )
                break

    # ---- the log ----

    def check_log_write(self, node: ObservedNode, write: Write) -> None:
        """Check log matching: entries with the same index and term have the same data and predecessor on every node."""
        core = node.core
        assert core is not None
        if not write.entries:
            return
        previous = core.term_at(write.entries[0].index - 1) or 0
        for entry in write.entries:
            known_previous, known_data = self.chain.setdefault((entry.index, entry.term), (previous, entry.data))
            require(
                known_previous == previous and known_data == entry.data,
                "equal index and term mean equal logs",
                node=node.id,
                entry=entry,
                previous=previous,
                known_previous=known_previous,
            )
            previous = entry.term

    def check_commit(self, node: ObservedNode, commit: int) -> None:
        """Check that every newly committed entry is durable on a quorum of disks.

        The previous configuration's quorum also counts while the latest one is uncommitted. Lost disks count too, since
        they may have acknowledged the entry earlier.
        """
        core = node.core
        assert core is not None
        quorums = [core.members.quorum]
        if core.members.index > commit:
            previous = core.members.previous
            quorums.append(Quorum(member_ids(previous.voters), member_ids(previous.outgoing)))
        for index in range(self.last_index_on_quorum + 1, commit + 1):
            term = core.term_at(index)
            if term is None:
                continue
            holders = {id for id, other in self.nodes.items() if other.disk.has_entry(index, term)}
            require(
                any(quorum.is_reached_by(holders) for quorum in quorums),
                "committed means durable on a quorum of disks",
                index=index,
                term=term,
                holders=sorted(holders),
                said_by=node.id,
            )
            for entry in core.entries(index, index):
                if entry.kind is EntryKind.CONFIGURATION:
                    self.configuration = decode_configuration(entry.data)
                    self.removed |= self.configuration.departed_ids
        self.last_index_on_quorum = max(self.last_index_on_quorum, commit)
        configuration = core.members.configuration_at(commit)
        if configuration.removed:
            barred = core.own_membership.barred
            require(
                barred == configuration.departed_ids,
                "removed members are barred once the removal commits",
                node=node.id,
                commit=commit,
            )

    # ---- members ----

    def check_member_change(self, node: ObservedNode, effect: MembersChanged) -> None:
        """Check that a leader changes members only after committing the last change and an entry of its term."""
        core = node.core
        assert core is not None
        if core.role.kind is Role.LEADER and not effect.committed and effect.index == core.log.last:
            require(
                core.members.previous_index <= core.log.commit,
                "one change of the members at a time",
                leader=node.id,
                previous=core.members.previous_index,
                commit=core.log.commit,
            )
            require(
                core.term_at(core.log.commit) == core.term,
                "an entry of the leader's term is committed before it changes the members",
                leader=node.id,
                term=core.term,
                commit=core.log.commit,
            )

    def check_expulsion(self, node: ObservedNode) -> None:
        """Check that a node is expelled only after its removal is committed."""
        require(node.id in self.removed, "only removed members are expelled", node=node.id)

    # ---- votes and acknowledgements ----

    def check_sent_message(self, node: ObservedNode, message: AnyMessage) -> None:
        """Check that a vote or an acknowledgement is durable on the sender's disk before it is sent."""
        disk = node.disk
        kind = type(message)
        if kind is AppendReply:
            assert isinstance(message, AppendReply)
            if message.accepted and message.match:
                core = node.core
                assert core is not None
                term = core.term_at(message.match)
                require(
                    message.match <= core.log.base or (term is not None and disk.has_entry(message.match, term)),
                    "an acknowledged entry is durable",
                    node=node.id,
                    match=message.match,
                    disk=disk.last_index,
                )
        elif kind is VoteReply and message.granted and not message.pre:  # type: ignore[union-attr]
            self._check_vote_is_durable(node, message.term, message.target)
        elif kind is VoteRequest and not message.pre:  # type: ignore[union-attr]
            self._check_vote_is_durable(node, message.term, node.id)

    def _check_vote_is_durable(self, node: ObservedNode, term: int, candidate: str) -> None:
        state = node.disk.hard_state
        is_durable = state.term == term and state.vote == candidate
        require(
            is_durable, "a vote is durable before it is sent", node=node.id, term=term, candidate=candidate, disk=state
        )

    # ---- the state machine ----

    def check_durable_apply(self, node: ObservedNode, entry: Entry, digest: int) -> bool:
        """Check that an applied entry is durable on the node's own disk. Return True if no node applied it before."""
        require(node.disk.has_entry(entry.index, entry.term), "applied is durable", node=node.id, entry=entry)
        return self.check_applied_entry(node, entry, digest)

    def check_applied_entry(self, node: ObservedNode, entry: Entry, digest: int) -> bool:
        """Check that all nodes apply the same entry at each index. Return True if no node applied it before."""
        core = node.core
        assert core is not None
        if entry.index <= self.base:
            return False  # an old member is applying an entry from before --force-new-cluster
        committed = self.committed.get(entry.index)
        if committed is None:
            require(entry.index == self.last_committed_index + 1, "applied without a hole", node=node.id, entry=entry)
            self.committed[entry.index] = Committed(entry.term, core.term, entry, digest)
            return True
        require(
            committed.term == entry.term and committed.entry.data == entry.data and committed.digest == digest,
            "the same entry is applied everywhere",
            node=node.id,
            entry=entry,
            committed=committed.entry,
        )
        return False

    def check_restored_snapshot(self, node: ObservedNode, index: int, digest: int) -> None:
        committed = self.committed.get(index)
        is_committed = committed is not None and committed.digest == digest
        require(is_committed, "a snapshot is the committed state", node=node.id, index=index, digest=digest)
        self.check_state_machine(node)

    def check_state_machine(self, node: ObservedNode) -> None:
        """Check that the state machine's content is the same on every node at the same index."""
        state = node.machine.state()
        first_state = self.states.setdefault(node.machine.index, state)
        require(first_state == state, "equal index means equal state", node=node.id, index=node.machine.index)

    def record_truncation(self, node: ObservedNode, term: int) -> None:
        """Record the term in which a node truncates its log. A delayed message can make this an outdated term."""
        self.truncation_terms.setdefault(node.id, term)

    def check_disk_truncation(self, node: ObservedNode, dropped: list[Entry]) -> None:
        """Check that a truncation in term T drops no entry that was committed in term T or earlier.

        An entry committed in a later term may be dropped, because that commit did not count this disk.
        """
        assert node.core is not None
        term = self.truncation_terms.get(node.id, node.core.term)
        for entry in dropped:
            committed = self.committed.get(entry.index)
            may_be_dropped = committed is None or committed.term != entry.term or committed.by_term > term
            require(may_be_dropped, "committed entries stay on disk", node=node.id, entry=entry, by_term=term)
        # Keep the recorded term while another truncation is still waiting for the disk.
        if not any(
            isinstance(operation, Write) and operation.truncate_after is not None for operation in node.disk.waiting
        ):
            self.truncation_terms.pop(node.id, None)

    # ---- clients ----

    def check_acknowledged_write(self, node: ObservedNode, index: int, term: int) -> None:
        """Check that an acknowledged write is committed, and that every quorum of disks has a copy of it."""
        core = node.core
        assert core is not None
        lacking_ids = {
            id for id, other in self.nodes.items() if not other.lost and not other.disk.has_entry(index, term)
        }
        require(
            not core.members.quorum.is_reached_by(lacking_ids),
            "an acknowledged write is on every quorum of disks",
            index=index,
            term=term,
            without=sorted(lacking_ids),
        )
        committed = self.committed.get(index)
        is_committed = committed is not None and committed.term == term
        require(is_committed, "an acknowledged write is committed", index=index, term=term)
        self.acknowledged = max(self.acknowledged, index)

    def check_quorum_read(self, min_index: int, applied: int) -> None:
        """Check that a client's quorum read, served at index `applied`, is not stale."""
        require(applied >= min_index, "an attested read is not stale", applied=applied, acknowledged_before=min_index)
        self.acknowledged = max(self.acknowledged, applied)

    def check_read(self, node: ObservedNode, min_index: int, index: int) -> None:
        """Check that a read sees everything that any client had observed before the read began (`min_index`)."""
        require(index >= min_index, "a read is not stale", node=node.id, index=index, acknowledged_before=min_index)
        assert node.core is not None
        require(node.core.applied >= index, "a read waits for its index", node=node.id, index=index)
        self.acknowledged = max(self.acknowledged, index)
