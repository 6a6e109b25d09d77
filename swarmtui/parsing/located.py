"""Pairs each parsed value with its file and line.

A file is read into a tree of `Written`, whatever its format is. So files can be merged, extended and included, and an error
still names the file and the line that the user has to change.
"""

from __future__ import annotations

import enum
import posixpath
import re
from collections.abc import Mapping
from typing import Any

import attrs

_INDEX = re.compile(r"\[(\d+)\]")


@attrs.frozen(eq=False)
class Source:
    """A file: how errors name it, the directory that its relative paths begin from (as the project's directory sees it; "" is
    that one), and the variables that stand in it."""

    name: str
    directory: str = ""
    environment: Mapping[str, str] = {}

    def path(self, text: str) -> str:
        """Returns a path that is written in this file as the project's directory sees it."""
        if not self.directory or not text or text.startswith(("/", "~")):
            return text
        return posixpath.normpath(posixpath.join(self.directory, text))


class Merge(enum.Enum):
    """What a value does to the one that an earlier file has in its place."""

    JOIN = "join"
    REPLACE = "replace"  # `!override`
    REMOVE = "remove"  # `!reset`


@attrs.frozen(eq=False)
class Written:
    """A table or a list of `Written`, or a plain value."""

    value: Any
    source: Source
    line: int = 0
    merge: Merge = Merge.JOIN

    def table(self) -> dict[str, Written]:
        """Its keys; none where it is no table."""
        return self.value if isinstance(self.value, dict) else {}

    def get(self, key: str) -> Written | None:
        return self.table().get(key)

    def with_value(self, value: Any) -> Written:
        return Written(value, self.source, self.line, self.merge)

    def with_keys(self, **keys: Any) -> Written:
        """The table with these keys in it, written where the table is unless they say otherwise."""
        added = {key: self._here(value) for key, value in keys.items() if value is not None}
        return self.with_value({**self.table(), **added})

    def without(self, *keys: str) -> Written:
        return self.with_value({key: value for key, value in self.table().items() if key not in keys})

    def _here(self, value: Any) -> Written:
        return value if isinstance(value, Written) else written(value, self.source, self.line)

    def plain(self) -> Any:
        """The values alone. A key without a value, which only YAML has, is as good as not there."""
        if isinstance(self.value, dict):
            return {key: item.plain() for key, item in self.value.items() if item.value is not None}
        if isinstance(self.value, list):
            return [item.plain() for item in self.value]
        return self.value

    def place_of(self, key: str) -> Written:
        """What is written at `key` (`services.web.ports[1]`, in any case), or else the nearest table around it."""
        if isinstance(self.value, list):
            index = _INDEX.match(key)
            if index is not None and int(index[1]) < len(self.value):
                found: Written = self.value[int(index[1])]
                return found.place_of(key[index.end() :].removeprefix("."))
            return self
        for name, item in sorted(self.table().items(), key=lambda one: -len(one[0])):  # `a.b` before `a`
            rest = key[len(name) :]
            if key.lower().startswith(name.lower()) and (not rest or rest[0] in ".["):
                return item.place_of(rest.removeprefix(".")) if rest else item
        return self


def written(value: Any, source: Source, line: int = 0) -> Written:
    """Plain values as if all of them stood in this line."""
    if isinstance(value, dict):
        value = {key: written(item, source, line) for key, item in value.items()}
    elif isinstance(value, list):
        value = [written(item, source, line) for item in value]
    return Written(value, source, line)
