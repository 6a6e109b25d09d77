"""Writes a task's output to a rotated JSON Lines file. Part of the launcher: standard library only.

The launcher reads the pipes, not the node: a task that prints without end then costs the node's event loop, and with it
the elections, nothing. Such a task is slowed down: each may fill OUTPUT_BYTES_PER_S of files, and what does not fit waits
in its pipe. `output` (the node's side) reads the files back.
"""

from __future__ import annotations

import binascii
import codecs
import contextlib
import os
import time
from itertools import islice
from json.encoder import encode_basestring_ascii as quote  # the C one, where there is one

from swarmtui.agent.launcher.error_line import error_line
from swarmtui.util.screen_text import one_line

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

OUTPUT_NAME = "output.jsonl"  # then output.jsonl.1 and .2, older
OUTPUT_FILES_MAX = 3
OUTPUT_FILE_BYTES_MAX = 10 * 1024 * 1024
OUTPUT_BYTES_PER_S = 8 * 1024 * 1024  # of each task, as written: with its time a line of two bytes takes sixty
OUTPUT_BURST_BYTES = 2 * OUTPUT_BYTES_PER_S
LINE_BYTES_MAX = 16 * 1024  # a longer line is cut into pieces, as Docker does; all but its last are marked `partial`
READ_BYTES = 16 * 1024  # at once from one pipe: small, so that other tasks and requests get their turn
FLUSH_AFTER_S = 1.0  # text that waits this long for its newline, such as a prompt, is stored as a `partial` piece
LAST_LINE_CHARACTERS_MAX = 200
ERROR_LINES_KEPT = 60  # enough to reach the message above a stack trace
PARTIAL = ',"partial":true'


