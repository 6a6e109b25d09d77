"""The state that all roles share, and helpers for emitting effects. This module imports none of the roles."""

import sys
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from typing import Protocol, Unpack

import attrs

from swarmtui.raft.ballot import Ballot
from swarmtui.raft.commit_history import CommitHistory
from swarmtui.raft.configuration import Configuration
from swarmtui.raft.effects import Effect, Narrate, Role, RoleChanged, Send
from swarmtui.raft.entries import Entry
from swarmtui.raft.log import Log, Restored
from swarmtui.raft.members import Members
from swarmtui.raft.messages import AnyMessage, Message, ReadReply, SnapshotMark
from swarmtui.raft.notes import Note, NoteOperands
from swarmtui.raft.options import RaftOptions
from swarmtui.raft.reads import AwaitingApply
from swarmtui.raft.reasons import Why
from swarmtui.raft.timers import EarlyPreVote, ElectionTimer

NEVER = sys.maxsize  # an index that is never reached
READ_NUMBERS = 1 << 40  # upper bound of the random number at which a follower's read requests start
DISK_PATIENCE = 2  # election timeouts after which a pending write counts as stuck


class AnyRole(Protocol):
    """The interface common to Follower, Candidate and Leader."""

    leader: str

    @property
    def kind(self) -> Role: ...
    def contact_age(self) -> float | None: ...
    def receive(self, message: AnyMessage) -> None: ...
    def on_members_changed(self) -> None: ...


@attrs.define
class Arriving:
    """A snapshot being received. `next_offset` is None until the disk reports how much it already has."""

    mark: SnapshotMark
    next_offset: int | None = None
    writing_offset: int | None = None


@attrs.define
class Incoming:
    """The snapshot being received or installed, if any."""

    arriving: Arriving | None = None
    installing: SnapshotMark | None = None

    @property
    def is_installing(self) -> bool:
        return self.installing is not None


@attrs.define
class OwnMembership:
    """This node's own membership status."""

    votes: bool  # whether this node was a voter at the last RoleChanged
    expelled: str = ""  # why this node was removed, if it was
    settles_at: int = NEVER  # index of the next uncommitted configuration
    barred: frozenset[str] = frozenset()  # removed ids, whose messages are dropped


