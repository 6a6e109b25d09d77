"""The in-memory Raft log, with its durable, committed and last indexes.

    base | first ... durable ... last
         |           ^ on disk   ^ in memory

`base` is the last compacted entry; only its term is kept. All later entries stay in memory, so the core never waits for
a disk read.

Durability is tracked by Write sequence number, not by index and term. An entry can be overwritten and later appended
again (etcd's ABA problem), and the completion of the old write must not mark the new entry durable. Each pending write
therefore records the last index it covers, and truncation lowers that index.
"""

import bisect
from array import array
from collections import deque
from collections.abc import Iterable, Sequence

import attrs

from swarmtui.raft.configuration import Configuration
from swarmtui.raft.effects import HardState, Write
from swarmtui.raft.entries import Entry
from swarmtui.raft.errors import InvariantViolation, require
from swarmtui.raft.messages import SnapshotMark

ENTRY_OVERHEAD_BYTES = 22  # size of a record's header


@attrs.frozen
class Restored:
    """The state recovered from disk.

    `configuration` comes from the latest snapshot, or is the initial one if there is none. `entries` may overlap
    the snapshot, because some are kept for slow followers.
    """

    hard_state: HardState
    snapshot: SnapshotMark | None
    configuration: Configuration
    entries: tuple[Entry, ...] = ()


@attrs.define
class Outstanding:
    """A pending Write. `covers` is the last index that it makes durable."""

    sequence: int
    covers: int
    issued_at: float


