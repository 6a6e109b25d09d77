"""All that you need to write Raft as in Figure 2 of the paper. Subclass `Node`, and call your class `Raft`.

To go on, subclass `ServiceNode`, which answers clients (section 8), and then `SnapshotNode` (section 7).

A node has no network, disk or clock of its own. The lab calls one handler at a time, and sends the node's messages when
the handler returns. Messages may be lost, delayed, reordered or duplicated. A crash loses all that was not persisted.
"""

import enum
from collections.abc import Hashable
from dataclasses import dataclass, field

__all__ = [
    "AppendEntries",
    "AppendEntriesReply",
    "Disk",
    "Entry",
    "InstallSnapshot",
    "Message",
    "Node",
    "Request",
    "RequestVote",
    "RequestVoteReply",
    "Role",
    "ServiceNode",
    "Snapshot",
    "SnapshotNode",
]


class Role(enum.StrEnum):
    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    LEADER = "leader"


@dataclass(frozen=True, slots=True)
class Request:
    """A client asks to append `word` to the text, or to read the text if `word` is None. Its serials count from 1."""

    client: str
    serial: int
    word: str | None


@dataclass(frozen=True, slots=True)
class Snapshot:
    """Stands for the entries up to `index`, the last of which has `term`. `data` is your state machine's state."""

    index: int = 0
    term: int = 0
    data: Hashable = field(default=None, repr=False)


@dataclass(frozen=True, slots=True)
class Entry:
    """An entry of the log. Its index is its position in `Node.log`."""

    term: int
    command: str | Request | None = None  # None is a no-op


@dataclass(frozen=True, slots=True)
class RequestVote:
    term: int
    candidate_id: str
    last_log_index: int
    last_log_term: int


@dataclass(frozen=True, slots=True)
class RequestVoteReply:
    term: int
    vote_granted: bool


@dataclass(frozen=True, slots=True)
class AppendEntries:
    term: int
    leader_id: str
    prev_log_index: int
    prev_log_term: int
    entries: tuple[Entry, ...]
    leader_commit: int


@dataclass(frozen=True, slots=True)
class AppendEntriesReply:
    """In the paper, the caller knows which request a reply answers. Here, the reply says what was accepted."""

    term: int
    success: bool
    match_index: int = 0  # on success: the last index at which the follower's log is known to match the leader's
    conflict_index: int = 0  # on failure, if you like: where the leader should try next (end of section 5.3)


@dataclass(frozen=True, slots=True)
class InstallSnapshot:
    """Figure 13, in one piece. Its reply is an AppendEntriesReply whose `match_index` is the snapshot's index."""

    term: int
    leader_id: str
    snapshot: Snapshot


Message = RequestVote | RequestVoteReply | AppendEntries | AppendEntriesReply | InstallSnapshot


@dataclass(frozen=True, slots=True)
class Disk:
    """What a node last persisted, and starts with after a crash."""

    current_term: int = 0
    voted_for: str | None = None
    log: tuple[Entry, ...] = (Entry(0),)
    snapshot: Snapshot = Snapshot()


class Node:
    """One server. The lab checks and draws the state below, so keep these names. Add your own in `on_start`."""

    def __init__(self, id: str, peers: tuple[str, ...], disk: Disk) -> None:
        self.id = id
        self.peers = peers  # the other servers
        self.role = Role.FOLLOWER

        self.current_term = disk.current_term
        self.voted_for = disk.voted_for
        self.log = list(disk.log)  # log[0] is a placeholder with term 0, so the first entry has index 1

        self.commit_index = 0
        self.last_applied = 0

        self.next_index = dict.fromkeys(peers, 1)
        self.match_index = dict.fromkeys(peers, 0)

        # What the node has asked for. Only the lab uses these.
        self.lab_disk = disk
        self.lab_sent: list[tuple[str, Message]] = []
        self.lab_applied: list[tuple[int, str | Request | Snapshot | None]] = []
        self.lab_timer_was_reset = False

    # ---- write these ----

    def on_start(self) -> None:
        """The server starts, for the first time or after a crash. Its election timer is not running."""
        raise NotImplementedError("write on_start")

    def on_election_timeout(self) -> None:
        """The election timer has expired, in whatever role. It does not run again until you reset it."""
        raise NotImplementedError("write on_election_timeout")

    def on_heartbeat_timeout(self) -> None:
        """Called every 50 ms while the role is LEADER."""
        raise NotImplementedError("write on_heartbeat_timeout")

    def on_message(self, sender: str, message: Message) -> None:
        """A request or a reply has arrived from the peer `sender`."""
        raise NotImplementedError("write on_message")

    def on_client_command(self, command: str) -> None:
        """A client asks for a command. It may ask any server, and tries again elsewhere if nothing happens."""
        raise NotImplementedError("write on_client_command")

    # ---- call these ----

    def send(self, peer: str, message: Message) -> None:
        """Send a request or a reply. It leaves when the handler returns, and may never arrive."""
        if peer not in self.peers:
            raise ValueError(f"cannot send to {peer!r}, which is not one of self.peers")
        self.lab_sent.append((peer, message))

    def reset_election_timer(self) -> None:
        """Make the election timer expire after a random time between 150 and 300 ms from now."""
        self.lab_timer_was_reset = True

    def apply(self, index: int, command: str | Request | None) -> None:
        """Give a committed entry, even a no-op, to the state machine. After a crash, begin again at index 1."""
        self.lab_applied.append((index, command))

    def persist(self) -> None:
        """Write `current_term`, `voted_for` and `log`, as they are now, to the disk."""
        self.lab_disk = Disk(self.current_term, self.voted_for, tuple(self.log))


class ServiceNode(Node):
    """A server that also answers clients. Its state machine is yours to write: a text, which is a tuple of words."""

    def __init__(self, id: str, peers: tuple[str, ...], disk: Disk) -> None:
        super().__init__(id, peers, disk)
        self.lab_answers: list[tuple[Request, tuple[str, ...]]] = []

    def on_request(self, request: Request) -> None:
        """A client asks. It has one request at a time, and repeats it at any server until it hears an answer."""
        raise NotImplementedError("write on_request")

    def answer(self, request: Request, text: tuple[str, ...]) -> None:
        """Tell the client the text as it was right after its request took effect. The answer may be lost."""
        self.lab_answers.append((request, text))


class SnapshotNode(ServiceNode):
    """A server that also compacts its log. `log[0]` is Entry(snapshot.term), and entry i is log[i - snapshot.index]."""

    def __init__(self, id: str, peers: tuple[str, ...], disk: Disk) -> None:
        super().__init__(id, peers, disk)
        self.snapshot = disk.snapshot

    def on_compact(self) -> None:
        """The log is too long: replace all entries up to `last_applied` by a snapshot."""
        raise NotImplementedError("write on_compact")

    def restore(self, index: int) -> None:
        """Say that the state machine now has the state of the snapshot of this index. Apply `index + 1` next."""
        self.lab_applied.append((index, self.snapshot))

    def persist(self) -> None:
        """Write `current_term`, `voted_for`, `log` and `snapshot`, as they are now, to the disk."""
        self.lab_disk = Disk(self.current_term, self.voted_for, tuple(self.log), self.snapshot)
