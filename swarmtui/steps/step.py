"""Defines a step. Recordings store these classes, so a field may be added with a default, but never changed.

Nodes are given by name. No class has an entry's bytes, so a step never holds a secret.
"""

import enum
from bisect import bisect_right
from operator import itemgetter

from msgspec import Struct

STAMPS_PER_S = 1_000_000


class MessageKind(enum.StrEnum):
    REQUEST_VOTE = "RequestVote"
    VOTE_REPLY = "RequestVote reply"
    PRE_VOTE = "PreVote"
    PRE_VOTE_REPLY = "PreVote reply"
    APPEND = "AppendEntries"
    APPEND_REPLY = "AppendEntries reply"
    SNAPSHOT = "InstallSnapshot"
    SNAPSHOT_REPLY = "InstallSnapshot reply"
    TIMEOUT_NOW = "TimeoutNow"
    READ = "ReadIndex"
    READ_REPLY = "ReadIndex reply"
    REMOVED = "Removed"


PRE_VOTE_KINDS = (MessageKind.PRE_VOTE, MessageKind.PRE_VOTE_REPLY)
VOTE_KINDS = (*PRE_VOTE_KINDS, MessageKind.REQUEST_VOTE, MessageKind.VOTE_REPLY)


class Cause(enum.StrEnum):
    """What made a node take a step."""

    START = "start"
    MESSAGE = "message"
    TIMEOUT = "timeout"  # of the election timer or, on a leader, of its wait for a majority
    HEARTBEAT = "heartbeat"  # a leader's timer
    LEADER_LOST = "leader lost"  # the leader's port has refused a connection
    CONNECTED = "connected"
    WRITE = "write"
    READ = "read"
    DISK = "disk"  # a write has reached it
    APPLY = "apply"
    MEMBERS = "members"  # a request to change them
    TRANSFER = "transfer"  # a request to hand over the leadership
    SNAPSHOT_TAKEN = "snapshot taken"
    SNAPSHOT_INSTALLED = "snapshot installed"
    GAP = "gap"  # the state after steps that were too many to report
    OTHER = "other"
    # These happen to the nodes. They have a `text`, and need no state.
    FAULT = "fault"
    HEAL = "heal"
    NOTE = "note"


class Role(enum.StrEnum):
    FOLLOWER = "follower"
    PRE_CANDIDATE = "pre-candidate"
    CANDIDATE = "candidate"
    LEADER = "leader"
    LEARNER = "learner"


class Power(enum.StrEnum):
    RUNNING = "running"
    PAUSED = "paused"
    KILLED = "killed"
    STOPPED = "stopped"


class Message(Struct, omit_defaults=True, gc=False):
    """A Raft message. Its sender and its receiver report the same `serial`, which is 0 if the sender does not.

    `index` and `log_term` depend on the kind:
        RequestVote, PreVote   lastLogIndex and lastLogTerm
        AppendEntries          prevLogIndex and prevLogTerm
        its reply              matchIndex or, if rejected, the follower's last entry that may match
        InstallSnapshot        lastIncludedIndex and lastIncludedTerm
        ReadIndex reply        the index to wait for
    """

    kind: str  # a MessageKind, or one that a newer version has added
    source: str
    target: str
    term: int
    serial: int = 0
    index: int = 0
    log_term: int = 0
    commit: int = 0
    entry_count: int = 0
    entry_terms: tuple[int, ...] = ()  # of its first few entries
    is_accepted: bool = False  # in a reply: voteGranted or success
    why: str = ""  # the reason that comes with a refusal
    is_lost: bool = False  # its sender's network dropped it
    delay_s: float = 0.0  # for how long slow motion or a fault holds it back

    @property
    def key(self) -> tuple[str, int]:
        return self.source, self.serial

    @property
    def indexes(self) -> range:
        """The indexes of the entries that it carries."""
        return range(self.index + 1, self.index + 1 + self.entry_count)


class Members(Struct, frozen=True, omit_defaults=True, gc=False):
    voters: tuple[str, ...]
    outgoing: tuple[str, ...] = ()  # the old voters, during a joint configuration
    learners: tuple[str, ...] = ()

    @property
    def names(self) -> set[str]:
        return {*self.voters, *self.outgoing, *self.learners}

    @property
    def majority(self) -> int:
        return len(self.voters) // 2 + 1


