"""Matches files against the rules of `develop.watch`.

Files in a `.gitignore` or the build's `.dockerignore` are skipped, and so are the temporary files and caches of
editors, Python and Node. If an ignore file excludes the rule's own `path`, such as `.env` or `dist`, that ignore file
is not used, because the rule could never match. A rule that copies files into a container uses no `.gitignore`, as in
Compose, because the container needs generated files too.
"""

import os
import re
from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from operator import attrgetter
from pathlib import Path

from watchfiles import Change, DefaultFilter

from swarmtui.commands.local.images.build_context import IGNORE_FILE, BuildContext
from swarmtui.commands.local.images.dockerignore import DockerIgnore
from swarmtui.commands.local.watch.gitignore import GitIgnore, Pattern, is_directory_values, parse_patterns
from swarmtui.datadir.layout import DIRECTORY_NAME
from swarmtui.project.compose.build import Build
from swarmtui.project.compose.watch import WatchRule

# watchfiles takes every `*.sw?` for a swap file of Vim, but only the hidden ones are.
_USUAL_FILTER = DefaultFilter(
    ignore_entity_patterns=[
        r"^\.(.*\.)?sw.$" if pattern == r"\.sw.$" else pattern for pattern in DefaultFilter.ignore_entity_patterns
    ]
)


def sort_paths(paths: Iterable[Path]) -> list[Path]:
    """Like `sorted`, which would compare each pair of paths in Python."""
    return sorted(paths, key=attrgetter("parts"))


class WatchedFiles:
    """The files that one watch rule covers in the project `base`. Create one per batch: ignore files may change."""

    def __init__(self, rule: WatchRule, base: Path, build: Build | None = None) -> None:
        self._root = base / rule.path
        self._ignore = _parse_rule_patterns(rule.ignore)
        self._include = _parse_rule_patterns(rule.include)
        # If the project's `.gitignore` files exclude the rule's own path, only those below that path apply.
        self._git = GitIgnore(self._root if GitIgnore(base).ignores(self._root) else base)
        self._obeys_git = not rule.target
        self.paths = [self._root]  # the paths to watch, which may not exist
        if self._obeys_git:
            self.paths += self._git.ignore_files(self._root)
        self._docker: DockerIgnore | None = None
        self._in_context = Path()  # the rule's path, relative to the build context
        if build is not None:
            with suppress(OSError, ValueError):  # the path is outside the context, or the build reports a bad file
                files = BuildContext.of(build, base)
                in_context = self._root.resolve().relative_to(files.top)
                ignore = DockerIgnore(files.read_ignore_file())
                if not in_context.parts or ignore.should_enter(in_context.as_posix()):
                    self._docker = ignore
                    self._in_context = in_context
                    self.paths.append(files.top / IGNORE_FILE)

    def may_match_below(self, directory: Path) -> bool:
        return self._is_inside(directory) and not self._is_excluded(directory)

    def _is_inside(self, path: Path) -> bool:
        """Like `is_relative_to`, which is too slow for each file of a large tree."""
        return path.parts[: len(self._root.parts)] == self._root.parts

    def matching_files(self, paths: Iterable[Path]) -> Iterator[Path]:
        """Yield the matching files among `paths`, expanding directories: a move reports only the directory."""
        pending = sort_paths(filter(self._is_inside, paths))[::-1]
        seen: set[Path] = set()
        while pending:
            path = pending.pop()
            if path in seen or self._is_excluded(path):
                continue
            seen.add(path)
            if os.path.isdir(path) and (path == self._root or not path.is_symlink()):
                with suppress(OSError):
                    pending += sorted(path.iterdir(), reverse=True)
            elif not self._include or self._matches(self._include, path):
                yield path

    def _is_excluded(self, path: Path) -> bool:
        if path == self._root:
            return False
        parts = path.parts[len(self._root.parts) :]
        relative_path = "/".join(parts)
        return (
            DIRECTORY_NAME in parts
            or ".." in parts
            or not _USUAL_FILTER(Change.modified, relative_path)
            or self._matches(self._ignore, path)
            or self._is_ignored_by_docker(path, relative_path)
            or (self._obeys_git and self._git.ignores(path))
        )

    def _is_ignored_by_docker(self, path: Path, relative_path: str) -> bool:
        if self._docker is None:
            return False
        in_context = (self._in_context / relative_path).as_posix()
        if os.path.isfile(path):
            return self._docker.ignores(in_context)
        return not self._docker.should_enter(in_context)

    def _matches(self, patterns: Sequence[Pattern], path: Path) -> bool:
        """Whether the patterns match the path. The last pattern that matches the path or a parent decides.

        Unlike in Git, `!` can re-include files of an ignored directory, so a directory never matches a pattern that a
        `!` pattern follows.
        """
        if not patterns:
            return False
        name = Path(path.name) if path == self._root else path.relative_to(self._root)
        candidates = [(name, is_directory) for is_directory in is_directory_values(path)]
        candidates += [(parent, True) for parent in name.parents[:-1]]
        for pattern in reversed(patterns):
            if any(pattern.matches(*candidate) for candidate in candidates):
                return not pattern.negated
            if pattern.negated and os.path.isdir(path) and not os.path.islink(path):
                break
        return False


class KnownFiles:
    """The files that a rule has matched. When a directory is moved away or replaced, no event names its files."""

    def __init__(self) -> None:
        self._files: set[str] = set()

    def add(self, files: Iterable[Path]) -> None:
        self._files.update(filter(os.path.lexists, set(map(str, files)) - self._files))

    def take_missing(self, changed: Sequence[Path]) -> set[Path]:
        """Forget and return the files below `changed` that no longer exist, with their missing directories."""
        self._files.difference_update(str(path) for path in changed if not os.path.lexists(path))
        files = sorted(self._files)
        missing = set[Path]()
        for top in changed:
            # "0" is the character after "/", so these are the paths that start with the directory and a slash.
            for path in map(Path, files[bisect_left(files, f"{top}/") : bisect_left(files, f"{top}0")]):
                while path != top and path not in missing and not os.path.lexists(path):
                    missing.add(path)
                    path = path.parent
        self._files.difference_update(map(str, missing))
        return missing


def _parse_rule_patterns(lines: Iterable[str]) -> tuple[Pattern, ...]:
    """Parse a rule's `ignore` or `include` as Git patterns, in which a leading `./` is written as `/`."""
    return parse_patterns(*(re.sub(r"^(!?)\./", r"\1/", line) for line in lines))
