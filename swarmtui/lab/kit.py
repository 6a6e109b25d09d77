"""All that you need to write Raft as in Figure 2 of the paper. Subclass `Node`, and call your class `Raft`.

A node has no network, disk or clock of its own. The lab calls one handler at a time, and sends the node's messages when
the handler returns. Messages may be lost, delayed, reordered or duplicated. A crash loses all that was not persisted.
"""

import enum
from dataclasses import dataclass

__all__ = [
    "AppendEntries",
    "AppendEntriesReply",
    "Disk",
    "Entry",
    "Message",
    "Node",
    "RequestVote",
    "RequestVoteReply",
    "Role",
]


class Role(enum.StrEnum):
    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    LEADER = "leader"


@dataclass(frozen=True, slots=True)
class Entry:
    """An entry of the log. Its index is its position in `Node.log`."""

    term: int
    command: str | None = None  # None is a no-op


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


Message = RequestVote | RequestVoteReply | AppendEntries | AppendEntriesReply


@dataclass(frozen=True, slots=True)
class Disk:
    """What a node last persisted, and starts with after a crash."""

    current_term: int = 0
    voted_for: str | None = None
    log: tuple[Entry, ...] = (Entry(0),)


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
        self.lab_applied: list[tuple[int, str | None]] = []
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
        """One of the four messages has arrived from the peer `sender`."""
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

    def apply(self, index: int, command: str | None) -> None:
        """Give a committed entry, even a no-op, to the state machine. After a crash, begin again at index 1."""
        self.lab_applied.append((index, command))

    def persist(self) -> None:
        """Write `current_term`, `voted_for` and `log`, as they are now, to the disk."""
        self.lab_disk = Disk(self.current_term, self.voted_for, tuple(self.log))