class NodeState(Struct, omit_defaults=True, gc=False):
    """A node's variables (Figure 2). Its log has the entries from `first` to `last`, and those to `durable` on disk."""

    role: str  # a Role
    term: int
    vote: str
    leader: str
    first: int
    last: int
    durable: int
    commit: int
    applied: int
    terms: tuple[tuple[int, int], ...]  # the first index and the term of the log's last few terms, oldest first
    members: Members
    votes: tuple[str, ...] = ()  # those that a candidate has counted, or with which a leader won
    progress: tuple[tuple[str, int, int], ...] = ()  # a leader's name, nextIndex and matchIndex for each peer
    snapshot: int = 0  # the last index in its snapshot

    def term_at(self, index: int) -> int:
        """Return the term of the entry at `index`, or 0 if there is none or it is not known."""
        position = bisect_right(self.terms, index, key=itemgetter(0))
        return self.terms[position - 1][1] if position and index <= self.last else 0

    def progress_of(self, peer: str) -> tuple[int, int] | None:
        """Return a leader's nextIndex and matchIndex for a peer."""
        return next(((following, match) for name, following, match in self.progress if name == peer), None)

    def copies_of(self, index: int, own_name: str) -> list[str]:
        """Return the voters that a leader knows to have this entry on disk."""
        holders = {name for name, _, match in self.progress if match >= index}
        if self.durable >= index:
            holders.add(own_name)
        return [name for name in self.members.voters if name in holders]

    def entries_missing_from(self, later: NodeState) -> range:
        """Return the indexes of the entries that a later state of the same node has discarded."""
        starts = {self.first, later.first, later.last + 1, *(index for index, _ in (*self.terms, *later.terms))}
        for index in sorted(starts):  # the term changes only at these
            is_comparable = index > later.last or bool(later.term_at(index))
            if is_comparable and self.term_at(index) not in (0, later.term_at(index)):
                return range(index, self.last + 1)
        return range(0)


class Step(Struct, omit_defaults=True, gc=False):
    """One input of one node, or something that happened to the nodes.

    `stamp` is the time in microseconds, raised where needed so that every message arrives after it was sent. `number`
    counts a node's steps since it started, so a jump shows that some were not reported. `rule` and `why` name and word
    the reason for a refusal or a change of role.
    """

    node: str  # "" for a fault of the network
    stamp: int
    cause: str  # a Cause
    number: int = 0
    state: NodeState | None = None
    received: Message | None = None
    sent: tuple[Message, ...] = ()
    rule: str = ""
    why: str = ""
    text: str = ""
    power: str = ""  # the node's Power from now on, if that changes
    sides: tuple[tuple[str, ...], ...] | None = None  # of the partition from now on, if that changes; () for none

    @property
    def key(self) -> StepKey:
        return self.stamp, self.node, self.text

    @property
    def time(self) -> float:
        return self.stamp / STAMPS_PER_S


StepKey = tuple[int, str, str]
"""Identifies a step, and sorts it among those of all nodes."""


class StepEntry(Struct, omit_defaults=True, gc=False):
    """What `raft log` shows of an entry. `key` and `value` are set if all that it does is to put one key."""

    index: int
    term: int
    text: str
    key: str = ""
    value: str = ""
    is_raft: bool = False  # whether it is a no-op or a configuration
    keeps_keys: bool = False  # whether it is certain that it changes no key, other than `key`
    no_change: str = ""  # why applying it changed nothing

    @property
    def brief(self) -> str:
        return self.value or self.text


class StepBatch(Struct, omit_defaults=True):
    """A manager's latest steps, with the entries that are new in them.

    Repeated heartbeats are no steps. Slow motion makes them visible, so then they are in `heartbeats`, each with the
    time at which it was sent.
    """

    steps: tuple[Step, ...] = ()
    entries: tuple[StepEntry, ...] = ()
    heartbeats: tuple[tuple[float, Message], ...] = ()
