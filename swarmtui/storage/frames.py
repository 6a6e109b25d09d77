"""The frame format within a segment, which distinguishes a torn write from corruption. This module does no I/O.

    header, 32 bytes, aligned to 32 so that it never spans two sectors:
        magic "SWF" u24 | format u8 | length u32 | number u64
        previous u32 | checksum u32 | mask u32 | header checksum u32
    body, `length` bytes | end byte 0xE5 | zeros up to the next multiple of 32

`previous` is the previous frame's header checksum, which chains the frames in order. `checksum` is the CRC-32 of the
body and end byte, seeded with `previous`. The header checksum covers the 28 bytes before it, and is seeded with the
segment's seed (node ID, segment number and the previous segment's last checksum).

A disk writes 512-byte sectors atomically but in any order, and unwritten parts of a segment read as zeros. A torn frame
therefore has a sector of zeros, or a zero end byte. A complete frame never does: its header and end byte are nonzero,
and a body with 512 consecutive zeros is XORed with pseudo-random bytes generated from `mask`.
"""

import hashlib
import struct
from collections.abc import Iterator, Sequence
from zlib import crc32

from msgspec import Struct

FRAME_FORMAT = 1
ALIGNMENT = 32
SECTOR = 512

_HEAD = struct.Struct(">3sBIQIII")
_CHECKED_HEAD = struct.Struct(">3sBIQIIII")
HEAD_BYTES = _CHECKED_HEAD.size
_MAGIC = b"SWF"
_END = b"\xe5"
_ZEROS = bytes(SECTOR)


class LogFrame(Struct, frozen=True):
    """A valid frame. `chain` is its header checksum, which is the next frame's `previous`."""

    offset: int
    body: bytes
    next_offset: int
    chain: int


class LogEnd(Struct, frozen=True):
    """The end of the log: only zeros or a partly written (torn) frame follow. `torn` describes such a frame."""

    offset: int
    torn: str | None = None


class BadFrame(Struct, frozen=True):
    """A corrupt or missing frame."""

    offset: int
    reason: str


class NewerFrame(Struct, frozen=True):
    """A frame of a format that this version does not know."""

    offset: int
    format: int


def frame_size(body_length: int) -> int:
    """Return the bytes that a frame with this body occupies, including padding."""
    unpadded = HEAD_BYTES + body_length + 1  # with the end byte
    return (unpadded + ALIGNMENT - 1) // ALIGNMENT * ALIGNMENT


def encode_frame(parts: Sequence[bytes], number: int, previous: int, seed: int) -> tuple[bytes, int]:
    """Return the frame's bytes without padding, and its header checksum.

    `parts` make up the body, and `number` is the frame's position in its segment, from 0.
    """
    body = b"".join(parts)
    mask = 0
    while _ZEROS in body:
        mask += 1
        body = _apply_mask(b"".join(parts), mask)
    checksum = crc32(_END, crc32(body, previous))
    head = _HEAD.pack(_MAGIC, FRAME_FORMAT, len(body), number, previous, checksum, mask)
    chain = crc32(head, seed)
    return b"".join((head, chain.to_bytes(4, "big"), body, _END)), chain


def _apply_mask(body: bytes, mask: int) -> bytes:
    """XOR the body with pseudo-random bytes generated from `mask`. Doing so again restores it."""
    noise = hashlib.shake_128(mask.to_bytes(4, "big")).digest(len(body))
    mixed = int.from_bytes(body, "big") ^ int.from_bytes(noise, "big")
    return mixed.to_bytes(len(body), "big")


