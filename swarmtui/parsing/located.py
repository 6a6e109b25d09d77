"""Pairs each parsed value with its file and line.

Every format is parsed into a tree of `Located`, so that an error still names the right file and line after files have
been merged, extended and included.
"""

import enum
import posixpath
import re
from collections.abc import Mapping
from typing import Any

from msgspec import Struct

_END_OF_NAME = re.compile(r"[.[]|\Z")
_INDEX = re.compile(r"\[(\d+)\]")


class SourceFile(Struct, frozen=True, eq=False):
    """A source file: its name in errors, and the variables available in it.

    Relative paths in the file start from `directory`, which is itself relative to the project's directory.
    """

    name: str
    directory: str = ""
    environment: Mapping[str, str] = {}
    is_procfile: bool = False

    def path(self, text: str) -> str:
        """Convert a path in this file to one relative to the project's directory."""
        if not self.directory or not text or text.startswith(("/", "~")):
            return text
        return posixpath.normpath(posixpath.join(self.directory, text))


class Merge(enum.Enum):
    """How a value combines with the one at the same key in an earlier file."""

    JOIN = "join"
    REPLACE = "replace"  # `!override`
    REMOVE = "remove"  # `!reset`


class Located(Struct, frozen=True, eq=False):
    """A value with its location. The items of a dict or list are `Located` too."""

    value: Any
    source: SourceFile
    line: int = 0
    merge: Merge = Merge.JOIN

    def table(self) -> dict[str, Located]:
        """Return the value if it is a dict, and an empty dict otherwise."""
        return self.value if isinstance(self.value, dict) else {}

    def get(self, key: str) -> Located | None:
        return self.table().get(key)

    def with_value(self, value: Any) -> Located:
        return Located(value, self.source, self.line, self.merge)

    def with_entries(self, **entries: Any) -> Located:
        """Return the table with these entries set, skipping None. Plain values get the table's own location."""
        added = {key: self._wrap_with_own_location(value) for key, value in entries.items() if value is not None}
        return self.with_value({**self.table(), **added})

    def without(self, *keys: str) -> Located:
        return self.with_value({key: value for key, value in self.table().items() if key not in keys})

    def _wrap_with_own_location(self, value: Any) -> Located:
        return value if isinstance(value, Located) else locate(value, self.source, self.line)

    def plain(self) -> Any:
        """Return the value without locations, dropping keys whose value is null."""
        if isinstance(self.value, dict):
            return {key: item.plain() for key, item in self.value.items() if item.value is not None}
        if isinstance(self.value, list):
            return [item.plain() for item in self.value]
        return self.value

    def lookup(self, key: str) -> Located:
        """Return the value at a case-insensitive path like `services.web.ports[1]`, or its nearest existing parent."""
        if isinstance(self.value, list):
            index = _INDEX.match(key)
            if index is not None and int(index[1]) < len(self.value):
                element: Located = self.value[int(index[1])]
                return element.lookup(key[index.end() :].removeprefix("."))
            return self
        table = self.table()
        ends = [end.start() for end in _END_OF_NAME.finditer(key)][::-1]  # try the key `a.b` before `a`
        for end in ends:
            if key[:end] in table:
                return table[key[:end]]._lookup_rest(key[end:])
        by_lowercase = {name.lower(): item for name, item in reversed(table.items())}
        for end in ends:
            if item := by_lowercase.get(key[:end].lower()):
                return item._lookup_rest(key[end:])
        return self

    def _lookup_rest(self, rest: str) -> Located:
        return self.lookup(rest.removeprefix(".")) if rest else self


def locate(value: Any, source: SourceFile, line: int = 0) -> Located:
    """Wrap a plain value and all its items with the same location."""
    if isinstance(value, dict):
        value = {key: locate(item, source, line) for key, item in value.items()}
    elif isinstance(value, list):
        value = [locate(item, source, line) for item in value]
    return Located(value, source, line)
