"""Reads and writes one marker file."""

import json
import os
from collections.abc import Callable, Collection
from pathlib import Path
from typing import Any

from swarmtui.datadir.files import PRIVATE_DIRECTORY
from swarmtui.objects.encoding.codec import MalformedObject, decode_json, encode_json
from swarmtui.storage.files import replace_file

UNFINISHED = "~"  # ends the name of a file that is being written; no key contains it


class Marker[T]:
    """A small file that holds one value, or None if it is missing or damaged."""

    def __init__(self, path: Path, encode: Callable[[T], bytes], decode: Callable[[bytes], T]) -> None:
        self.path = path
        self._encode = encode
        self._decode = decode

    def read(self) -> T | None:
        try:
            return self._decode(self.path.read_bytes())
        except OSError, ValueError, MalformedObject:
            return None

    def write(self, value: T | None, *, durable: bool = True) -> None:
        """Replace the value atomically, even while another process does the same. Raises OSError.

        None deletes the file. With `durable`, the new value is synced to disk.
        """
        if value is None:
            self.path.unlink(missing_ok=True)
        elif value != self.read():
            replace_file(self.path, self._encode(value), durable=durable, suffix=f".{os.getpid()}{UNFINISHED}")

    def write_with_parent(self, value: T, *, durable: bool = True) -> None:
        """Like `write`, for a marker in a directory that has one for each key."""
        self.path.parent.mkdir(mode=PRIVATE_DIRECTORY, exist_ok=True)
        self.write(value, durable=durable)

    def append(self, value: T) -> None:
        """Add to the file in place, which loses nothing that another process adds. Raises OSError."""
        with self.path.open("ab") as file:
            file.write(self._encode(value))


def list_keys(directory: Path) -> set[str]:
    """Return the keys of a directory that has one marker for each key. Raises OSError."""
    try:
        return {name for name in os.listdir(directory) if not name.endswith(UNFINISHED)}
    except FileNotFoundError:
        return set()


def text_marker(path: Path) -> Marker[str]:
    return Marker(path, str.encode, bytes.decode)


def lines_marker(path: Path) -> Marker[Collection[str]]:
    return Marker(path, lambda lines: "\n".join(lines).encode(), lambda data: data.decode().splitlines())


def record_marker[T](path: Path, kind: type[T]) -> Marker[T]:
    return Marker(path, lambda record: encode_json(record).encode(), lambda data: decode_json(data, kind))


def json_marker(path: Path) -> Marker[Any]:
    """Return a marker of plain JSON, which can also hold paths that are not valid UTF-8."""
    return Marker(path, lambda value: json.dumps(value).encode(), json.loads)