class Recorder:
    """The output of one task: two pipes in, one rotated file out."""

    def __init__(
        self,
        directory: str,
        streams: dict[int, str],
        file_bytes_max: int = OUTPUT_FILE_BYTES_MAX,
        *,
        is_terminal: bool = False,
    ) -> None:
        self.streams = streams  # descriptor to name, of those still open
        self.is_terminal = is_terminal  # which puts a return before each line's end, and both streams into one
        self.show: Callable[[bytes], None] | None = None  # is given all that comes
        self.failure = ""  # why nothing is written any more: the disk
        self._path = os.path.join(directory, OUTPUT_NAME)
        self._file_bytes_max = file_bytes_max
        self._partial = dict.fromkeys(streams.values(), b"")
        self._flushed = dict.fromkeys(streams.values(), 0)  # bytes of `_partial` that are already stored
        self.flush_at: dict[str, float] = {}  # by stream, when `flush` is due
        self._error_lines: list[str] = []
        self._file = -1
        self._size = 0
        self._torn = False  # the file ends within a line: the disk was full
        self._allowance = float(OUTPUT_BURST_BYTES)
        self._refilled_at = time.monotonic()

    @property
    def last_error_line(self) -> str:
        return error_line(self._error_lines)

    @property
    def unfinished(self) -> bytes:
        """What was written since the last line's end."""
        return b"".join(self._partial.values())

    def throttled(self, now: float) -> bool:
        """True while this task has written more than its share; its pipes are then left alone."""
        self._allowance = min(OUTPUT_BURST_BYTES, self._allowance + (now - self._refilled_at) * OUTPUT_BYTES_PER_S)
        self._refilled_at = now
        return self._allowance <= 0

    def read(self, descriptor: int) -> bool:
        """Takes what a pipe holds, at most READ_BYTES. False at its end: it is closed then."""
        try:
            data = os.read(descriptor, READ_BYTES)
        except BlockingIOError:
            return True
        except OSError:
            data = b""
        name = self.streams[descriptor]
        if not data:
            self._close(descriptor)
            return False
        if self.show is not None:
            self.show(data)
        *whole, rest = (self._partial[name] + data).split(b"\n")
        if self.is_terminal:
            whole = [line.removesuffix(b"\r") for line in whole]
        lines = [piece for line in whole for piece in _pieces(line)]
        *begun, (self._partial[name], _) = _pieces(rest)
        if lines or begun:
            self._write(name, lines + begun)
        if self._partial[name]:
            self.flush_at.setdefault(name, time.monotonic() + FLUSH_AFTER_S)
        return True

    def flush(self, now: float) -> None:
        """Stores text that has waited too long for its newline."""
        for name in [name for name, due in self.flush_at.items() if due <= now]:
            del self.flush_at[name]
            if piece := _complete_part(self._partial[name][self._flushed[name] :]):
                self._flushed[name] += len(piece)
                self._store(name, [(piece, True)])

    def finish(self) -> None:
        """Takes what is left in the pipes, without waiting for processes that may still hold them, and closes everything."""
        for descriptor in list(self.streams):
            for _ in range(1024 * 1024 // READ_BYTES):  # a pipe holds at most a megabyte
                before = self._size, self._partial[self.streams[descriptor]]
                if not self.read(descriptor) or before == (self._size, self._partial[self.streams[descriptor]]):
                    break
            if descriptor in self.streams:
                self._close(descriptor)
        if self._file >= 0:
            os.close(self._file)
            self._file = -1

    def _close(self, descriptor: int) -> None:
        name = self.streams.pop(descriptor)
        os.close(descriptor)
        if self._partial[name]:
            self._write(name, [(self._partial[name], False)])
            self._partial[name] = b""

    def _write(self, name: str, lines: list[tuple[bytes, bool]]) -> None:
        if name == "stderr" or self.is_terminal:
            spoken = (words for line, _ in reversed(lines) if (words := one_line(_text_of(line)[0]).rstrip()))
            self._error_lines += reversed(
                [words[:LAST_LINE_CHARACTERS_MAX] for words in islice(spoken, ERROR_LINES_KEPT)]
            )
            del self._error_lines[:-ERROR_LINES_KEPT]
        (first, goes_on), flushed = lines[0], self._flushed[name]
        self._flushed[name] = max(0, flushed - len(first))
        self.flush_at.pop(name, None)
        self._store(name, [(first[flushed:], goes_on), *lines[1:]])

    def _store(self, name: str, lines: list[tuple[bytes, bool]]) -> None:
        head = f'{{"time":{time.time():.3f},"stream":"{name}","text":'
        texts = [(*_text_of(line), partial) for line, partial in lines]
        data = "".join(
            [f"{head}{quote(text)}{raw}{PARTIAL if partial else ''}}}\n" for text, raw, partial in texts]
        ).encode()
        self._allowance -= len(data)
        try:
            self._rotate_for(len(data))
            self._append(data)
            self.failure = ""
        except OSError as error:  # the disk is full or gone: the task goes on, its output is lost
            self.failure = os.strerror(error.errno or 0)

    def _append(self, data: bytes) -> None:
        """A full disk takes the beginning of a line and not its end: what comes next begins on a line of its own."""
        if self._torn:
            data = b"\n" + data
        while data:
            written = os.write(self._file, data)
            self._size += written
            self._torn = data[written - 1 : written] != b"\n"
            data = data[written:]

    def _rotate_for(self, more: int) -> None:
        """Opens the file, moving the older ones on when this one would grow beyond its size."""
        if self._file >= 0 and self._size + more > self._file_bytes_max:
            os.close(self._file)
            self._file = -1
            for number in range(OUTPUT_FILES_MAX - 1, 0, -1):
                older = f"{self._path}.{number - 1}" if number > 1 else self._path
                with contextlib.suppress(FileNotFoundError):
                    os.replace(older, f"{self._path}.{number}")
        if self._file < 0:
            self._file = os.open(self._path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
            self._size = os.fstat(self._file).st_size
            self._torn = False


def _text_of(line: bytes) -> tuple[str, str]:
    """The text of a line, and where that does not say all of it the field with its bytes."""
    kept = line.rstrip(b"\r")
    try:
        text = kept.decode()
        if len(kept) == len(line):
            return text, ""
    except UnicodeDecodeError:
        text = kept.decode("utf-8", "replace")
    return text, f',"raw":"{binascii.b2a_base64(line, newline=False).decode()}"'


def _complete_part(data: bytes) -> bytes:
    """Leaves out an incomplete UTF-8 character at the end, and returns that may belong to the line ending."""
    _, length = codecs.utf_8_decode(data, "replace", False)
    return data[:length].rstrip(b"\r")


def _pieces(line: bytes) -> list[tuple[bytes, bool]]:
    """A line in pieces that are short enough, no letter cut in two: with each whether the line goes on."""
    pieces = []
    while len(line) > LINE_BYTES_MAX:
        end = LINE_BYTES_MAX
        while end > LINE_BYTES_MAX - 4 and line[end] & 0xC0 == 0x80:  # within a letter of UTF-8
            end -= 1
        pieces.append((line[:end], True))
        line = line[end:]
    return [*pieces, (line, False)]
