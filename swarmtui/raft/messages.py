"""The messages that Raft nodes exchange (Figures 2 and 13).

Each RPC in the paper is a pair of one-way messages here. A message for another cluster or node is dropped before its
term is examined. A pre-vote carries the term that the candidate would use, and does not change the receiver's term.
"""

import attrs
from msgspec import Struct

from swarmtui.raft.configuration import Configuration
from swarmtui.raft.entries import Entry
from swarmtui.raft.reasons import Why


class Message(Struct, kw_only=True):
    cluster: str
    source: str
    target: str
    term: int
    serial: int = 0  # Raft ignores this. A node numbers the messages of the steps that it records.


class VoteRequest(Message, kw_only=True):
    """RequestVote (section 5.2).

    `last_index` and `last_term` are lastLogIndex and lastLogTerm. `pre` marks a non-binding pre-vote. `transfer` marks
    an election that the leader requested, so voters in contact with that leader may still grant it.
    """

    last_index: int
    last_term: int
    pre: bool = False
    transfer: bool = False


class VoteReply(Message, kw_only=True):
    """The reply to RequestVote.

    `term` is the requested term if granted, and the voter's own term if refused. `why` is the reason for a refusal.
    """

    granted: bool
    pre: bool = False
    why: Why | None = None


class Append(Message, kw_only=True):
    """AppendEntries (section 5.3), which is a heartbeat or probe if it has no entries.

    `previous_index`, `previous_term` and `commit` are prevLogIndex, prevLogTerm and leaderCommit. `session` identifies
    the leader's Progress for this peer. `round` is the latest read round, which a reply confirms.
    """

    session: int
    previous_index: int
    previous_term: int
    commit: int
    round: int = 0
    entries: tuple[Entry, ...] = ()


class AppendReply(Message, kw_only=True):
    """The reply to AppendEntries.

    If accepted, `previous_index` is the last index known to match the leader's log, and `match` the last one that is
    also durable. If rejected, `match` is 0, `previous_index` echoes the request, and `conflict_index` and
    `conflict_term` identify the follower's last entry that may still match.
    """

    session: int
    accepted: bool
    match: int
    previous_index: int
    conflict_index: int = 0
    conflict_term: int = 0
    round: int = 0


@attrs.frozen
class SnapshotMark:
    """A snapshot's metadata.

    `index` and `term` are lastIncludedIndex and lastIncludedTerm. `checksum` is the hex SHA-256 of the stored snapshot.
    """

    index: int
    term: int
    configuration: Configuration
    size_bytes: int
    checksum: str


class SnapshotChunk(Message, kw_only=True):
    """InstallSnapshot (Figure 13): the chunk at `offset`. `chunk_checksum` is the CRC-32 of `data`."""

    session: int
    mark: SnapshotMark
    offset: int
    data: bytes
    chunk_checksum: int
    round: int = 0


class SnapshotReply(Message, kw_only=True):
    """The reply to InstallSnapshot. The follower has stored `next_offset` bytes, and the leader resumes there."""

    session: int
    index: int
    next_offset: int
    installed: bool
    round: int = 0


class TimeoutNow(Message, kw_only=True):
    """Tells the target of a leadership transfer to start an election without a pre-vote (dissertation 3.10)."""


class ReadRequest(Message, kw_only=True):
    """A follower's request for a read index (dissertation 6.4). The follower chooses `ticket`."""

    ticket: int


class ReadReply(Message, kw_only=True):
    """The reply to ReadRequest. If `index` is 0 the read was refused, and `why` is the reason."""

    ticket: int
    index: int
    why: Why | None = None


class RemovedNotice(Message, kw_only=True):
    """Tells a node that its removal is committed, as of the configuration at `index`.

    It is sent in reply to any message from a removed node. The receiver ignores its term.
    """

    index: int


AnyMessage = (
    VoteRequest
    | VoteReply
    | Append
    | AppendReply
    | SnapshotChunk
    | SnapshotReply
    | TimeoutNow
    | ReadRequest
    | ReadReply
    | RemovedNotice
)
