"""Request and response types for calls to a node.

Most calls have a single answer. A streaming call is answered by a series of items until either side ends it.
"""

import enum
from collections.abc import Mapping

import attrs
from msgspec import Struct

from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.encoding.transactions import Bundle
from swarmtui.objects.entry_contents import EntryContents
from swarmtui.objects.faults.slow_motion import Stretch
from swarmtui.objects.no_effect import NoEffect
from swarmtui.objects.operations import Result, Transaction
from swarmtui.objects.records import AnyRecord

PROPOSAL_TIMEOUT_MAX_S = 60.0
LOG_RANGE_MAX = 500  # entries in one answer to LogRange
DELAY_MS_MAX = 60_000.0  # for a link fault's delay and jitter
MEMBERS_MAX = 31  # managers that Raft accepts; clients cannot import its constant, so a test checks that they match


class Fate(enum.StrEnum):
    """The status code of an `Outcome`. An UNKNOWN write may still be applied; only its client may retry it."""

    DONE = "done"
    REFUSED = "refused"
    UNKNOWN = "unknown"


class GetStatus(Struct, frozen=True):
    """Request a node's own view of its state. Always answered, from memory, by NodeReport."""


@attrs.frozen
class PeerReport:
    """Another Raft member as seen by this node. Only a leader knows most of the fields."""

    node_id: str
    name: str
    state: str  # probe | replicate | snapshot; "" unless this node is the leader
    match: int  # the highest index that is known to be in the peer's log
    heard_s: float | None  # how long ago the leader last heard from it, if ever
    connected: bool
    lag: int = 0  # entries that are not yet durable on the peer
    catch_up: str = ""  # a learner's progress: `round 2 to 9, last 730 ms`, `ready`, `retrying in 3.2 s`


@attrs.frozen
class NodeReport:
    """One node's own view of its state.

    `raft_role` is "" on a worker. `heard` has the IDs of the voters that the node knows to be alive, including itself.
    `holds_quorum` is true on a leader that a majority has answered within two heartbeats (at least half a second).
    """

    node_id: str
    name: str
    address: str
    pid: int
    role: str  # manager | worker
    raft_role: str
    term: int
    leader_id: str
    vote: str  # the member that it voted for in this term, or ""
    # Log indexes: its first and last entry, the last committed and the last applied one, and that of its snapshot.
    first: int
    last: int
    commit: int
    applied: int
    snapshot: int
    voters: tuple[tuple[str, str], ...]  # (id, name)
    heard: tuple[str, ...]
    holds_quorum: bool
    timer_left_s: float | None  # of its election timer; None if that is not running
    timer_total_s: float | None
    leader_since: float | None  # seconds since the epoch
    peers: tuple[PeerReport, ...]
    started_at: float
    election_timeout_s: float
    disk: str = ""  # why the disk refuses writes, if it does
    store_index: int = 0  # on a worker, the index of its latest assignments
    learners: tuple[tuple[str, str], ...] = ()  # (id, name) of members that receive the log but do not vote
    pace: float = 1.0  # the slow-motion factor, which also stretches the timeouts in calls
    is_behind: bool = False  # the agent has no session, or has task states that the leader has not acknowledged
    refuses_writes: bool = False  # as the leader, it would refuse new data because of `disk`


class Propose(Struct):
    """Submit transactions, each of which succeeds or fails independently. Answered by Proposed.

    A follower forwards the call to the leader, at most once. The bundle's bytes are forwarded and logged unchanged:
    the leader decodes them for validation, but does not encode them again.

    `lost` is the ID of a leader whose connection to the caller has just broken. A follower that still follows that
    leader waits briefly for a new one, because a write forwarded to a dying process would have an unknown outcome.
    """

    bundle: Bundle
    timeout_s: float = 10.0
    forwarded: bool = False
    lost: str = ""  # the node ID of a leader that seems to have died

    @classmethod
    def of(cls, *transactions: Transaction, timeout_s: float = 10.0) -> Propose:
        """Encode transactions as a Propose call. Raises MalformedObject if one cannot be encoded."""
        return cls(Bundle.of([encode(transaction) for transaction in transactions]), timeout_s)

    @property
    def count(self) -> int:
        return self.bundle.count


