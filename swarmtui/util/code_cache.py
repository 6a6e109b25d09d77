"""Keeps the compiled form of the methods that attrs and cattrs generate, as Python keeps that of modules.

Compiling them anew is a third of every start. The file lies in `__pycache__` and is as trusted as what lies beside it. An entry is
found by a digest of its source, so none is ever out of date; without the file, or with a library that compiles elsewhere, it is only slower.

    checksum u32 | length of the index u32 | index {digest: offset} | marshalled code …
"""

from __future__ import annotations

import contextlib
import linecache
import marshal
import os
import re
from binascii import crc32
from collections.abc import Iterator
from hashlib import blake2b
from importlib import import_module
from importlib.util import MAGIC_NUMBER, cache_from_source
from typing import Any

GENERATORS = ("attr._make", "cattrs.gen")
ENTRIES_MAX = 5_000  # twice what a version needs; beyond it the entries of earlier ones are dropped
_HEAD_BYTES = 8
_HASH_SALT = re.compile(r"hash\(\(\n +-?\d+,")  # attrs's number for a class, which is another in each process


class CodeCache:
    """One file. Its entries stay in one block of memory, which goes back to the machine whole."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._places, self._codes = _read(path)
        self._is_writable = os.access(os.path.dirname(path), os.W_OK)  # not there where Python keeps no bytecode
        self._new: dict[bytes, slice] = {}
        self._new_codes = bytearray()

    def compile(self, source: Any, filename: str, mode: str, *more: Any, **options: Any) -> Any:
        """As the builtin."""
        if more or options or not isinstance(source, str):
            return compile(source, filename, mode, *more, **options)
        linecache.cache.pop(filename, None)  # kept for debuggers, 1.4 MB in all
        source = _HASH_SALT.sub(f"hash((\n{crc32(filename.encode())},", source)
        key = blake2b(f"{filename}\0{mode}\0{source}".encode(), digest_size=16).digest()
        if (place := self._places.get(key)) is not None:
            return marshal.loads(self._codes[place:])
        code = compile(source, filename, mode)
        if self._is_writable:
            begin = len(self._new_codes)
            self._new_codes += marshal.dumps(code)
            self._new[key] = slice(begin, len(self._new_codes))
        return code

    def save(self) -> None:
        """Added to what the file holds by now. Of two that write at once one wins, and the other compiles again next time."""
        if not self._new:
            return
        places, before = _read(self._path)
        codes = bytearray(before)
        if len(places.keys() | self._new.keys()) > ENTRIES_MAX:
            places, codes = {}, bytearray()
        for key in self._new.keys() - places.keys():
            places[key] = len(codes)
            codes += self._new_codes[self._new[key]]
        index = marshal.dumps(places)
        body = len(index).to_bytes(4) + index + codes
        beside = f"{self._path}.{os.getpid()}"
        try:
            with open(os.open(beside, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644), "wb") as file:
                file.write(_checksum(body) + body)
            os.replace(beside, self._path)
        except OSError:  # not ours to write, or a full disk
            with contextlib.suppress(OSError):
                os.unlink(beside)


def _checksum(body: bytes | memoryview) -> bytes:
    """Another interpreter's file counts as damaged."""
    return crc32(body, crc32(MAGIC_NUMBER)).to_bytes(4)


def _read(path: str) -> tuple[dict[bytes, int], memoryview]:
    with contextlib.suppress(OSError), open(path, "rb") as file:
        data = memoryview(file.read())
        if len(data) > _HEAD_BYTES and data[:4] == _checksum(data[4:]):
            return marshal.loads(data[_HEAD_BYTES:]), data[_HEAD_BYTES + int.from_bytes(data[4:_HEAD_BYTES]) :]
    return {}, memoryview(b"")


@contextlib.contextmanager
def cached_code(path: str = "") -> Iterator[None]:
    """For the classes and hooks that are made inside. For swarmtui's own processes, never a program that imports the client."""
    cache = CodeCache(path or cache_from_source(os.path.join(os.path.dirname(__file__), "generated.py")))
    spaces = [vars(import_module(name)) for name in GENERATORS]
    for space in spaces:
        space["compile"] = cache.compile  # found before the builtin
    try:
        yield
    finally:
        for space in spaces:
            space.pop("compile", None)
        cache.save()