def read_frame(
    data: bytes, offset: int, number: int, previous: int, seed: int
) -> LogFrame | LogEnd | BadFrame | NewerFrame:
    """Read and verify the frame at `offset` of a segment, which must be frame `number`."""
    if len(data) - offset < HEAD_BYTES:
        return LogEnd(offset)
    magic, version, length, frame_number, frame_previous, checksum, mask, chain = _CHECKED_HEAD.unpack_from(
        data, offset
    )
    if magic != _MAGIC and not any(data[offset : offset + HEAD_BYTES]):
        return _classify_missing_header(data, offset, number, seed)
    if magic != _MAGIC or chain != crc32(data[offset : offset + HEAD_BYTES - 4], seed):
        if _is_zero_to_end(data, offset + HEAD_BYTES):
            return LogEnd(offset, "a frame with an incomplete header")
        return BadFrame(offset, "frame header checksum mismatch")
    if version > FRAME_FORMAT:
        return NewerFrame(offset, version)
    if (frame_number, frame_previous) != (number, previous):
        return BadFrame(
            offset, f"frame {frame_number} is out of sequence or from another log (expected frame {number})"
        )
    start = offset + HEAD_BYTES
    stop = start + length + 1
    if stop > len(data):
        return BadFrame(offset, f"a frame of {length} bytes extends past the end of its segment")
    if crc32(data[start:stop], frame_previous) != checksum:
        return _classify_bad_checksum(data, offset, stop, number, seed)
    body = data[start : stop - 1]
    return LogFrame(offset, _apply_mask(body, mask) if mask else body, offset + frame_size(length), chain)


def intact_frames(data: bytes, seed: int) -> Iterator[LogFrame | NewerFrame]:
    """Yield each frame of a damaged segment whose checksums are right, also those behind the damage."""
    offset = _find_later_header(data, 0, -1, seed)
    while offset is not None:
        _, _, _, number, previous, _, _ = _HEAD.unpack_from(data, offset)
        frame = read_frame(data, offset, number, previous, seed)
        if isinstance(frame, LogFrame | NewerFrame):
            yield frame
        offset = _find_later_header(data, offset + HEAD_BYTES, number, seed)


def _classify_missing_header(data: bytes, offset: int, number: int, seed: int) -> LogEnd | BadFrame:
    """Classify an all-zero header as the end of the log, unless its sector has data or a later frame exists."""
    if _is_zero_to_end(data, offset):
        return LogEnd(offset)
    if any(data[offset : _next_sector(offset)]):
        return BadFrame(offset, "missing frame header")
    later = _find_later_header(data, offset + HEAD_BYTES, number, seed)
    if later is not None:
        return BadFrame(offset, f"a frame is missing, but another follows at {later}")
    return LogEnd(offset, "a frame whose first sector was never written")


def _classify_bad_checksum(data: bytes, offset: int, stop: int, number: int, seed: int) -> LogEnd | BadFrame:
    """Classify a checksum mismatch. The frame is torn only if it is the last one and part of it is still zero."""
    later = _find_later_header(data, stop, number, seed)
    if later is not None:
        return BadFrame(offset, f"frame checksum mismatch, and another frame follows at {later}")
    if not data[stop - 1]:
        return LogEnd(offset, "a frame whose end was never written")
    start = offset
    while start < stop:
        end = min(_next_sector(start), stop)
        if not any(data[start:end]):
            return LogEnd(offset, f"a frame whose sector at {start} was never written")
        start = end
    return BadFrame(offset, "checksum mismatch in a fully written frame")


def _is_zero_to_end(data: bytes, start: int) -> bool:
    # Faster than comparing a memoryview, which goes byte by byte.
    return data.endswith(bytes(max(0, len(data) - start)))


def _next_sector(offset: int) -> int:
    return (offset // SECTOR + 1) * SECTOR


def _find_later_header(data: bytes, start: int, number: int, seed: int) -> int | None:
    """Return the offset of a valid header with a higher frame number, or None.

    Data within a frame's body is not mistaken for a header, because a header's checksum depends on the segment's seed.
    """
    position = data.find(_MAGIC, start)
    while position >= 0:
        if position % ALIGNMENT == 0 and len(data) - position >= HEAD_BYTES:
            _, _, _, frame_number, _, _, _, chain = _CHECKED_HEAD.unpack_from(data, position)
            if frame_number > number and chain == crc32(data[position : position + HEAD_BYTES - 4], seed):
                return position
        position = data.find(_MAGIC, position + 1)
    return None
