"""The inputs that the caller feeds to the core.

Each is fed with `now`, in seconds on the caller's monotonic clock. The core never reads a clock itself.
"""

import enum

from msgspec import Struct

from swarmtui.raft.changes import Change
from swarmtui.raft.entries import EntryKind
from swarmtui.raft.messages import AnyMessage, SnapshotMark


class Tick(Struct):
    """Time has passed. Feed it at `RaftCore.deadline`; extra ticks are harmless."""


class Gap(Struct):
    """The machine slept for more than an election timeout. Restart the timeouts so that no peer is blamed."""


class Received(Struct):
    """A message whose sender was authenticated as `message.source`."""

    message: AnyMessage


class Proposed(Struct):
    """Append one entry per payload, if this node is the leader of `term`. Answered by Accepted or Refused."""

    ticket: int
    term: int
    payloads: tuple[bytes, ...]
    kind: EntryKind = EntryKind.TRANSACTIONS


class Written(Struct):
    """The Write with this sequence number and all earlier ones are durable."""

    sequence: int


class Applied(Struct):
    """The state machine has applied all entries up to `index` (lastApplied)."""

    index: int


class LeaderLost(Struct):
    """The connection to the leader of `term` closed, and reconnecting was refused.

    This is only a hint: it speeds up the election and does not affect safety.
    """

    leader: str
    term: int


class Unreachable(Struct):
    """The transport dropped messages to this peer, because of a full queue or a broken connection."""

    peer: str


class Reachable(Struct):
    """A new connection to this peer is established, so lost messages can be resent."""

    peer: str


class ReadAsked(Struct):
    """Request a linearizable read. Answered by ReadReady or ReadRefused."""

    ticket: int


class TransferAsked(Struct):
    """Transfer leadership to `target`, or if empty to the most up-to-date voter. Answered by Accepted or Refused."""

    ticket: int
    target: str = ""


class MembersAsked(Struct):
    """Apply these membership changes together, if this node is the leader of `term`.

    Answered by Accepted once the first entry is appended (MembersChanged reports further progress), or by Refused with
    one of these rules:

        not-leader, wrong-term, transfer   retry on the current or next leader
        own-term, in-flight                retry soon: the leader's no-op or an earlier change is not committed
        quorum                             the reachable voters would not be a quorum of the new configuration
        leader-leaves                      the leader must transfer leadership first; retry on the next leader
        members                            the change is invalid: already made, unknown member or removed member
    """

    ticket: int
    term: int
    changes: tuple[Change, ...]


class CampaignAsked(Struct):
    """Start an election immediately. Used by the first manager of a new cluster."""


class TimeoutAsked(Struct):
    """Expire the election timer now. A leader ignores this."""


class SnapshotTaken(Struct):
    """The snapshot `mark` is durable, so the log can be compacted."""

    mark: SnapshotMark
    is_disk_full: bool = False


class ChunkRead(Struct):
    """The result of ReadChunk. `missing` is set, and `data` empty, if the snapshot has been deleted."""

    peer: str
    mark: SnapshotMark
    offset: int
    data: bytes
    missing: bool = False


class ChunkOutcome(enum.Enum):
    STORED = "stored"
    COMPLETE = "complete"  # the whole snapshot is durable and its checksum matches
    DAMAGED = "damaged"  # checksum mismatch: restart the transfer


class ChunkWritten(Struct):
    """The result of WriteChunk."""

    mark: SnapshotMark
    next_offset: int
    outcome: ChunkOutcome


class SnapshotInstalled(Struct):
    """The result of InstallSnapshot: the state machine is restored, and the log on disk starts after `mark`."""

    mark: SnapshotMark


Input = (
    Tick
    | Gap
    | Received
    | Proposed
    | Written
    | Applied
    | LeaderLost
    | Unreachable
    | Reachable
    | ReadAsked
    | TransferAsked
    | MembersAsked
    | CampaignAsked
    | TimeoutAsked
    | SnapshotTaken
    | ChunkRead
    | ChunkWritten
    | SnapshotInstalled
)
