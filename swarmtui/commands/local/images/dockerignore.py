"""Matches `.dockerignore` patterns.

Unlike Git's patterns, they are anchored at the root, and `!` can re-include a file of an ignored directory.
"""

import posixpath
import re
from collections.abc import Iterable

_TOKEN = re.compile(r"\*\*/?|\\.|\[(?:\\.|[^\]\\])+\]|.", re.DOTALL)
_WILD = {"*": "[^/]*", "?": "[^/]", "**": "(.*/)?", "**/": "(.*/)?"}


class DockerIgnore:
    """The patterns of a `.dockerignore`, for paths relative to the context. Raises ValueError for an invalid one."""

    def __init__(self, lines: Iterable[str]) -> None:
        self._patterns: list[tuple[bool, re.Pattern[str]]] = []  # the flag is false for a `!` pattern
        self._exceptions: list[str] = []  # the `!` patterns, as text
        for raw_line in lines:
            line = raw_line.strip()
            if not line or raw_line.startswith("#"):
                continue
            ignores = not line.startswith("!")
            pattern = posixpath.normpath(line.removeprefix("!").strip()).lstrip("/")
            try:
                self._patterns.append((ignores, re.compile(f"{_to_regex(pattern)}(/.*)?", re.DOTALL)))
            except re.error:
                raise ValueError(f"invalid pattern {line!r}") from None
            if not ignores:
                self._exceptions.append(pattern)
        # Most paths match no pattern, and one joined expression tells that far sooner than each in turn.
        self._any_pattern = re.compile("|".join(pattern.pattern for _, pattern in self._patterns), re.DOTALL)

    def ignores(self, path: str) -> bool:
        """Whether the path is ignored. The last pattern that matches it decides."""
        if not self._any_pattern.fullmatch(path):
            return False
        return next((ignores for ignores, pattern in reversed(self._patterns) if pattern.fullmatch(path)), False)

    def should_enter(self, directory: str) -> bool:
        """Whether the classic builder enters the directory: it is not ignored, or a `!` pattern starts with it."""
        if not self.ignores(directory):
            return True
        return any(f"{pattern}/".startswith(f"{directory}/") for pattern in self._exceptions)

    def ignores_all_below(self, directory: str) -> bool:
        """Whether no builder takes anything from the directory. BuildKit also follows `!` patterns with wildcards."""
        return not self.should_enter(directory) and not any(set(pattern) & set("*?[\\") for pattern in self._exceptions)


def _to_regex(pattern: str) -> str:
    tokens = _TOKEN.findall(pattern)
    parts = []
    for token in tokens:
        if token in _WILD:
            parts.append(_WILD[token])
        elif token[0] == "[":
            parts.append(token)
        else:
            parts.append(re.escape(token[-1]))
    if tokens[-1:] == ["**"]:
        parts[-1] = ".*"
    if tokens[:1] == ["**"] and all(len(token) == 1 and token not in _WILD for token in tokens[1:]):
        parts[0] = ".*"  # Docker matches `**.log` as a plain suffix
    return "".join(parts)
