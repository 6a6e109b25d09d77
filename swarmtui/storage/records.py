"""Encodes and decodes the log changes in a frame's body.

flags u8 | length of entries u32 | the field of each flag that is set, in this order | entries (`raft.entries`)

OPENING     last index u64    starts every segment: the log's last index at that time
RESET       base index u64    a snapshot at this index replaces the whole log
HEAD        index u64         entries up to this index are compacted
TRUNCATE    index u64         entries after this index are dropped
HARD_STATE  term u64 | commit u64 | length of vote u8 | vote
"""

import enum
import struct
from collections.abc import Iterator

import attrs
from msgspec import Struct

from swarmtui.raft.effects import HardState
from swarmtui.raft.entries import ENTRY_FORMAT, Entry, decode_entries, encode_entries


class Flag(enum.IntEnum):  # not IntFlag, which creates an object for every `|` on the write path
    OPENING = 1
    RESET = 2
    HEAD = 4
    TRUNCATE = 8
    HARD_STATE = 16


_START = struct.Struct(">BI")
_INDEX = struct.Struct(">Q")
_HARD_STATE = struct.Struct(">QQB")
_ENTRY_FORMAT_OFFSET = 4  # of the format byte in an encoded entry
_KNOWN_FLAGS = sum(Flag)
_INDEXED = (Flag.OPENING, Flag.RESET, Flag.HEAD, Flag.TRUNCATE)  # in encoding order
_ANY_INDEX = sum(_INDEXED)
_HAS_HARD_STATE = int(Flag.HARD_STATE)


class MalformedRecord(Exception):
    """A frame's checksum is valid, but its records are not."""


class NewerRecord(Exception):
    """A record has entries in the newer format `found`."""

    def __init__(self, found: int) -> None:
        super().__init__(f"entry format {found}, this version reads {ENTRY_FORMAT}")
        self.found = found


class LogRecord(Struct, frozen=True, kw_only=True):
    """One change to the log. The module's docstring explains the fields. One that is None changes nothing."""

    opening: int | None = None
    reset: int | None = None
    head: int | None = None
    truncate: int | None = None
    hard_state: HardState | None = None
    entries: tuple[Entry, ...] = ()


def encode_record(record: LogRecord) -> list[bytes]:
    """Return the record's bytes in parts, so that a frame's records are joined in a single copy."""
    flags = 0
    fields: list[bytes] = []
    for flag, index in (
        (Flag.OPENING, record.opening),
        (Flag.RESET, record.reset),
        (Flag.HEAD, record.head),
        (Flag.TRUNCATE, record.truncate),
    ):
        if index is not None:
            flags |= flag
            fields.append(_INDEX.pack(index))
    hard_state = record.hard_state
    if hard_state is not None:
        flags |= Flag.HARD_STATE
        vote = hard_state.vote.encode()
        fields.append(_HARD_STATE.pack(hard_state.term, hard_state.commit, len(vote)) + vote)
    entries = encode_entries(record.entries)
    return [_START.pack(flags, len(entries)), *fields, entries]


def decode_records(body: bytes) -> Iterator[LogRecord]:
    """Yield the records in a frame's body. Raises MalformedRecord or NewerRecord."""
    position = 0
    while position < len(body):
        try:
            record, position = _decode_record(body, position)
        except (struct.error, ValueError) as error:
            raise MalformedRecord(str(error)) from None
        yield record


def _decode_record(body: bytes, position: int) -> tuple[LogRecord, int]:
    flags, length = _START.unpack_from(body, position)
    position += _START.size
    if flags & ~_KNOWN_FLAGS:
        raise MalformedRecord(f"unknown flags {flags:#x}")
    indexes: dict[Flag, int] = {}
    if flags & _ANY_INDEX:  # most records have no index fields, so they skip the loop
        for flag in _INDEXED:
            if flags & flag:
                indexes[flag] = _INDEX.unpack_from(body, position)[0]
                position += _INDEX.size
    hard_state: HardState | None = None
    if flags & _HAS_HARD_STATE:
        term, commit, vote_length = _HARD_STATE.unpack_from(body, position)
        position += _HARD_STATE.size
        hard_state = HardState(term, body[position : position + vote_length].decode(), commit)
        position += vote_length
    stop = position + length
    if stop > len(body):
        raise MalformedRecord(f"entries of {length} bytes extend past the end of their frame")
    record = LogRecord(
        opening=indexes.get(Flag.OPENING),
        reset=indexes.get(Flag.RESET),
        head=indexes.get(Flag.HEAD),
        truncate=indexes.get(Flag.TRUNCATE),
        hard_state=hard_state,
        entries=_decode_entries(body[position:stop]),
    )
    return record, stop


def _decode_entries(records: bytes) -> tuple[Entry, ...]:
    if len(records) > _ENTRY_FORMAT_OFFSET and records[_ENTRY_FORMAT_OFFSET] > ENTRY_FORMAT:
        raise NewerRecord(records[_ENTRY_FORMAT_OFFSET])
    try:
        return decode_entries(records)
    except Exception as error:
        raise MalformedRecord(str(error)) from None


@attrs.define
class ReplayedLog:
    """The log as rebuilt from its records: the entries after index `base`, and the hard state."""

    base: int = 0
    entries: list[Entry] = attrs.field(factory=list)
    hard_state: HardState = HardState()
    head: int = 0  # the entries up to this index are compacted

    @property
    def last(self) -> int:
        return self.base + len(self.entries)

    def replay(self, record: LogRecord, is_first_record: bool) -> None:
        """Replay a record. `is_first_record` is true at the start of the oldest segment. Raises MalformedRecord."""
        if record.opening is not None:
            if is_first_record:
                self.base = record.opening
            elif record.opening != self.last:
                raise MalformedRecord(f"a segment that was opened at index {record.opening} follows index {self.last}")
        if record.reset is not None:
            self.entries = []
            self.base = record.reset
            self.head = record.reset
        if record.head is not None:
            self.head = max(self.head, record.head)
        if record.truncate is not None:
            self._truncate(record.truncate)
        if record.hard_state is not None:
            if record.hard_state.term < self.hard_state.term:
                raise MalformedRecord(f"term {record.hard_state.term} follows term {self.hard_state.term}")
            self.hard_state = record.hard_state
        if record.entries:
            first = record.entries[0].index
            if first != self.last + 1:
                raise MalformedRecord(f"entry {first} follows entry {self.last}")
            self.entries.extend(record.entries)

    def _truncate(self, after: int) -> None:
        if after >= self.base:
            del self.entries[after - self.base :]
        else:  # the index is in a segment that has since been deleted
            self.entries = []
            self.base = after

    def drop_compacted(self) -> None:
        """Drop the compacted entries. Call this after replaying all records."""
        compacted_count = min(self.head, self.last) - self.base
        if compacted_count > 0:
            del self.entries[:compacted_count]
            self.base += compacted_count
