"""The effects that the core asks its caller to carry out.

The core enforces Raft's ordering rules itself. It emits a message that depends on durable state only after the matching
Written input, and applies only entries that are durable locally. The caller may therefore carry out each effect
immediately, and send messages without waiting for Writes.
"""

import enum

import attrs
from msgspec import Struct

from swarmtui.raft.configuration import Configuration
from swarmtui.raft.entries import Entry
from swarmtui.raft.messages import AnyMessage, SnapshotMark
from swarmtui.raft.notes import Note, NoteOperands, Topic
from swarmtui.raft.reasons import Why


class Role(enum.StrEnum):
    FOLLOWER = "follower"
    PRE_CANDIDATE = "pre-candidate"
    CANDIDATE = "candidate"
    LEADER = "leader"
    LEARNER = "learner"


@attrs.frozen
class HardState:
    """The persistent currentTerm and votedFor (Figure 2), stored as one atomic record (hashicorp/raft#661)."""

    term: int = 0
    vote: str = ""
    commit: int = 0  # speeds up recovery; need not be synced


class Send(Struct):
    message: AnyMessage


class Write(Struct):
    """Persist log and hard state changes atomically, then feed `Written(sequence)`.

    Drop the entries after `truncate_after` (unless None), append `entries`, and replace the hard state (unless None).
    Sequence numbers are consecutive.
    """

    sequence: int
    hard_state: HardState | None
    truncate_after: int | None
    entries: tuple[Entry, ...]


class Apply(Struct):
    """Apply these committed, locally durable entries in order, then feed Applied."""

    entries: tuple[Entry, ...]


class Accepted(Struct):
    """The proposal was appended in `term`, starting at `first_index`.

    It is not committed yet. It has succeeded only if the entries later applied at those indexes have this term.
    """

    ticket: int
    term: int
    first_index: int


class Refused(Struct):
    """The request was refused, and nothing was appended."""

    ticket: int
    why: Why

    @property
    def rule(self) -> str:
        """The stable name of the rule that refused the request."""
        return self.why.rule

    @property
    def reason(self) -> str:
        """The reason as one line of text."""
        return str(self.why)


class ReadReady(Struct):
    """The read can be served from local state, which has been applied up to at least `index`."""

    ticket: int
    index: int


class ReadRefused(Struct):
    ticket: int
    why: Why

    @property
    def reason(self) -> str:
        return str(self.why)


class RoleChanged(Struct):
    """This node's role, term or leader changed.

    `leader` is "" if unknown. For a new leader, `votes` names the nodes that elected it. `first_index` is the index of
    its no-op entry, which must be applied before the leader acts on the state.
    """

    role: Role
    term: int
    leader: str
    why: Why
    first_index: int = 0
    votes: tuple[str, ...] = ()

    @property
    def cause(self) -> str:
        """The reason as one line of text."""
        return str(self.why)


class MembersChanged(Struct):
    """The configuration at `index` took effect or was committed.

    An older configuration takes effect again when a newer one is truncated. Not emitted at startup: read the initial
    configuration from the status.
    """

    index: int
    configuration: Configuration
    committed: bool


class Expelled(Struct):
    """This node's removal is committed. Emitted once per run, at startup if it was removed earlier."""

    why: Why

    @property
    def reason(self) -> str:
        return str(self.why)


class ReadChunk(Struct):
    """Read up to `bytes_max` of the snapshot to send to `peer`, then feed ChunkRead."""

    peer: str
    mark: SnapshotMark
    offset: int
    bytes_max: int


class WriteChunk(Struct):
    """Store a chunk of the leader's snapshot, then feed ChunkWritten."""

    mark: SnapshotMark
    offset: int
    data: bytes


class InstallSnapshot(Struct):
    """Reset the state machine from the received snapshot, then feed SnapshotInstalled.

    Replace the log on disk with `kept`: the entries after the snapshot if the log matches it, and otherwise none.
    """

    mark: SnapshotMark
    kept: tuple[Entry, ...]


@attrs.define  # a Struct cannot leave a field out of its repr
class Compact:
    """Delete the entries up to `index`, and all but the latest snapshot, from disk.

    `forgotten` is the old in-memory list of entries. The caller should empty it, which can be slow.
    """

    index: int
    forgotten: list[Entry] = attrs.field(factory=list, repr=False, eq=False)


_WHAT_TEXTS = {Note.GAP: "restarted its timers after a pause, so that it blames no peer for the silence"}
"""Texts for the names of `Narrate` that say too little by themselves."""

_OPERAND_TEXTS = {
    "after": "after index {}",
    "asked": "for term {}",
    "configuration": "changed to {}",
    "index": "at index {}",
    "kept": "({} kept in the log)",
    "kind": "{}",
    "last": "(the log ended at {})",
    "needs": "(its nextIndex is {})",
    "of": "for {}",
    "since": "at index {}",
    "size_bytes": "with {} bytes",
    "source": "from {}",
    "target": "to {}",
    "who": "({})",
}
"""Text templates for the operands of `Narrate`. Other operands are shown as name and value: `to n2`."""


class Narrate(Struct):
    """An event for observers.

    `operands` holds the details, and `why` the reason, if any. The text is built lazily by `str()`.
    """

    topic: Topic
    what: Note
    term: int
    index: int
    operands: NoteOperands
    why: Why | None = None
    entries: tuple[Entry, ...] = ()  # the first few truncated entries

    def __str__(self) -> str:
        details = (_OPERAND_TEXTS.get(key, key + " {}").format(value) for key, value in self.operands.items())
        line = " ".join((_WHAT_TEXTS.get(self.what, self.what), *details))
        return line if self.why is None else f"{line}: {self.why}"


Effect = (
    Send
    | Write
    | Apply
    | Accepted
    | Refused
    | ReadReady
    | ReadRefused
    | RoleChanged
    | MembersChanged
    | Expelled
    | ReadChunk
    | WriteChunk
    | InstallSnapshot
    | Compact
    | Narrate
)
