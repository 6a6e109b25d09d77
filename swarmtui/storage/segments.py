"""Names and reads the log's segment files.

    header, 32 bytes: magic "swarmlog" | format u16 | zeros u16 | number u64 | previous u32 | zeros u32 | checksum u32
    frames, the first of which holds an OPENING record
    zeros

`previous` is the last header checksum in the previous segment, so a missing or truncated segment is detected.
"""

import re
import struct
from collections.abc import Iterator
from pathlib import Path
from zlib import crc32

import attrs

from swarmtui.raft.entries import ENTRY_FORMAT
from swarmtui.storage.errors import DamagedLog, DirectoryMissing, NewerFormat
from swarmtui.storage.files import FileOps
from swarmtui.storage.frames import FRAME_FORMAT, BadFrame, LogEnd, NewerFrame, intact_frames, read_frame
from swarmtui.storage.records import LogRecord, MalformedRecord, NewerRecord, ReplayedLog, decode_records

SEGMENT_FORMAT = 1
SEGMENT_BYTES = 8 * 1024 * 1024  # the largest size, unless a single frame needs more
SEGMENT_BYTES_MIN = 256 * 1024  # small, because a start reads whole segments
SEGMENT_FRAMES_MAX = 1024  # a start parses every frame of a segment, even if most of them are compacted
FILE_HEAD_BYTES = 32
TEMPORARY = ".tmp"  # the suffix of a file until it is durable

_HEAD = struct.Struct(">8sHHQII")
_MAGIC = b"swarmlog"
_NAME = re.compile(r"(\d{8,})\.log")


def segment_name(number: int) -> str:
    return f"{number:08d}.log"


def segment_number(name: str) -> int | None:
    """Return the number in a segment's file name, or None for any other file."""
    match = _NAME.fullmatch(name)
    return int(match[1]) if match else None


def segment_seed(node_id: str, number: int, previous: int) -> int:
    """Return the seed of a segment's checksums. It ties the frames to this node and this place in its log."""
    return crc32(struct.pack(">QI", number, previous), crc32(node_id.encode()))


def encode_file_head(number: int, previous: int) -> bytes:
    head = _HEAD.pack(_MAGIC, SEGMENT_FORMAT, 0, number, previous, 0)
    return head + crc32(head).to_bytes(4, "big")


@attrs.define
class Segment:
    """One file of the log. `highest` is the highest index that was written to it, even if it was truncated later."""

    number: int
    path: Path
    size: int
    highest: int


@attrs.frozen
class ParsedSegment:
    """A parsed segment. `frames` are (offset, body) pairs; the next frame goes at `end`, using `chain` and `seed`.

    If the last frame was torn, `torn` describes it and its remains extend to `dirty_end`.
    """

    number: int
    previous: int
    seed: int
    frames: tuple[tuple[int, bytes], ...]
    end: int
    chain: int
    torn: str | None = None
    dirty_end: int = 0


def read_segment(path: Path, data: bytes, node_id: str, number: int) -> ParsedSegment:
    """Parse and verify a segment. Raises DamagedLog or NewerFormat."""
    if len(data) < FILE_HEAD_BYTES:
        raise DamagedLog(path, 0, f"it has {len(data)} bytes and no header")
    magic, version, _, header_number, previous, _ = _HEAD.unpack_from(data)
    checksum = int.from_bytes(data[_HEAD.size : FILE_HEAD_BYTES], "big")
    if magic != _MAGIC or checksum != crc32(data[: _HEAD.size]):
        raise DamagedLog(path, 0, "header checksum mismatch")
    if version > SEGMENT_FORMAT:
        raise NewerFormat(path, "segment", version, SEGMENT_FORMAT)
    if header_number != number:
        raise DamagedLog(path, 0, f"it contains segment {header_number} but is named as segment {number}")
    seed = segment_seed(node_id, number, previous)
    frames: list[tuple[int, bytes]] = []
    offset = FILE_HEAD_BYTES
    chain = seed
    while True:
        frame = read_frame(data, offset, len(frames), chain, seed)
        if isinstance(frame, LogEnd):
            break
        if isinstance(frame, BadFrame):
            hint = f" (or it belongs to a node other than {node_id})" if not frames else ""
            raise DamagedLog(path, frame.offset, frame.reason + hint)
        if isinstance(frame, NewerFrame):
            raise NewerFormat(path, "frame", frame.format, FRAME_FORMAT)
        frames.append((frame.offset, frame.body))
        offset = frame.next_offset
        chain = frame.chain
    if not frames:
        raise DamagedLog(path, offset, f"its opening frame is missing, or belongs to a node other than {node_id}")
    dirty_end = len(data.rstrip(b"\0")) if frame.torn is not None else 0
    return ParsedSegment(number, previous, seed, tuple(frames), offset, chain, frame.torn, dirty_end)


