"""Reads and follows a task's stored output, across log rotations.

`launcher.output` writes the files. They are read in a worker thread, one chunk at a time, which bounds memory and keeps
the event loop responsive. Following polls the file ten times a second.
"""

import os
from collections import deque
from collections.abc import AsyncGenerator, Callable
from pathlib import Path
from typing import BinaryIO

import msgspec
import trio

from swarmtui.agent.launcher.output import LINE_BYTES_MAX, OUTPUT_FILES_MAX, OUTPUT_NAME, PARTIAL
from swarmtui.util.screen_text import one_line
from swarmtui.util.threads import run_in_thread
from swarmtui.wire.task_calls import LOST_TO_ROTATION, OutputLine, OutputLines

FOLLOW_PAUSE_S = 0.1
CHUNK_BYTES = 32 * 1024  # per read and per message; about 500 short lines
# The rate for a reader that prefers skipping to falling behind. Lines that were sent can no longer be skipped, so this
# must stay below what the console can take in.
SKIPPING_LINES_PER_S = 20_000
LOOK_BACK_BYTES = 256 * 1024
PARTIAL_ENDING = f"{PARTIAL}}}\n".encode()
"""The suffix that marks a stored line as partial. The line's text cannot contain it, because quotes are escaped."""
_PARTIAL_END = PARTIAL_ENDING.rstrip()  # the same for a line without its newline

_decode = msgspec.json.Decoder(OutputLine).decode


async def read_output(
    task_id: str,
    directory: Path,
    tail: int,
    follow: bool,
    is_running: Callable[[], bool],
    since: float = 0.0,
    failure: Callable[[], str] = lambda: "",
    backlog_max: int = 0,
) -> AsyncGenerator[OutputLines]:
    """Yield the task's last `tail` lines in chunks, omitting those older than `since`.

    With `follow`, continue until the task has exited and everything is read. At least one chunk is always yielded.
    `failure` returns why some output could not be stored, which is reported once. With `backlog_max`, new output
    is sent at a limited rate, and all but that many of the newest lines are skipped whenever more are waiting.
    """
    reader = OutputReader(directory / OUTPUT_NAME)
    try:
        await run_in_thread(reader.seek_tail, tail, since)
        was_running = is_running()
        sent_caught_up = False
        while not reader.caught_up:
            lines, missing = await run_in_thread(reader.read_chunk)
            lines = [line for line in lines if line.time >= since]
            if lines or missing:
                sent_caught_up = reader.caught_up
                yield OutputLines(task_id, tuple(lines), missing, caught_up=sent_caught_up, is_loss=bool(missing))
        if not sent_caught_up:
            missing = "" if was_running or reader.exists else "the task has no output, or its output was deleted"
            yield OutputLines(task_id, (), missing, caught_up=True)
        sent_failure = False
        finished_version = None  # the `_file_version` that was last read to its end
        while True:
            was_running = is_running()  # Check before reading, so that the task's last lines are not missed.
            loss_reason = "" if sent_failure else failure()
            if loss_reason:
                sent_failure = True
                yield OutputLines(task_id, (), f"some output could not be stored: {loss_reason}", is_loss=True)
            if not follow:
                return
            version = _file_version(directory / OUTPUT_NAME)
            if was_running and version == finished_version:  # a thread for each poll would cost more than the rest
                await trio.sleep(FOLLOW_PAUSE_S)
                continue
            skipped = await run_in_thread(reader.skip_backlog, backlog_max) if backlog_max else 0
            lines, missing = await run_in_thread(reader.read_chunk)
            if lines or missing or skipped:
                yield OutputLines(task_id, tuple(lines), missing, is_loss=bool(missing), skipped=skipped)
                if backlog_max:
                    await trio.sleep(len(lines) / SKIPPING_LINES_PER_S)
            elif not was_running:
                return
            else:
                finished_version = version
    finally:
        reader.close()


def _file_version(path: Path) -> tuple[int, ...]:
    """Return a value that changes when the file is written or replaced."""
    try:
        status = path.stat()
    except OSError:
        return ()
    return status.st_ino, status.st_size, status.st_mtime_ns