@attrs.define
class Outcome:
    """The reply to one proposed transaction. `fate` says whether it took effect.

    An Outcome and its `Fate` cover the whole request; a `Result` and its `Verdict` are the store's part of it. `result`
    is set only if the transaction reached the store. The fate is then DONE if the verdict is DONE, and else REFUSED.

    On failure, `reason` is a message for the user, and `rule` is an error code: a constant of `wire.rules`, a
    `Verdict`, or a label such as "disk". `reachable`, `needed` and `voters` are set if there was no quorum.
    """

    fate: Fate
    result: Result | None = None
    rule: str = ""
    reason: str = ""
    reachable: int = 0
    needed: int = 0
    voters: int = 0


class Proposed(Struct):
    """The answer to Propose: the outcome of each transaction, in order."""

    outcomes: tuple[Outcome, ...]


class Consistency(enum.StrEnum):
    """How up to date a read must be."""

    LINEARIZABLE = "linearizable"  # confirmed by ReadIndex, or refused
    VIEW = "view"  # tries ReadIndex for one election timeout, then returns local state marked stale
    STALE = "stale"  # returns local state immediately


class ListRecords(Struct, frozen=True):
    """List the records of some tables, optionally filtered by service, node or ID prefix. Answered by Records."""

    tables: tuple[str, ...]
    consistency: Consistency = Consistency.VIEW
    service_id: str = ""
    node_id: str = ""
    prefix: str = ""
    timeout_s: float = 5.0
    omit_values: bool = False  # the caller needs no `kv` values, so large ones are left empty
    shorten_values: bool = False  # the caller needs only their start, and `Records.value_sizes`


@attrs.frozen
class Records:
    """Records as of `index`, from the manager with the ID `node`. `refused` says why the consistency was not met."""

    index: int
    term: int
    stale: bool
    records: tuple[AnyRecord, ...]
    refused: str = ""
    node: str = ""
    frozen: str = ""  # why the records are `stale` even with a quorum: what happens to tasks cannot be recorded
    value_sizes: Mapping[str, int] = attrs.field(factory=dict)  # in bytes, of each key whose value is shortened


class GetKey(Struct, frozen=True):
    """Read one key. Answered by Records, with one record or none."""

    key: str
    consistency: Consistency = Consistency.LINEARIZABLE
    timeout_s: float = 5.0


class LogRange(Struct, frozen=True):
    """Read up to LOG_RANGE_MAX entries of this node's log, from `first` to `last`. Compacted entries are omitted."""

    first: int
    last: int


@attrs.frozen
class LogLine:
    """One log entry, for display. `text` is a summary, and `committed` whether this node knows it is committed."""

    index: int
    term: int
    kind: str
    text: str
    bytes: int
    committed: bool
    holders: tuple[str, ...] = ()  # names of the members that had the entry when this node committed it as leader
    counted_index: int = 0  # the index whose replication committed this entry; 0 if unknown
    counted_term: int = 0
    without_effect: bool = False  # whether it is known to have changed nothing
    writes: int = 1  # how many transactions share the entry
    with_effect: bool = False  # whether it is known to have changed something
    no_effects: tuple[NoEffect, ...] = ()  # why its transactions changed nothing, for the first few that did not
    contents: EntryContents | None = None  # None before 0.20


@attrs.frozen
class LogLines:
    """The answer to LogRange. `first`, `last` and `commit` describe the node's whole log, not the requested range."""

    lines: tuple[LogLine, ...]
    first: int
    last: int
    commit: int


class Observe(Struct, frozen=True):
    """Request a stream of Mark and Event.

    Marks are coalesced to at most 20 a second. Events start after `after_seq` (0: from now; -1: all that are still
    buffered). After an overflow, an event of kind `gap` reports the loss. Without `follow`, the stream ends after the
    buffered events.
    """

    after_seq: int = 0
    marks: bool = True
    follow: bool = True


