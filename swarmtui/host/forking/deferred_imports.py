"""Modules that a running cluster may need one day, kept as they are now and imported only then.

They may be replaced or removed meanwhile. So their sources are copied into a file without a name, and extension modules are held
open. The copies of this process reach its descriptors through /proc. Linux only.
"""

from __future__ import annotations

import os
import sys
import tempfile
from collections.abc import Iterable, Iterator
from importlib.machinery import EXTENSION_SUFFIXES, ExtensionFileLoader, ModuleSpec, SourceFileLoader
from importlib.util import find_spec, spec_from_file_location
from types import CodeType
from typing import NamedTuple


class _Kept(NamedTuple):
    """A module's file as it was."""

    path: str
    stamp: tuple[int, ...]
    copy: str  # the path of a descriptor
    offset: int = 0  # of a source in it
    size: int = 0

    @property
    def is_in_place(self) -> bool:
        try:
            return _stamp(self.path) == self.stamp
        except OSError:
            return False


class DeferredImports:
    """A finder for `sys.meta_path`, of these modules and whole packages. Raises OSError."""

    def __init__(self, names: Iterable[str]) -> None:
        self._kept: dict[str, _Kept] = {}
        with tempfile.TemporaryFile() as sources:
            copy = _path_of(os.dup(sources.fileno()))
            for name, path in (found for top in names for found in _modules_of(top) if found[0] not in sys.modules):
                if path.endswith(".py"):
                    with open(path, "rb", buffering=0) as file:
                        self._kept[name] = _Kept(path, _stamp(path), copy, sources.tell(), sources.write(file.read()))
                elif path.endswith(tuple(EXTENSION_SUFFIXES)):
                    self._kept[name] = _Kept(path, _stamp(path), _path_of(os.open(path, os.O_RDONLY)))

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        kept = self._kept.get(name)
        if kept is None:
            return None
        if kept.is_in_place:
            return spec_from_file_location(name, kept.path)
        if kept.path.endswith(".py"):
            return spec_from_file_location(name, kept.path, loader=_KeptSource(name, kept))
        return spec_from_file_location(name, kept.copy, loader=ExtensionFileLoader(name, kept.copy))


class _KeptSource(SourceFileLoader):
    def __init__(self, name: str, kept: _Kept) -> None:
        super().__init__(name, kept.path)
        self.kept = kept

    def get_code(self, fullname: str) -> CodeType:
        with open(self.kept.copy, "rb") as file:
            file.seek(self.kept.offset)
            return compile(file.read(self.kept.size), self.path, "exec", dont_inherit=True)


def _stamp(path: str) -> tuple[int, ...]:
    status = os.stat(path)
    return status.st_ino, status.st_size, status.st_mtime_ns


def _path_of(descriptor: int) -> str:
    return f"{os.path.realpath('/proc/self')}/fd/{descriptor}"


def _modules_of(top: str) -> Iterator[tuple[str, str]]:
    """Name and path of its files; none if it is not installed."""
    spec = find_spec(top)
    if spec is None or spec.origin is None:
        return
    if spec.submodule_search_locations is None:
        yield top, spec.origin
        return
    root = os.path.dirname(spec.origin)
    for directory, below, files in os.walk(root):
        below[:] = [name for name in below if name not in ("__pycache__", "tests")]
        package = top + directory.removeprefix(root).replace(os.sep, ".")
        for file in files:
            yield f"{package}.{file.partition('.')[0]}".removesuffix(".__init__"), f"{directory}/{file}"
