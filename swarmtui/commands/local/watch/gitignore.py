"""Matches gitignore(5) patterns. The tests compare the results with `git check-ignore`.

pathspec does not fit: its patterns also match everything below a directory, so `!build` would bring back the ignored
files in it, and it has no character classes such as `[[:upper:]]`.
"""

import os
import re
import stat
import string
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from pathlib import Path

import attrs

IGNORE_FILE = ".gitignore"
CACHED_FILES_MAX = 256
_CLASSES = {
    "alnum": "a-zA-Z0-9",
    "alpha": "a-zA-Z",
    "blank": r" \t",
    "cntrl": r"\x00-\x1f\x7f",
    "digit": "0-9",
    "graph": "!-~",
    "lower": "a-z",
    "print": " -~",
    "punct": re.escape(string.punctuation),
    "space": r" \t\n\r",
    "upper": "A-Z",
    "xdigit": "0-9a-fA-F",
}
_TOKEN = re.compile(
    r"""(?P<directories> (?<![^/]) (?:\*\*+/)+ )
      | (?P<everything> (?<![^/]) \*\*+$ )
      | (?P<star> \*+ )
      | (?P<any> \? )
      | \[ (?P<not>[!^]?+) (?P<set> \]?+ (?: \[:\w+:\] | \\. | [^\]] )*+ ) \]
      | (?P<invalid> \[ | \\$ )
      | \\? (?P<literal> . )""",
    re.VERBOSE,
)
_WILDCARDS = {"directories": "(?:.+/)?", "everything": ".+", "star": "[^/]*", "any": "[^/]"}
_SET_MEMBER = re.compile(r"\[:(\w+):\]|\\?(.)(?:-\\?(.))?")


@attrs.frozen
class Pattern:
    regex: re.Pattern[str]
    negated: bool
    directories_only: bool

    def matches(self, name: Path, is_directory: bool) -> bool:
        """Whether the pattern matches the relative path itself. Its parents are not considered."""
        return (is_directory or not self.directories_only) and bool(self.regex.fullmatch(name.as_posix()))


@lru_cache(CACHED_FILES_MAX)
def parse_patterns(*lines: str) -> tuple[Pattern, ...]:
    """Parse the lines, skipping comments and invalid patterns as Git does."""
    patterns = []
    for line in lines:
        if line and not line.startswith("#"):
            with suppress(ValueError):
                without_trailing_spaces = re.sub(r"(\\.)| +$", r"\1", line)  # an escaped space stays
                patterns.append(_parse_pattern(without_trailing_spaces))
    return tuple(patterns)


def _parse_pattern(line: str) -> Pattern:
    glob = line.removeprefix("!").removesuffix("/")
    glob = glob.removeprefix("/") if "/" in glob else f"**/{glob}"
    return Pattern(re.compile(_TOKEN.sub(_token_to_regex, glob), re.DOTALL), line.startswith("!"), line.endswith("/"))


def _token_to_regex(token: re.Match[str]) -> str:
    match token.lastgroup:
        case "literal":
            return re.escape(token["literal"])
        case "set":
            negation = "^" if token["not"] else ""
            members = _SET_MEMBER.sub(_class_member_to_regex, token["set"])
            return f"(?!/)[{negation}{members}]"
        case str(wildcard) if wildcard in _WILDCARDS:
            return _WILDCARDS[wildcard]
    raise ValueError(f"unmatched {token[0]}")


def _class_member_to_regex(member: re.Match[str]) -> str:
    name, first, last = member.groups("")
    if not name:
        return re.escape(first) + (f"-{re.escape(last)}" if last > first else "")
    if name not in _CLASSES:
        raise ValueError(f"unknown character class {name}")
    return _CLASSES[name]


def is_directory_values(path: Path) -> tuple[bool, ...]:
    """Return the possible values of `is_directory`: a deleted path may have been a file or a directory."""
    try:
        return (stat.S_ISDIR(os.stat(path).st_mode),)
    except OSError:
        return False, True


class _IgnoreFile:
    """The patterns of one file, joined so that a path takes one match."""

    def __init__(self, patterns: Sequence[Pattern]) -> None:
        last_first = patterns[::-1]
        self._for_directories = _JoinedPatterns(last_first)
        self._for_files = _JoinedPatterns([pattern for pattern in last_first if not pattern.directories_only])

    def last_match(self, name: str, is_directory: bool) -> Pattern | None:
        return (self._for_directories if is_directory else self._for_files).first_match(name)


class _JoinedPatterns:
    def __init__(self, patterns: Sequence[Pattern]) -> None:
        self._patterns = patterns
        # An empty group after each pattern tells which one has matched.
        self._regex = re.compile("|".join(f"{pattern.regex.pattern}()" for pattern in patterns), re.DOTALL)

    def first_match(self, name: str) -> Pattern | None:
        found = self._regex.fullmatch(name)
        return self._patterns[found.lastindex - 1] if found and found.lastindex else None


@attrs.frozen
class _Directory:
    """What all entries of a directory have in common."""

    is_ignored: bool
    ignore_files: Sequence[tuple[str, _IgnoreFile]]  # nearest first, each with the path from it to the directory


class GitIgnore:
    """Matches paths against the `.gitignore` files in `base` and below, reading each file once."""

    def __init__(self, base: Path) -> None:
        self._base = base
        self._files: dict[Path, _IgnoreFile | None] = {}
        self._directories: dict[Path, _Directory] = {}

    def ignores(self, path: Path) -> bool:
        return any(self._ignores(path, is_directory) for is_directory in is_directory_values(path))

    def _ignores(self, path: Path, is_directory: bool) -> bool:
        """Whether the path or a parent is ignored. No pattern can re-include a file in an ignored directory."""
        if path == self._base or path.name in ("", ".."):
            return False
        parent = self._directory_of(path)
        if parent.is_ignored:
            return True
        for prefix, file in parent.ignore_files:  # the last matching pattern of the nearest file decides
            if pattern := file.last_match(prefix + path.name, is_directory):
                return not pattern.negated
        return False

    def _directory_of(self, path: Path) -> _Directory:
        parent = path.parent
        directory = self._directories.get(parent)
        if directory is None:
            files = []
            for place in self.ignore_files(path):
                if file := self._read(place):
                    prefix = "".join(f"{part}/" for part in parent.relative_to(place.parent).parts)
                    files.append((prefix, file))
            directory = _Directory(self._ignores(parent, True), files)
            self._directories[parent] = directory
        return directory

    def ignore_files(self, path: Path) -> Iterator[Path]:
        """Yield the ignore files that could apply to the path, nearest first. They may not exist."""
        while path != self._base and path.is_relative_to(self._base) and path.name != "..":
            path = path.parent
            yield path / IGNORE_FILE

    def _read(self, place: Path) -> _IgnoreFile | None:
        if place not in self._files:
            self._files[place] = None
            with suppress(OSError):
                lines = place.read_text("utf-8-sig", errors="replace").split("\n")
                self._files[place] = _IgnoreFile(parse_patterns(*lines))
        return self._files[place]