@attrs.frozen
class Mark:
    """A summary of a node's Raft state. `truncated_from` is the first entry overwritten since the last summary."""

    node_id: str
    time: float
    raft_role: str
    term: int
    leader_id: str
    last: int
    commit: int
    applied: int
    first: int
    heard: tuple[str, ...]
    holds_quorum: bool
    timer_left_s: float | None
    timer_total_s: float | None
    truncated_from: int = 0
    vote: str = ""
    refuses_writes: bool = False  # as in NodeReport


class WatchRecords(Struct, frozen=True):
    """Request a stream of RecordsChanged for the records in `tables` whose ID starts with `prefix`.

    The stream starts with all records (`reset`) and continues with changes as this node applies them. A slow reader
    gets a new `reset` instead of a backlog. With `after`, it starts with the changes after that index if the node still
    has them. With `each`, every change is sent in order instead of only each record's latest, and an idle stream
    periodically reports its index.
    """

    tables: tuple[str, ...]
    prefix: str = ""
    after: int = 0
    each: bool = False


@attrs.frozen
class RecordsChanged:
    """One item of a WatchRecords stream, as of `index`.

    With `reset`, `records` replaces everything received before. With `WatchRecords.each`, `removed_at` has the index of
    each removal, and the removals come after the changes in `records`.
    """

    index: int
    reset: bool
    records: tuple[AnyRecord, ...]
    removed: tuple[tuple[str, str], ...] = ()  # (table, id)
    more: bool = False  # more parts follow; a record that is missing here may be in one of them
    removed_at: tuple[int, ...] = ()


@attrs.frozen
class Done:
    """The answer to a call that returns no data. `refused` is the reason for a failure, or "" on success."""

    text: str = ""
    refused: str = ""
    summary: str = ""  # from the host: `refused` without its advice, or the `text` of a heal without its failures
    fault_id: int = 0  # from the host: the network fault that the call began
    failures: tuple[str, ...] = ()  # from the host, for a heal: why each node did not start


class TransferLeadership(Struct, frozen=True):
    """Transfer leadership to the manager with the ID `target`, or to the most up-to-date one if it is ""."""

    target: str = ""


class TakeSnapshot(Struct, frozen=True):
    """Take a snapshot of this node's state now."""


class StreamState(Struct, frozen=True):
    """Request the whole store at one linearizable index as a stream of StatePiece, for a backup. Includes all secrets.

    With `stale`, the node sends its local state without consulting a quorum. With `sealed`, it seals the state as on
    its disk; releases up to 0.21.0 ignore that.
    """

    timeout_s: float = 5.0
    stale: bool = False
    sealed: bool = False


class StatePiece(Struct, frozen=True):
    """A piece of a store snapshot at (index, term). The `last` piece has no data and marks the snapshot as complete."""

    index: int
    term: int
    data: bytes = b""
    last: bool = False
    sealed: bool = False


@attrs.frozen
class LinkFault:
    """A fault that a node applies to all frames to and from `peer_id`.

    `cut_out` and `cut_in` drop all frames in that direction and make dials hang. The node ends the fault at `until`, in
    seconds since the epoch, if given.
    """

    peer_id: str
    cut_out: bool = False
    cut_in: bool = False
    delay_ms: float = 0.0
    jitter_ms: float = 0.0
    loss: float = 0.0  # the share of outgoing frames to drop, from 0 to 1
    until: float | None = None


class MayLeave(Struct, frozen=True):
    """Ask the leader whether this manager could be removed now. If not, `Done.refused` gives the reason."""

    node_id: str


class ReadRole(Struct, frozen=True):
    """Make the node reload its certificate, role and address, which the host has changed on disk."""


class SetLinkFaults(Struct, frozen=True):
    """Replace all of the node's link faults and its slow-motion setting."""

    faults: tuple[LinkFault, ...]
    stretch: Stretch = Stretch()


class ExpireTimer(Struct, frozen=True):
    """Make this manager's election timer expire now."""


class StopNode(Struct, frozen=True):
    """Shut the node down cleanly: hand over leadership, stop its tasks and exit with status 0."""
