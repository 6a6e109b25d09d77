"""Writes a task's output to a rotated JSON Lines file, which the node reads with `task.output`.

The launcher reads the pipes so that a task that floods its output cannot stall the node's event loop and cause
elections. Each task is throttled to OUTPUT_BYTES_PER_S; beyond that it blocks on its pipe.
"""

import binascii
import codecs
import contextlib
import os
import re
import time
from itertools import islice
from json.encoder import encode_basestring_ascii as quote  # implemented in C where available

from swarmtui.util.screen_text import one_line

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

OUTPUT_NAME = "output.jsonl"  # rotated to output.jsonl.1 and .2
OUTPUT_FILES_MAX = 3
OUTPUT_FILE_BYTES_MAX = 10 * 1024 * 1024
OUTPUT_BYTES_PER_S = 8 * 1024 * 1024  # per task, in bytes of stored JSON (at least about 60 per line)
OUTPUT_BURST_BYTES = 2 * OUTPUT_BYTES_PER_S
LINE_BYTES_MAX = 16 * 1024  # Longer lines are split, as in Docker; all pieces but the last are `partial`.
READ_BYTES = 16 * 1024  # per read; small, so that one task cannot starve the others
FLUSH_AFTER_S = 1.0  # how long an unfinished line, such as a prompt, waits before it is stored as `partial`
UNSTORED_BYTES_MAX = 256 * 1024  # lines that could not be stored, kept in memory for an `output` health check
LAST_LINE_CHARACTERS_MAX = 200
ERROR_LINES_KEPT = 60  # stderr lines kept, enough to find the message above a stack trace
PARTIAL = ',"partial":true'

# Pairs of patterns: the last line of a stack trace or error footer, and the error message that precedes it.
_ENDINGS = (
    # Node.js and Java
    (
        r"Node\.js v\d|\s+at \S.*(:\d+|\))$|\s+\.\.\. \d+ (more|common)",
        r"(Caused by: )?[\w.$]*(Error|Exception)\b|error: ",  # node-postgres names its errors in lower case
    ),
    (r"npm (error|ERR!) A complete log", r"npm (error|ERR!) (Missing script|code )"),
    # PostgreSQL's errors, from psql or a Python driver
    (r"\s+\^$|(DETAIL|HINT|CONTEXT): |\s+Is the server running", r"(?i).*(error|\bfatal): |psycopg2?\.errors\."),
    (r"\(Background on this error at: ", r"sqlalchemy\.[\w.]+: "),
    (r"\s+For further information visit https://errors\.pydantic", r"[\w.]*ValidationError: "),
    (r"\s+\S+\.go:\d+|exit status 2$", r"panic: |fatal error: "),  # Go
    (r"\s+from \S.*:\d+", r"\S.*:\d+:in "),  # Ruby
    (r"note: run with `RUST_BACKTRACE", r""),
)


