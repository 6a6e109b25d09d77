"""Finds the directories to watch for a set of paths, without entering ignored or unreadable ones.

The operating system watches real paths, but rules may name paths through symbolic links; this module maps between the
two. A single file is watched through its directory, because editors and Git replace files and Linux would keep watching
the old inode.
"""

import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path

import attrs

DirectoryFilter = Callable[[Path], bool]
"""Returns whether changes below a directory can matter."""


@attrs.frozen
class WatchRoot:
    """A watched path, resolved, and the directory that reports its changes (None if that is missing)."""

    real: Path
    directory: Path | None


def resolve_roots(paths: Iterable[Path]) -> dict[Path, WatchRoot]:
    roots = {}
    for path in paths:
        real = _real_path(path)
        roots[path] = WatchRoot(real, next(filter(_is_readable_directory, (real, real.parent)), None))
    return roots


@attrs.frozen
class WatchedDirectories:
    roots: Mapping[Path, WatchRoot]
    names: Mapping[Path, set[Path]]  # real directory -> the watched paths that lead to it

    @classmethod
    def scan(cls, paths: Sequence[Path], should_enter: DirectoryFilter) -> WatchedDirectories:
        roots = resolve_roots(paths)
        names: dict[Path, set[Path]] = {}
        for path, root in roots.items():
            for name, real in _walk_directories(path, root.real, should_enter):
                names.setdefault(real, set()).add(name)
        return cls(roots, names)

    @property
    def directories(self) -> set[Path]:
        return {*self.names, *(root.directory for root in self.roots.values() if root.directory)}

    def watched_paths(self, real_path: Path) -> set[Path]:
        """Return the paths, as the rules name them, that lead to this real path."""
        parent = real_path.parent
        # Most paths have no link, and a new Path would have to compute its text and hash again.
        inside = {real_path if name == parent else name / real_path.name for name in self.names.get(parent, ())}
        return inside | {path for path, root in self.roots.items() if root.real == real_path}

    def changed_since(self, earlier: WatchedDirectories) -> set[Path]:
        """Return the new directories, whose files may have been missed, and the roots whose link target changed."""
        new_directories = {
            name for real, names in self.names.items() for name in names - earlier.names.get(real, set())
        }
        return new_directories | {path for path, root in self.roots.items() if root != earlier.roots[path]}


def _walk_directories(top: Path, real_top: Path, should_enter: DirectoryFilter) -> Iterator[tuple[Path, Path]]:
    """Yield each directory with its real path. Each link is followed once, and cycles are skipped."""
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
        for child in children:
            if not should_enter(name / child.name):
                continue
            target = Path(child)
            if child.is_symlink():
                target = _real_path(target)
                if child.path in followed or real.is_relative_to(target):
                    continue
                followed.add(child.path)
            pending.append((name / child.name, target))


def _is_directory(entry: os.DirEntry[str]) -> bool:
    return os.path.isdir(entry) if entry.is_symlink() else entry.is_dir()  # is_dir raises for a link to itself


def _is_readable_directory(path: Path) -> bool:
    return os.path.isdir(path) and os.access(path, os.R_OK)


def _real_path(path: Path) -> Path:
    return Path(os.path.realpath(path))  # Path.resolve raises for a link to itself