def intact_records(path: Path, node_id: str, number: int) -> Iterator[LogRecord]:
    """Yield the records that a damaged segment still has. Raises NewerFormat or OSError."""
    data = path.read_bytes()
    if len(data) < FILE_HEAD_BYTES:
        return
    _, _, _, _, previous, _ = _HEAD.unpack_from(data)  # if this field is damaged, no checksum matches
    for frame in intact_frames(data, segment_seed(node_id, number, previous)):
        if isinstance(frame, NewerFrame):
            raise NewerFormat(path, "frame", frame.format, FRAME_FORMAT)
        try:
            yield from decode_records(frame.body)
        except MalformedRecord:
            continue
        except NewerRecord as error:
            raise NewerFormat(path, "entry", error.found, ENTRY_FORMAT) from None


def read_log(files: FileOps, directory: Path, node_id: str) -> tuple[ReplayedLog, list[Segment], ParsedSegment]:
    """Replay all segments, and return the resulting log, the list of segments and the parsed newest one.

    Leftover temporary files are deleted. Raises DirectoryMissing, DamagedLog or NewerFormat.
    """
    try:
        names = files.names(directory)
    except FileNotFoundError:
        raise DirectoryMissing(directory) from None
    for name in names:
        if name.endswith(TEMPORARY):
            files.unlink(directory / name)
    candidates = map(segment_number, names)
    numbers = sorted(number for number in candidates if number is not None)
    if not numbers:
        raise DirectoryMissing(directory)
    replayed = ReplayedLog()
    segments: list[Segment] = []
    newest: ParsedSegment | None = None
    for position, number in enumerate(numbers):
        path = directory / segment_name(number)
        if number != numbers[0] + position:
            raise DamagedLog(path, 0, f"the previous segment, {segment_name(numbers[0] + position)}, is missing")
        # Only the newest segment can have cached data that never reached the disk.
        data = _read_file(files, path, from_disk=number == numbers[-1])
        following = read_segment(path, data, node_id, number)
        if newest is not None and (newest.torn is not None or newest.chain != following.previous):
            previous_path = directory / segment_name(newest.number)
            raise DamagedLog(previous_path, newest.end, f"frames are missing at its end, but {path.name} follows it")
        newest = following
        highest = _replay_segment(replayed, newest, path, is_oldest=position == 0)
        segments.append(Segment(number, path, files.size(path), highest))
    assert newest is not None
    return replayed, segments, newest


def _read_file(files: FileOps, path: Path, *, from_disk: bool) -> bytes:
    size = files.size(path)
    file = files.open(path)
    try:
        if from_disk:
            file.drop_cache()
        return file.read_at(0, size)
    finally:
        file.close()


def _replay_segment(replayed: ReplayedLog, segment: ParsedSegment, path: Path, is_oldest: bool) -> int:
    """Replay a segment's records into the log, and return the highest index reached."""
    highest = 0
    for offset, body in segment.frames:
        try:
            for record in decode_records(body):
                replayed.replay(record, is_oldest)
                is_oldest = False
                highest = max(highest, replayed.last)
        except MalformedRecord as error:
            raise DamagedLog(path, offset, str(error)) from None
        except NewerRecord as error:
            raise NewerFormat(path, "entry", error.found, ENTRY_FORMAT) from None
    return highest
