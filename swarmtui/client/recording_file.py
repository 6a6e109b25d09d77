"""Reads and writes recordings: gzipped JSON lines (`objects.timed_lines`), starting with a `Header`.

It is flushed often and never rewritten, so that wherever a crash or a full disk cuts it off, all before the cut can be read.
"""

from __future__ import annotations

import contextlib
import os
import zlib
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import attrs

from swarmtui.objects.codec import MalformedObject
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.timed_lines import decode_line, encode_line
from swarmtui.version import __version__

RECORDING_FORMAT = 1  # rises only if an older reader would go wrong: it skips lines and fields that it does not know
GZIP = 16 + zlib.MAX_WBITS
READ_BYTES = 4096  # at a time; unpacked they are 4 MB at most
LINE_BYTES_MAX = 32 * 1024 * 1024


class RecordingError(Exception):
    """The file cannot be written or read; one sentence says why."""

    exit_code = 1


@attrs.frozen
class Header:
    """`version`: of the program that wrote it. The manifest of the cluster follows in the second line."""

    format: int
    version: str


class RecordingWriter:
    """Makes a new file that its owner alone can read. All but `add` raise RecordingError, and the file is closed then."""

    def __init__(self, path: Path, manifest: Manifest, now: float) -> None:
        self.path = path
        try:
            self._file = os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb")
        except FileExistsError:
            raise RecordingError(f"{path} already exists; choose another name or delete it") from None
        except OSError as error:
            raise RecordingError(f"cannot write {path}: {error.strerror}") from None
        self._packer = zlib.compressobj(wbits=GZIP)
        self._lines: list[bytes] = []
        self.add(now, Header(RECORDING_FORMAT, __version__))
        self.add(
            now, attrs.evolve(manifest, home="", former_homes=(), cluster_file="", later_files=(), base_directory="..")
        )
        self.flush()

    def add(self, now: float, item: object) -> None:
        self._lines.append(encode_line(now, item))

    def flush(self) -> None:
        if self._lines:
            self._write(zlib.Z_SYNC_FLUSH)

    def close(self) -> None:
        if not self._file.closed:
            self._write(zlib.Z_FINISH)
            self._file.close()

    def _write(self, mode: int) -> None:
        lines, self._lines = self._lines, []
        try:
            self._file.write(self._packer.compress(b"".join(lines)) + self._packer.flush(mode))
            self._file.flush()
        except OSError as error:
            with contextlib.suppress(OSError):
                self._file.close()
            raise RecordingError(
                f"cannot write {self.path}: {error.strerror}; the part already recorded can be replayed"
            ) from None


class RecordingReader:
    """Raises RecordingError if this is no recording that can be opened. `damage` is a sentence once `items` ended early."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.damage = ""
        if not os.path.isfile(path):
            raise RecordingError(f"no such file: {path}")
        items = self.items({"Header": Header, "Manifest": Manifest})
        self.began, header = next(items, (0.0, None))
        if isinstance(header, Header) and header.format > RECORDING_FORMAT:
            raise RecordingError(
                f"{path} has format {header.format}, this version reads up to {RECORDING_FORMAT}; upgrade swarmtui"
            )
        _, manifest = next(items, (0.0, None))
        if not isinstance(header, Header) or not isinstance(manifest, Manifest):
            raise RecordingError(f"{path} is not a recording; create one with: swarmtui record FILE")
        self.manifest: Manifest = manifest

    def items(self, classes: Mapping[str, type]) -> Iterator[tuple[float, Any]]:
        """The objects of these classes with their times, up to the last whole one."""
        try:
            for line in self._lines():
                if (found := decode_line(line, classes)) is not None:
                    yield found
        except EOFError:
            self.damage = f"{self.path.name} is truncated; showing it up to the last complete event"
        except (MalformedObject, zlib.error):  # gzip has one checksum, at its end: the damage may lie anywhere before
            self.damage = (
                f"{self.path.name} is damaged; showing it up to the last complete event, and parts may be wrong"
            )
        except OSError as error:
            raise RecordingError(f"cannot read {self.path}: {error.strerror}") from None

    def _lines(self) -> Iterator[bytes]:
        rest = b""
        for piece in self._unpacked():
            *lines, rest = (rest + piece).split(b"\n")
            yield from lines
            if len(rest) > LINE_BYTES_MAX:
                raise MalformedObject("unterminated line")

    def _unpacked(self) -> Iterator[bytes]:
        """Raises EOFError or zlib.error behind the last byte that can be had. `gzip` would lose a buffer's worth before a damaged place."""
        unpacker = zlib.decompressobj(GZIP)
        with open(self.path, "rb") as file:
            while not unpacker.eof:
                data, before = file.read(READ_BYTES), unpacker.copy()
                if not data:
                    raise EOFError
                try:
                    yield unpacker.decompress(data)
                except zlib.error:
                    with contextlib.suppress(zlib.error):
                        for byte in data:
                            yield before.decompress(bytes([byte]))
                    raise