class OutputReader:
    """A cursor in one task's output files. All methods block."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._file: BinaryIO | None = None
        self._newer_files: deque[BinaryIO] = deque()  # open files to read after `_file`
        self._unfinished_line = b""
        self._backlog_bytes = 0  # bytes that existed at `seek_tail` and are still unread
        self._kept_lines: deque[bytes] = deque()  # those that `skip_backlog` has left for `read_chunk`
        self._kept_loss = ""  # the loss that `skip_backlog` came across

    @property
    def exists(self) -> bool:
        return self._path.exists()

    @property
    def caught_up(self) -> bool:
        """Whether all output that existed at `seek_tail` has been read."""
        return self._backlog_bytes <= 0

    def seek_tail(self, count: int, since: float = 0.0) -> None:
        """Seek to the last `count` lines, skipping ahead to approximately the time `since`."""
        self.close()
        files = self._open_tail_files(max(0, count))
        if since:
            files = _skip_older_output(files, since)
        self._newer_files.extend(files)
        self._backlog_bytes = sum(os.fstat(file.fileno()).st_size - file.tell() for file in files)
        if self._newer_files:
            self._file = self._newer_files.popleft()

    def _open_tail_files(self, count: int) -> list[BinaryIO]:
        """Open the files that hold the last `count` lines, oldest first, each positioned at its first such line."""
        newest_first: list[BinaryIO] = []
        for number in range(OUTPUT_FILES_MAX):
            file = self._open(number)
            if file is None:
                continue
            if newest_first and os.path.sameopenfile(file.fileno(), newest_first[-1].fileno()):
                file.close()  # The files were rotated between two opens, so this one is already open.
                continue
            newest_first.append(file)
            count -= _seek_to_last_lines(file, count)
            if not count:
                break
        return newest_first[::-1]

    def skip_backlog(self, count: int) -> int:
        """Skip all but the newest `count` unread lines, without decoding them. Return how many were skipped.

        Do nothing until the lines that the last call has kept are read, so that those have no gap.
        """
        if self._kept_lines:
            return 0
        skipped = 0
        while True:
            stored_lines, missing = self._read_stored_lines()
            if not stored_lines and not missing:
                return skipped
            self._kept_loss = missing or self._kept_loss
            self._kept_lines += stored_lines
            while len(self._kept_lines) > count:
                skipped += not self._kept_lines.popleft().endswith(_PARTIAL_END)

    def read_chunk(self) -> tuple[list[OutputLine], str]:
        """Return the next chunk of lines, and a message if lines were lost to rotation."""
        while True:
            has_kept = self._kept_lines or self._kept_loss
            stored_lines, missing = self._take_kept_lines() if has_kept else self._read_stored_lines()
            lines = [line for line in map(parse_line, stored_lines) if line is not None]
            if lines or missing or not stored_lines:
                return lines, missing

    def _take_kept_lines(self) -> tuple[list[bytes], str]:
        lines = []
        size = 0
        while self._kept_lines and size < CHUNK_BYTES:
            lines.append(self._kept_lines.popleft())
            size += len(lines[-1])
        missing = self._kept_loss
        self._kept_loss = ""
        return lines, missing

    def _read_stored_lines(self) -> tuple[list[bytes], str]:
        """Like `read_chunk`, but return the lines as they are in the files."""
        while True:
            if self._file is None:
                self._file = self._open(0)
                if self._file is None:
                    self._backlog_bytes = 0
                    return [], ""
            # Check before reading: a file that was already rotated gets no more writes.
            rotation = None if self._newer_files else self._rotation_number()
            lines = self._read()
            if lines or rotation == 0:
                if not lines:  # The end was reached.
                    self._backlog_bytes = 0
                return lines, ""
            self._file.close()
            self._unfinished_line = b""
            if self._newer_files:
                self._file = self._newer_files.popleft()
                continue
            # Go on with the next newer file or, if rotation has deleted ours, with the oldest that is left.
            self._file = self._open(OUTPUT_FILES_MAX - 1 if rotation is None else rotation - 1)
            if rotation is None:
                return [], LOST_TO_ROTATION if self._has_files() else ""

    def _has_files(self) -> bool:
        """Whether any output is left. Rotation always leaves some, but a task that is deleted leaves none."""
        return any(self._rotated_path(number).exists() for number in range(OUTPUT_FILES_MAX))

    def close(self) -> None:
        for file in (self._file, *self._newer_files):
            if file is not None:
                file.close()
        self._file = None
        self._newer_files.clear()
        self._kept_lines.clear()
        self._unfinished_line = b""

    def _open(self, number: int) -> BinaryIO | None:
        try:
            return open(self._rotated_path(number), "rb")
        except OSError:
            return None

    def _rotated_path(self, number: int) -> Path:
        return self._path.with_name(f"{self._path.name}.{number}") if number else self._path

    def _rotation_number(self) -> int | None:
        """Return the rotation number of the open file (0 is the newest), or None if it was deleted."""
        assert self._file is not None
        open_status = os.fstat(self._file.fileno())
        for number in range(OUTPUT_FILES_MAX):
            try:
                path_status = os.stat(self._rotated_path(number))
            except OSError:
                continue
            if (path_status.st_ino, path_status.st_dev) == (open_status.st_ino, open_status.st_dev):
                return number
        return None

    def _read(self) -> list[bytes]:
        """Read the next complete lines, keeping an unfinished one for the next call."""
        assert self._file is not None
        lines: list[bytes] = []
        while not lines:
            data = self._file.read(CHUNK_BYTES)
            if not data:
                return []
            self._backlog_bytes -= len(data)
            *lines, self._unfinished_line = (self._unfinished_line + data).split(b"\n")
        return lines


class TextSearch:
    """Searches for a text in lines that may arrive in pieces, ignoring colors."""

    def __init__(self, text: str) -> None:
        self._text = one_line(text)
        self._tails: dict[str, str] = {}  # the end of each stream's unfinished line

    def feed(self, line: OutputLine) -> bool:
        """Add a piece of output, and return whether its line contains the text so far."""
        joined = self._tails.pop(line.stream, "") + line.text
        if line.partial:
            self._tails[line.stream] = joined[-LINE_BYTES_MAX:]
        return self._text in one_line(joined)


def _seek_to_last_lines(file: BinaryIO, count: int) -> int:
    """Seek to the start of the last `count` lines, and return how many there are. A split line counts once."""
    position = file.seek(0, os.SEEK_END)
    line_count = 0
    while position and count:
        start = max(0, position - LOOK_BACK_BYTES)
        # Overlap the blocks, in case PARTIAL_ENDING straddles their boundary.
        overlap = min(start, len(PARTIAL_ENDING))
        file.seek(start - overlap)
        block = file.read(position - start + overlap)
        # Count the ends of whole lines: all newlines, less those that end a partial piece.
        ends = block.count(b"\n", overlap) - block.count(PARTIAL_ENDING, max(0, overlap - len(PARTIAL_ENDING) + 1))
        if line_count + ends > count:  # The first wanted line starts in this block.
            file.seek(start - overlap + _offset_after_line(block, count - line_count + 1))
            return count
        position = start
        line_count += ends
        file.seek(0)
    return line_count


def _offset_after_line(block: bytes, number: int) -> int:
    """Return the offset just after the `number`th line ending from the end of `block`, skipping partial lines."""
    position = len(block)
    while number:
        end = position
        position = block.rindex(b"\n", 0, end)
        if not block.endswith(PARTIAL_ENDING, 0, position + 1):
            number -= 1
    return position + 1


def _skip_older_output(files: list[BinaryIO], since: float) -> list[BinaryIO]:
    """Skip the files older than `since`, and bisect the first remaining one to within a chunk of that time.

    If the clock was set back, lines that were written later may be skipped too.
    """
    while len(files) > 1 and _read_next_timestamp(files[1], files[1].tell()) < since:
        files.pop(0).close()
    if files:
        file = files[0]
        oldest = file.tell()
        end = os.fstat(file.fileno()).st_size
        while end - oldest > CHUNK_BYTES:
            middle = (oldest + end) // 2
            if _read_next_timestamp(file, middle) < since:
                oldest = middle
            else:
                end = middle
        file.seek(oldest)
    return files


def _read_next_timestamp(file: BinaryIO, offset: int) -> float:
    """Return the timestamp of the first whole line at or after `offset`, without moving the file position."""
    position = file.tell()
    file.seek(offset)
    line = next((line for line in map(parse_line, file) if line is not None), None)
    file.seek(position)
    return float("inf") if line is None else line.time


def parse_line(data: bytes) -> OutputLine | None:
    try:
        return _decode(data)
    except msgspec.MsgspecError:  # The line was cut off by a crash or a full disk.
        return None