class OutputRecorder:
    """Copies one task's output from its pipes to a rotated file. If `directory` is "", nothing is stored."""

    def __init__(
        self,
        directory: str,
        streams: dict[int, str],
        file_bytes_max: int = OUTPUT_FILE_BYTES_MAX,
        *,
        is_terminal: bool = False,
    ) -> None:
        self.streams = streams  # the names of the open streams, keyed by descriptor
        self.is_terminal = is_terminal  # A terminal merges both streams and ends lines with CR LF.
        self.on_output: Callable[[bytes], None] | None = None  # called with all data that is read
        self.failure = ""  # why the last write failed, if it did
        self._unstored = b""
        self._path = directory and os.path.join(directory, OUTPUT_NAME)
        self._file_bytes_max = file_bytes_max
        self._unfinished_lines = dict.fromkeys(streams.values(), b"")
        self._flushed_bytes = dict.fromkeys(streams.values(), 0)  # bytes of `_unfinished_lines` that are already stored
        self.flush_at: dict[str, float] = {}  # when `flush` is due, keyed by stream name
        self._error_lines: list[str] = []
        self._is_inside_line = False  # whether the last piece of stderr was partial
        self._read_bytes = 0
        self._file = -1
        self._size = 0
        self._has_torn_line = False  # whether the file ends with an incomplete line because the disk was full
        self._allowance_bytes = float(OUTPUT_BURST_BYTES)  # a token bucket: how much more may be stored now
        self._refilled_at = time.monotonic()

    @property
    def last_error_line(self) -> str:
        return _pick_error_line(self._error_lines)

    @property
    def unfinished_line(self) -> bytes:
        """The output since the last newline."""
        return b"".join(self._unfinished_lines.values())

    def take_unstored(self) -> str:
        """Return the first lines that could not be stored since the last call, as they would be in the file."""
        lines = self._unstored
        self._unstored = b""
        return lines.decode()

    def is_throttled(self, now: float) -> bool:
        """Return whether the task has exceeded its output rate, in which case its pipes must not be read."""
        self._allowance_bytes = min(
            OUTPUT_BURST_BYTES, self._allowance_bytes + (now - self._refilled_at) * OUTPUT_BYTES_PER_S
        )
        self._refilled_at = now
        return self._allowance_bytes <= 0

    def read(self, descriptor: int) -> bool:
        """Read once from a pipe and store the complete lines. At end-of-file, close the pipe and return False."""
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
        self._read_bytes += len(data)
        if self.on_output is not None:
            self.on_output(data)
        *whole_lines, rest = (self._unfinished_lines[name] + data).split(b"\n")
        if self.is_terminal:
            whole_lines = [line.removesuffix(b"\r") for line in whole_lines]
        lines = [*_split_long_line(line) for line in whole_lines]
        rest_pieces = _split_long_line(rest)
        full_pieces = rest_pieces[:-1]
        self._unfinished_lines[name] = rest_pieces[-1][0]
        if lines or full_pieces:
            self._write(name, lines + full_pieces)
        if self._unfinished_lines[name]:
            self.flush_at.setdefault(name, time.monotonic() + FLUSH_AFTER_S)
        return True

    def flush(self, now: float) -> None:
        """Store text that has waited too long for its newline."""
        for name in [name for name, due in self.flush_at.items() if due <= now]:
            del self.flush_at[name]
            if piece := _strip_incomplete_end(self._unfinished_lines[name][self._flushed_bytes[name] :]):
                self._flushed_bytes[name] += len(piece)
                self._store(name, [(piece, True)])

    def finish(self) -> None:
        """Drain the pipes without waiting for processes that still hold them, then close the pipes and the file."""
        for descriptor in list(self.streams):
            for _ in range(1024 * 1024 // READ_BYTES):  # A pipe holds at most 1 MiB.
                bytes_before = self._read_bytes
                if not self.read(descriptor) or bytes_before == self._read_bytes:
                    break
            if descriptor in self.streams:
                self._close(descriptor)
        if self._file >= 0:
            os.close(self._file)
            self._file = -1

    def _close(self, descriptor: int) -> None:
        name = self.streams.pop(descriptor)
        os.close(descriptor)
        if self._unfinished_lines[name]:
            self._write(name, [(self._unfinished_lines[name], False)])
            self._unfinished_lines[name] = b""

    def _write(self, name: str, lines: list[tuple[bytes, bool]]) -> None:
        """Store lines, omitting the part that `flush` already stored, and remember the last lines of stderr."""
        if name == "stderr" or self.is_terminal:
            self._remember_error_lines(lines)
        first, is_partial = lines[0]
        flushed = self._flushed_bytes[name]
        self._flushed_bytes[name] = max(0, flushed - len(first))
        self.flush_at.pop(name, None)
        self._store(name, [(first[flushed:], is_partial), *lines[1:]])

    def _remember_error_lines(self, lines: list[tuple[bytes, bool]]) -> None:
        """Keep the last non-blank lines of stderr, shortened, for `last_error_line`."""
        # Skip the later pieces of a long line. One could start inside a secret, which could then not be masked.
        first_pieces = []
        for piece, is_partial in lines:
            if not self._is_inside_line:
                first_pieces.append(piece)
            self._is_inside_line = is_partial
        texts = (one_line(_decode_line(piece)[0]).rstrip() for piece in reversed(first_pieces))
        newest_first = [text[:LAST_LINE_CHARACTERS_MAX] for text in islice(filter(None, texts), ERROR_LINES_KEPT)]
        self._error_lines += reversed(newest_first)
        del self._error_lines[:-ERROR_LINES_KEPT]

    def _store(self, name: str, lines: list[tuple[bytes, bool]]) -> None:
        """Append (text, is_partial) pairs from the stream `name` to the file, each as a line of JSON."""
        head = f'{{"time":{time.time():.3f},"stream":"{name}","text":'
        fields = [(*_decode_line(line), PARTIAL if is_partial else "") for line, is_partial in lines]
        data = "".join([f"{head}{quote(text)}{raw}{partial}}}\n" for text, raw, partial in fields]).encode()
        self._allowance_bytes -= len(data)
        if not self._path:
            return
        try:
            self._open_or_rotate(len(data))
            self._append(data)
            self.failure = ""
        except OSError as error:  # If the disk is full or gone, the output is lost but the task keeps running.
            self.failure = os.strerror(error.errno or 0)
            if len(self._unstored) < UNSTORED_BYTES_MAX:
                self._unstored += data

    def _append(self, data: bytes) -> None:
        """Append to the file, starting a new line if a full disk cut off the previous write."""
        if self._has_torn_line:
            data = b"\n" + data
        while data:
            written = os.write(self._file, data)
            self._size += written
            self._has_torn_line = data[written - 1 : written] != b"\n"
            data = data[written:]

    def _open_or_rotate(self, new_bytes: int) -> None:
        """Open the file, rotating it first if `new_bytes` bytes would exceed its size limit."""
        if self._file >= 0 and self._size + new_bytes > self._file_bytes_max:
            os.close(self._file)
            self._file = -1
            for number in range(OUTPUT_FILES_MAX - 1, 0, -1):
                older = f"{self._path}.{number - 1}" if number > 1 else self._path
                with contextlib.suppress(FileNotFoundError):
                    os.replace(older, f"{self._path}.{number}")
        if self._file < 0:
            self._file = os.open(self._path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
            self._size = os.fstat(self._file).st_size
            self._has_torn_line = False


def _decode_line(line: bytes) -> tuple[str, str]:
    """Decode a line. Return its text, plus a JSON field with the raw bytes if the text differs from them."""
    stripped = line.rstrip(b"\r")
    try:
        text = stripped.decode()
        if len(stripped) == len(line):
            return text, ""
    except UnicodeDecodeError:
        text = stripped.decode("utf-8", "replace")
    return text, f',"raw":"{binascii.b2a_base64(line, newline=False).decode()}"'


def _strip_incomplete_end(data: bytes) -> bytes:
    """Strip a trailing incomplete UTF-8 character, and carriage returns that may belong to the line ending."""
    _, length = codecs.utf_8_decode(data, "replace", False)
    return data[:length].rstrip(b"\r")


def _split_long_line(line: bytes) -> list[tuple[bytes, bool]]:
    """Split a line at character boundaries into pieces of at most LINE_BYTES_MAX. Return (piece, is_partial) pairs."""
    pieces = []
    while len(line) > LINE_BYTES_MAX:
        end = LINE_BYTES_MAX
        while end > LINE_BYTES_MAX - 4 and line[end] & 0xC0 == 0x80:  # a UTF-8 continuation byte
            end -= 1
        pieces.append((line[:end], True))
        line = line[end:]
    return [*pieces, (line, False)]


def _pick_error_line(lines: list[str]) -> str:
    """Return the last line. If that ends a stack trace or error footer, return the preceding error message."""
    *earlier_lines, last = lines or [""]
    if not earlier_lines:
        return last.strip()
    for ending, message in _ENDINGS:
        if re.match(ending, last):
            return next((line for line in reversed(earlier_lines) if re.match(message, line)), last).strip()
    return last.strip()
