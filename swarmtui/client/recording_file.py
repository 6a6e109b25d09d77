"""Reads and writes recordings: gzipped JSON lines (`objects.events.timed_lines`), starting with a `Header`.

A recording is flushed often and never rewritten, so a crash or a full disk loses only its end.
"""

import contextlib
import os
import zlib
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import attrs

from swarmtui.objects.encoding.codec import MalformedObject
from swarmtui.objects.events.timed_lines import decode_line, encode_line
from swarmtui.objects.manifest import Manifest
from swarmtui.util.errors import ExpectedError
from swarmtui.version import __version__

RECORDING_FORMAT = 1  # increase only if older readers would misread a file; they skip unknown lines and fields
GZIP = 16 + zlib.MAX_WBITS  # the `wbits` with which zlib uses the gzip format
READ_BYTES = 4096  # per read; this much decompresses to at most 4 MB
LINE_BYTES_MAX = 32 * 1024 * 1024


class RecordingError(ExpectedError):
    """A recording cannot be written or read."""


@attrs.frozen
class Header:
    """The first line of a recording; the second is the cluster's manifest. `version` is the writer's version."""

    format: int
    version: str


class RecordingWriter:
    """Writes a new recording that only its owner can read. A failed write closes the file and raises RecordingError."""

    def __init__(self, path: Path, manifest: Manifest, now: float) -> None:
        self.path = path
        try:
            self._file = os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb")
        except FileExistsError:
            raise RecordingError(f"{path} already exists; choose another name or delete it") from None
        except OSError as error:
            raise RecordingError(f"cannot write {path}: {error.strerror}") from None
        self._compressor = zlib.compressobj(wbits=GZIP)
        self._lines: list[bytes] = []
        self.add(now, Header(RECORDING_FORMAT, __version__))
        # Clear the manifest's paths, which only make sense on this machine.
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
        """Compress and write the buffered lines. `mode` is the flush mode of zlib."""
        lines, self._lines = self._lines, []
        try:
            self._file.write(self._compressor.compress(b"".join(lines)) + self._compressor.flush(mode))
            self._file.flush()
        except OSError as error:
            with contextlib.suppress(OSError):
                self._file.close()
            raise RecordingError(
                f"cannot write {self.path}: {error.strerror}; the part already recorded can be replayed"
            ) from None


class RecordingReader:
    """Reads a recording. Raises RecordingError if the file is not one. `damage` explains why `items` ended early."""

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

    def note_damage(self, damage: str) -> None:
        """Record what is wrong with an item that was read whole, but could not be used."""
        self.damage = damage

    def take_damage(self) -> str:
        """Return `damage` and clear it, so that it is reported only once."""
        damage = self.damage
        self.damage = ""
        return damage

    def items(self, classes: Mapping[str, type]) -> Iterator[tuple[float, Any]]:
        """Yield the time and object of each complete line of these classes."""
        try:
            for line in self._lines():
                if (timed_object := decode_line(line, classes)) is not None:
                    yield timed_object
        except EOFError:
            self.damage = f"{self.path.name} is truncated; showing it up to the last complete event"
        except MalformedObject, zlib.error:  # gzip's only checksum is at the end, so the damage may be anywhere
            self.damage = (
                f"{self.path.name} is damaged; showing it up to the last complete event, and parts may be wrong"
            )
        except OSError as error:
            raise RecordingError(f"cannot read {self.path}: {error.strerror}") from None

    def _lines(self) -> Iterator[bytes]:
        rest = b""
        for piece in self._decompress():
            *lines, rest = (rest + piece).split(b"\n")
            yield from lines
            if len(rest) > LINE_BYTES_MAX:
                raise MalformedObject("unterminated line")

    def _decompress(self) -> Iterator[bytes]:
        """Yield every byte that can be decompressed, then raise EOFError or zlib.error if the file is damaged.

        The `gzip` module would lose up to a buffer of data before the damage.
        """
        decompressor = zlib.decompressobj(GZIP)
        with open(self.path, "rb") as file:
            while not decompressor.eof:
                data = file.read(READ_BYTES)
                before = decompressor.copy()  # to repeat a failed read byte by byte
                if not data:
                    raise EOFError
                try:
                    yield decompressor.decompress(data)
                except zlib.error:
                    with contextlib.suppress(zlib.error):
                        for byte in data:
                            yield before.decompress(bytes([byte]))
                    raise