class RaftState(ABC):
    """The state of a node in any role (Figure 2).

    `draw` returns a random float in [0, 1), and `now` is the caller's monotonic time in seconds. `handed` is the last
    index emitted in an Apply, and `applied` the last one reported as done (lastApplied).
    """

    role: AnyRole

    def __init__(
        self,
        *,
        node_id: str,
        cluster: str,
        options: RaftOptions,
        restored: Restored,
        draw: Callable[[], float],
        now: float,
    ) -> None:
        self.node_id = node_id
        self.cluster = cluster
        self.options = options
        self.now = now
        self.draw = draw
        self.log = Log.restore(restored)
        self.snapshot = restored.snapshot
        self.applied = self.handed = restored.snapshot.index if restored.snapshot else 0
        self.members = Members(restored.configuration, self.applied)
        self.members.append(self.log.between(self.applied + 1, self.log.last))
        self.ballot = Ballot(restored.hard_state, self.log.last_term)
        self.early_pre_vote: EarlyPreVote | None = None
        self.incoming = Incoming()
        self.unreachable: set[str] = set()  # peers whose connection is broken
        self.disk_patience_s = options.election_timeout_s * DISK_PATIENCE
        self.reads = AwaitingApply(self.emit, first_number=int(draw() * READ_NUMBERS))
        self.commits = CommitHistory()
        self._effects: list[Effect] = []
        self.own_membership = OwnMembership(votes=self.is_voter)

    @property
    def term(self) -> int:
        """The paper's currentTerm."""
        return self.ballot.term

    @property
    def vote(self) -> str:
        return self.ballot.vote

    @property
    def hard_state_is_durable(self) -> bool:
        """Whether currentTerm and votedFor are on disk."""
        return self.ballot.is_durable(self.log.completed)

    @property
    def is_voter(self) -> bool:
        return self.node_id in self.members.voters

    def entries(self, first: int, last: int) -> list[Entry]:
        return self.log.between(first, last)

    def term_at(self, index: int) -> int | None:
        """Return the term at `index`, or None if it is compacted or past the end of the log."""
        return self.log.term_at(index)

    def may_commit(self, index: int) -> bool:
        """Entries from earlier terms are never committed by counting replicas (section 5.4.2, Figure 8)."""
        # A majority does not make an old entry safe. n1 copies its entry from term 2 to a majority in term 4, and dies.
        # n5 has an entry from term 3 at that index, so its log is newer than theirs: it wins and overwrites the entry.
        # Once that majority also has an entry from term 4, it refuses n5.
        # Fails without it: tests/raft/scripts/S19_figure_8_overwritten.txt, and the lab's scene figure-8
        return self.log.term_at(index) == self.ballot.term

    def confirmed_round(self, rounds: Mapping[str, int]) -> int:
        """Return the latest read round that a majority has replied to, given each node's latest (section 8)."""
        return self.members.quorum.majority_value(rounds, 0)

    def configuration_at(self, index: int) -> Configuration:
        """Return the configuration in effect at `index`, which a snapshot at that index must include."""
        return self.members.configuration_at(index)

    def name(self, id: str) -> str:
        """Return a member's name, or its id if the name is unknown."""
        return self.members.names.get(id, id)

    def why_not_leading(self) -> Why:
        node = self.name(self.node_id)
        leader = self.role.leader
        return (
            Why("not-leader", node=node, leader=self.name(leader)) if leader else Why("not-leader/unknown", node=node)
        )

    def disk_is_stuck(self) -> bool:
        oldest = self.log.oldest_write_at
        return oldest is not None and self.now >= oldest + self.disk_patience_s

    def new_timer(self) -> ElectionTimer:
        return ElectionTimer.randomized(self.options, self.draw, self.now)

    # ---- role transitions, implemented in `core` ----

    @abstractmethod
    def become_follower(self, term: int, leader: str, why: Why) -> None: ...
    @abstractmethod
    def begin_election(self, cause: Why, *, transfer: bool = False, timer: ElectionTimer | None = None) -> None: ...
    @abstractmethod
    def become_candidate(self, cause: Why, transfer: bool) -> None: ...
    @abstractmethod
    def become_leader(self, cause: Why, votes: Mapping[str, bool]) -> None: ...

    # ---- effects ----

    def emit(self, effect: Effect) -> None:
        self._effects.append(effect)

    def send(self, message: Message) -> None:
        self._effects.append(Send(message))  # type: ignore[arg-type]

    def write_now(self) -> None:
        """Emit one Write with all pending changes, if there are any. It also carries the latest commitIndex."""
        ballot = self.ballot
        log = self.log
        if ballot.changed or log.is_dirty:
            self.emit(log.take_write(ballot.take_hard_state(log.commit), self.now))

    def emit_role_changed(self, why: Why, first_index: int = 0, votes: tuple[str, ...] = ()) -> None:
        self.emit(RoleChanged(self.role.kind, self.ballot.term, self.role.leader, why, first_index, votes))

    def narrate(self, what: Note, why: Why | None = None, **operands: Unpack[NoteOperands]) -> None:
        self.emit(Narrate(what.topic, what, self.ballot.term, self.log.last, operands, why))

    def drop(self, message: Message, why: Why) -> None:
        """Report that a message is being ignored."""
        self.narrate(Note.DROPPED, why, kind=type(message).__name__, source=message.source)

    def refuse_read(self, source: str, ticket: int, why: Why) -> None:
        """Refuse a follower's ReadRequest."""
        self.send(
            ReadReply(
                cluster=self.cluster,
                source=self.node_id,
                target=source,
                term=self.ballot.term,
                ticket=ticket,
                index=0,
                why=why,
            )
        )
