"""Log entries and their binary encoding, used both on the wire and on disk.

Record format 1, big endian:

    length u32 | format u8 | kind u8 | index u64 | term u64 | data

`length` counts the bytes that follow it. Transaction data is not parsed until it is applied.
"""

import enum
import struct
from collections.abc import Iterable

import attrs

ENTRY_FORMAT = 1
ENTRY_BYTES_MAX = 4 * 1024 * 1024  # data of one entry
_HEAD = struct.Struct(">IBBQQ")
_HEAD_REST = _HEAD.size - 4


class EntryKind(enum.IntEnum):
    NOOP = 0  # a leader's first entry in its term (section 8)
    TRANSACTIONS = 1  # one or more store transactions, opaque to Raft
    CONFIGURATION = 2  # a new configuration; takes effect when appended
    FEATURE = 3  # raises the state machine's feature level


_KINDS = {kind.value: kind for kind in EntryKind}  # calling the enum would double the time to decode an entry


class MalformedEntry(Exception):
    """The bytes from a peer or the disk are not an entry in a supported format."""


@attrs.define
class Entry:
    index: int
    term: int
    kind: EntryKind
    data: bytes = b""

    def __str__(self) -> str:
        return f"{self.index}/t{self.term} {self.kind.name.lower()} {len(self.data)}B"


def encode_entries(entries: Iterable[Entry]) -> bytes:
    parts: list[bytes] = []
    for entry in entries:
        parts.append(_HEAD.pack(_HEAD_REST + len(entry.data), ENTRY_FORMAT, entry.kind, entry.index, entry.term))
        parts.append(entry.data)
    return b"".join(parts)


def decode_entries(records: bytes) -> tuple[Entry, ...]:
    """Decode concatenated records. Raises MalformedEntry."""
    entries: list[Entry] = []
    position = 0
    end = len(records)
    while position < end:
        if end - position < _HEAD.size:
            raise MalformedEntry(f"{end - position} bytes left over at {position}, an entry header needs {_HEAD.size}")
        length, version, kind, index, term = _HEAD.unpack_from(records, position)
        if version != ENTRY_FORMAT:
            raise MalformedEntry(f"entry format {version} at byte {position}, this version reads {ENTRY_FORMAT}")
        stop = position + 4 + length
        if length < _HEAD_REST or length > _HEAD_REST + ENTRY_BYTES_MAX or stop > end:
            raise MalformedEntry(f"entry length {length} at byte {position} of {end}")
        known = _KINDS.get(kind)
        if known is None:
            raise MalformedEntry(f"entry kind {kind} at byte {position} is unknown")
        entries.append(Entry(index, term, known, records[position + _HEAD.size : stop]))
        position = stop
    return tuple(entries)
