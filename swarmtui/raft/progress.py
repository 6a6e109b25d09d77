"""The leader's replication state for one peer: nextIndex, matchIndex and flow control.

    probe      find where the logs match: send one AppendEntries, then wait for its reply or the next heartbeat
    replicate  the logs match: pipeline AppendEntries, up to a window of messages and bytes
    snapshot   the peer needs compacted entries: send the latest snapshot in chunks

matchIndex never decreases. Each Progress has its own `session` number, so that replies sent before a peer was removed
and added again are ignored (drmingdrmer/raft-rejoin-bug).
"""

import enum
from collections import deque
from math import inf

import attrs

from swarmtui.raft.messages import SnapshotMark
from swarmtui.raft.options import RaftOptions


class ProgressState(enum.StrEnum):
    PROBE = "probe"
    REPLICATE = "replicate"
    SNAPSHOT = "snapshot"


@attrs.define
class Outgoing:
    """A snapshot being sent. The peer has `offset` bytes; the next chunk was requested from disk at `asked_at`."""

    mark: SnapshotMark
    asked_at: float
    offset: int = 0


@attrs.define
class Progress:
    """One peer's progress.

    `next` and `match` are nextIndex and matchIndex (Figure 2). `heard_at` is the time of its last reply. `connected` is
    False from an Unreachable input until it reconnects or replies.
    """

    session: int
    next: int
    match: int = 0
    state: ProgressState = ProgressState.PROBE
    paused: bool = False
    connected: bool = True
    heard_at: float | None = None
    round: int = 0  # the latest read round it has confirmed
    commit_sent: int = 0
    went_back_at: float = -inf  # when a rejection last interrupted pipelining
    outgoing: Outgoing | None = None
    snapshot_bytes: int = 0  # the size of the last snapshot that it needed
    in_flight: deque[tuple[int, int]] = attrs.field(factory=deque)  # (last index, bytes) per pending message
    in_flight_bytes: int = 0

    @property
    def continues_after(self) -> int:
        """The last index that the peer has, or will have once it receives its snapshot."""
        return self.outgoing.mark.index if self.outgoing else self.match

    @property
    def sends_after(self) -> int:
        """The index after which the leader will send entries next, if nothing in flight is lost or rejected."""
        return self.outgoing.mark.index if self.outgoing else self.next - 1

    def probe(self, next_index: int) -> None:
        """Enter the probe state at `next_index`, treating messages in flight as lost."""
        self.state = ProgressState.PROBE
        self.next = max(next_index, self.match + 1)
        self.paused = False
        self._clear_in_flight()

    def take_probe_restart(self, now: float, interval_s: float) -> bool:
        """A rejection may restart probing once per `interval_s`. Use up that restart, or return False if it is used."""
        if now < self.went_back_at + interval_s:
            return False
        self.went_back_at = now
        return True

    def replicate(self, next_index: int) -> None:
        self.state = ProgressState.REPLICATE
        self.next = max(next_index, self.match + 1)
        self.paused = False
        self._clear_in_flight()

    def begin_snapshot(self, mark: SnapshotMark, now: float) -> None:
        self.state = ProgressState.SNAPSHOT
        self.paused = False
        self._clear_in_flight()
        self.outgoing = Outgoing(mark, now)
        self.snapshot_bytes = mark.size_bytes

    def _clear_in_flight(self) -> None:
        self.outgoing = None
        self.in_flight.clear()
        self.in_flight_bytes = 0

    def may_send(self, options: RaftOptions) -> bool:
        """Return whether flow control allows another AppendEntries with entries."""
        if self.state is ProgressState.REPLICATE:
            return (
                len(self.in_flight) < options.inflight_messages_max
                and self.in_flight_bytes < options.inflight_bytes_max
            )
        return self.state is ProgressState.PROBE and not self.paused

    def record_sent(self, last: int, size_bytes: int) -> None:
        """Record that entries up to `last` were sent."""
        if self.state is ProgressState.REPLICATE:
            self.next = last + 1
            self.in_flight.append((last, size_bytes))
            self.in_flight_bytes += size_bytes
        else:
            self.paused = True

    def acknowledge(self, match: int) -> bool:
        """Record that the peer has persisted entries up to `match`. Return whether matchIndex advanced."""
        while self.in_flight and self.in_flight[0][0] <= match:
            self.in_flight_bytes -= self.in_flight.popleft()[1]
        if match <= self.match:
            return False
        self.match = match
        self.next = max(self.next, match + 1)
        return True
