"""Linearizable reads without a log entry, using ReadIndex (section 8; dissertation 6.4).

A read may be served once:

1. the leader has committed an entry from its own term;
2. a majority has replied to a message sent *after* the read began, which proves there was no newer leader; and
3. the state machine has applied the commitIndex recorded when that message was sent.

Waiting reads share one round of heartbeats. Round numbers are never reused within a term, so a late reply cannot
confirm a later read (etcd#20418).

A follower's ReadRequest is also sent after its read began, so it counts as that follower's reply for that read. With
three voters this is enough: a newer leader would have needed a vote from one of the two, and neither had cast it.

See `attestation` for reads that the client confirms itself.
"""

from collections import deque
from collections.abc import Callable

import attrs

from swarmtui.raft.effects import ReadReady


@attrs.frozen
class Read:
    """A read request. `source` is the follower that issued `ticket`, or "" for this node."""

    ticket: int
    source: str = ""


@attrs.frozen
class Round:
    number: int
    index: int
    reads: tuple[Read, ...]


class ReadRounds:
    """The leader's pending reads. They are in `waiting` until a round starts, then in `asked` until it is confirmed."""

    def __init__(self) -> None:
        self.number = 0
        self.waiting: list[Read] = []
        self.asked: deque[Round] = deque()
        self.size = 0

    def add(self, read: Read) -> None:
        self.waiting.append(read)
        self.size += 1

    @property
    def may_begin(self) -> bool:
        """Whether reads are waiting and no round is in progress."""
        return bool(self.waiting) and not self.asked

    def begin(self, commit: int) -> None:
        """Start a round for all waiting reads. The caller sends its number to every peer."""
        self.number += 1
        self.asked.append(Round(self.number, commit, tuple(self.waiting)))
        self.waiting.clear()

    def confirm(self, number: int) -> list[Round]:
        """Remove and return the rounds up to `number`, which a quorum has confirmed."""
        done = []
        while self.asked and self.asked[0].number <= number:
            done.append(self.asked.popleft())
            self.size -= len(done[-1].reads)
        return done

    def abandon(self) -> list[Read]:
        """Remove and return all unconfirmed reads."""
        reads = [*asked.reads for asked in self.asked] + self.waiting
        self.asked.clear()
        self.waiting = []
        self.size = 0
        return reads


class AwaitingApply:
    """Local reads that are waiting for their read index to be applied.

    Requests to the leader are numbered from a random start, so that a reply from before a restart is not matched to a
    new request.
    """

    def __init__(self, emit: Callable[[ReadReady], None], first_number: int) -> None:
        self._emit = emit
        self._number = first_number
        self._reads: deque[tuple[int, int]] = deque()

    def __len__(self) -> int:
        return len(self._reads)

    def next_number(self) -> int:
        self._number += 1
        return self._number

    def add(self, index: int, ticket: int, applied: int) -> None:
        """Queue a read until `index` is applied, or serve it now if it already is."""
        self._reads.append((index, ticket))
        self.serve(applied)

    def serve(self, applied: int) -> None:
        """Emit ReadReady for the reads whose index has been applied."""
        while self._reads and self._reads[0][0] <= applied:
            index, ticket = self._reads.popleft()
            self._emit(ReadReady(ticket, index))
