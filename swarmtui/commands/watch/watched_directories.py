"""Finds the directories that must be watched to see changes to some paths, without entering ignored or unreadable ones.

The system watches real paths, and rules name paths that may go through symbolic links; this module maps between the two. A single
file is watched through its directory, because editors and Git replace it and Linux would keep watching the old one.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path

import attrs

Enters = Callable[[Path], bool]
"""Whether changes below a directory can matter."""


@attrs.frozen
class Root:
    """Where a watched path leads. `directory` is the one that reports its changes, None while that is missing."""

    real: Path
    directory: Path | None


def resolve_roots(paths: Iterable[Path]) -> dict[Path, Root]:
    roots = {}
    for path in paths:
        real = _real(path)
        roots[path] = Root(real, next(filter(_is_readable_directory, (real, real.parent)), None))
    return roots


@attrs.frozen
class WatchedDirectories:
    roots: Mapping[Path, Root]
    names: Mapping[Path, set[Path]]  # for each real directory of the watched trees, the paths that lead to it

    @classmethod
    def scan(cls, paths: Sequence[Path], enters: Enters) -> WatchedDirectories:
        roots = resolve_roots(paths)
        names: dict[Path, set[Path]] = {}
        for path, root in roots.items():
            for name, real in _walk(path, root.real, enters):
                names.setdefault(real, set()).add(name)
        return cls(roots, names)

    @property
    def directories(self) -> set[Path]:
        return {*self.names, *(root.directory for root in self.roots.values() if root.directory)}

    def names_of(self, real: Path) -> set[Path]:
        """The watched paths that changed if this real one did."""
        inside = {directory / real.name for directory in self.names.get(real.parent, ())}
        return inside | {path for path, root in self.roots.items() if root.real == real}

    def changed_since(self, before: WatchedDirectories) -> set[Path]:
        """New directories, which may have been filled before they were watched, and roots that lead elsewhere."""
        new = {name for real, names in self.names.items() for name in names - before.names.get(real, set())}
        return new | {path for path, root in self.roots.items() if root != before.roots[path]}


def _walk(top: Path, real_top: Path, enters: Enters) -> Iterator[tuple[Path, Path]]:
    """Yields each directory with its real path. Follows each link once, and none that points to a parent of its own."""
    pending = [(top, real_top)]
    followed: set[str] = set()
    while pending:
        name, real = pending.pop()
        try:
            with os.scandir(real) as entries:
                children = sorted(filter(_is_directory, entries), key=lambda entry: entry.name)
        except OSError:  # a file, unreadable, or just deleted
            continue
        yield name, real
        for child in (child for child in children if enters(name / child.name)):
            target = Path(child)
            if child.is_symlink():
                target = _real(target)
                if child.path in followed or real.is_relative_to(target):
                    continue
                followed.add(child.path)
            pending.append((name / child.name, target))


def _is_directory(entry: os.DirEntry[str]) -> bool:
    return os.path.isdir(entry) if entry.is_symlink() else entry.is_dir()  # is_dir raises for a link to itself


def _is_readable_directory(path: Path) -> bool:
    return os.path.isdir(path) and os.access(path, os.R_OK)


def _real(path: Path) -> Path:
    return Path(os.path.realpath(path))  # Path.resolve raises for a link to itself