class Log:
    """The entries (base, last]. `commit` is the paper's commitIndex."""

    def __init__(self, base: int, base_term: int, entries: Iterable[Entry] = ()) -> None:
        self.base = base
        self.base_term = base_term
        self.commit = base
        self._entries = list(entries)
        self._dropped_bytes = 0  # total size of compacted entries, so that `_ends` needs no adjustment
        self._ends = array("Q")  # cumulative size up to and including each entry
        self._record_sizes(self._entries)
        self.last = base + len(self._entries)
        self.durable = self.last
        self.written = self.last  # the last index issued in a Write; the input `Written` advances `durable`
        self.sequence = 0  # sequence number of the latest Write
        self.completed = 0  # all Writes up to here are durable
        self._truncate_after: int | None = None
        self._outstanding: deque[Outstanding] = deque()

    @classmethod
    def restore(cls, restored: Restored) -> Log:
        """Rebuild the log from disk. Raises InvariantViolation if committed entries are missing."""
        index, term = (restored.snapshot.index, restored.snapshot.term) if restored.snapshot else (0, 0)
        entries = list(restored.entries)
        if not entries or entries[0].index == index + 1:
            log = cls(index, term, entries)
        else:
            require(entries[0].index <= index, "the log begins at its snapshot", first=entries[0], snapshot=index)
            at = index - entries[0].index
            if at < len(entries) and entries[at].term == term:
                # The term before the first stored entry is unknown, so that entry becomes the base.
                log = cls(entries[0].index, entries[0].term, entries[1:])
            else:
                log = cls(index, term)
        commit = max(index, restored.hard_state.commit)
        require(commit <= log.last, "the disk holds what was committed", commit=commit, last=log.last)
        log.commit = commit
        return log

    # ---- reading ----

    @property
    def first(self) -> int:
        return self.base + 1

    @property
    def last_term(self) -> int:
        return self._entries[-1].term if self._entries else self.base_term

    def term_at(self, index: int) -> int | None:
        """Return the term at `index`, or None if it is before the base or past the end."""
        position = index - self.base - 1
        if position == -1:
            return self.base_term
        return self._entries[position].term if 0 <= position < len(self._entries) else None

    def between(self, first: int, last: int) -> list[Entry]:
        """Return the entries in [first, last] that are in memory."""
        return self._entries[max(0, first - self.base - 1) : max(0, last - self.base)]

    def batch(self, first: int, bytes_max: int) -> tuple[Entry, ...]:
        """Return up to `bytes_max` of entries starting at `first`, but at least one if any exists."""
        start = first - self.base - 1
        if start >= len(self._entries):
            return ()
        limit = (self._ends[start - 1] if start else self._dropped_bytes) + bytes_max
        if self._ends[-1] <= limit:
            return tuple(self._entries[start:])
        return tuple(self._entries[start : max(start + 1, bisect.bisect_right(self._ends, limit, lo=start))])

    def bytes_after(self, index: int) -> int:
        position = index - self.base
        if not self._entries or position >= len(self._entries):
            return 0
        return self._ends[-1] - (self._ends[position - 1] if position > 0 else self._dropped_bytes)

    def bytes_between(self, after: int, upto: int) -> int:
        """Return the total size of the entries in (after, upto]."""
        return self.bytes_after(after) - self.bytes_after(upto) if after < upto else 0

    def oldest_index_within_bytes(self, upto: int, bytes_max: int) -> int:
        """Return the lowest index such that the entries in (index, upto] fit in `bytes_max`."""
        if upto <= self.base:
            return self.base
        target = self._ends[upto - self.base - 1] - bytes_max
        if target <= self._dropped_bytes:
            return self.base
        return self.base + 1 + bisect.bisect_left(self._ends, target)

    def is_up_to_date(self, last_term: int, last_index: int) -> bool:
        """Return whether a candidate's log is at least as up-to-date as this one (section 5.4.1)."""
        # Length alone is not enough. A leader that is cut off goes on appending entries that never commit. With that
        # longer log it would win later, and overwrite what the others have committed in a newer term.
        # Fails without it: tests/raft/scripts/S05_longer_log_of_an_older_term.txt, and the lab's scene longest-log
        return (last_term, last_index) >= (self.last_term, self.last)

    def last_possible_match(self, index: int, term: int) -> int:
        """Return the last index at or before `index` whose term is at most `term`.

        This is the last point at which two logs may match, so one rejection skips a whole term of conflicting entries.
        If the search reaches compacted entries, the result is an index before the base, for which `term_at` returns
        None.
        """
        index = min(index, self.last)
        if index < self.base:
            return index
        position = bisect.bisect_right(self._entries, term, hi=index - self.base, key=_term)
        return self.base + position if position or self.base_term <= term else self.base - 1

    # ---- changing ----

    def append(self, entries: Sequence[Entry]) -> None:
        first = entries[0]
        last_term = self.last_term
        if first.index != self.last + 1 or first.term < last_term:
            raise InvariantViolation("appended entries continue the log", last=f"{self.last}/t{last_term}", entry=first)
        self._entries.extend(entries)
        self._record_sizes(entries)
        self.last += len(entries)

    def truncate(self, after: int) -> None:
        """Delete all entries after index `after`. They must not be committed."""
        require(after >= self.commit, "committed entries are never truncated", after=after, commit=self.commit)
        if after >= self.last:
            return
        del self._entries[after - self.base :]
        del self._ends[after - self.base :]
        self.last = after
        if after < self.written:  # the deleted entries are on disk, or on their way there
            self._truncate_after = after if self._truncate_after is None else min(after, self._truncate_after)
            self.written = after
        self.durable = min(self.durable, after)
        # `covers` is the index that is durable once that write completes. But the write holds the deleted entries, so
        # without this the entries that replace them would count as durable, and we would acknowledge what a crash can
        # lose.
        # Fails without it: test_S26_report_of_an_overwritten_write_makes_nothing_durable
        for write in self._outstanding:
            write.covers = min(write.covers, after)

    def commit_to(self, index: int) -> bool:
        """Advance commitIndex to `index`. Return whether it changed."""
        if index <= self.commit:
            return False
        require(index <= self.last, "commit <= last", commit=index, last=self.last)
        self.commit = index
        return True

    def compact(self, index: int) -> list[Entry]:
        """Drop the entries up to `index`. Return the previous list of entries, or [] if nothing was dropped.

        Freeing a million entries is slow, so the caller does it in a thread.
        """
        if index <= self.base:
            return []
        require(index <= self.durable, "only durable entries are compacted", index=index, durable=self.durable)
        term = self.term_at(index)
        assert term is not None
        dropped = index - self.base
        self._dropped_bytes = self._ends[dropped - 1]
        before = self._entries
        self._entries = self._entries[dropped:]
        del self._ends[:dropped]
        self.base = index
        self.base_term = term
        return before

    def restart_at(self, index: int, term: int, kept: Sequence[Entry]) -> None:
        """Reset the log to a snapshot at (index, term) followed by `kept`. Both are already durable."""
        require(index >= self.commit, "a snapshot never takes back the commit index", index=index, commit=self.commit)
        self.base = index
        self.base_term = term
        self.commit = index
        self._entries = list(kept)
        self._ends = array("Q")
        self._dropped_bytes = 0
        self._record_sizes(self._entries)
        self.last = self.durable = self.written = index + len(self._entries)
        self._truncate_after = None
        for write in self._outstanding:
            write.covers = 0

    def _record_sizes(self, entries: Iterable[Entry]) -> None:
        total = self._ends[-1] if self._ends else self._dropped_bytes
        for entry in entries:
            total += ENTRY_OVERHEAD_BYTES + len(entry.data)
            self._ends.append(total)

    # ---- the disk ----

    @property
    def next_sequence(self) -> int:
        return self.sequence + 1

    @property
    def is_dirty(self) -> bool:
        return self.written < self.last or self._truncate_after is not None

    def take_write(self, hard_state: HardState | None, now: float) -> Write:
        """Return a Write with all changes since the previous one."""
        self.sequence += 1
        entries = tuple(self._entries[self.written - self.base :]) if self.written < self.last else ()
        write = Write(self.sequence, hard_state, self._truncate_after, entries)
        self.written = self.last
        self._truncate_after = None
        self._outstanding.append(Outstanding(self.sequence, self.last, now))
        return write

    def mark_durable(self, sequence: int) -> bool:
        """Mark the Writes up to `sequence` as durable. Return False if they already were."""
        if sequence > self.sequence:
            raise InvariantViolation("only issued writes complete", sequence=sequence, issued=self.sequence)
        if sequence <= self.completed:
            return False
        self.completed = sequence
        while self._outstanding and self._outstanding[0].sequence <= sequence:
            self.durable = max(self.durable, self._outstanding.popleft().covers)
        return True

    @property
    def oldest_write_at(self) -> float | None:
        """When the oldest pending Write was issued."""
        return self._outstanding[0].issued_at if self._outstanding else None

    def reset_write_timers(self, now: float) -> None:
        """Restart the timeouts of pending Writes after the machine slept, so that the disk is not considered stuck."""
        for write in self._outstanding:
            write.issued_at = now


def _term(entry: Entry) -> int:
    return entry.term
