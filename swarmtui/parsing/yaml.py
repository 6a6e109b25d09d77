"""Parses YAML, keeping `no`, `22:22` and `3.10` as written and recording the line of each value.

ruamel.yaml only builds the node tree. This module converts the scalars, because Compose expects strings where YAML sees
numbers and dates. The library is imported on first use, to keep startup fast.
"""

import re
from collections.abc import Callable
from functools import lru_cache
from typing import Any

lazy from ruamel.yaml import YAML
lazy from ruamel.yaml.error import MarkedYAMLError, YAMLError
lazy from ruamel.yaml.tokens import ScalarToken

from swarmtui.parsing.located import Located, Merge, SourceFile
from swarmtui.parsing.tables import DIGITS_MAX, NESTING_MAX, InvalidClusterFile, WrittenFloat
from swarmtui.parsing.text_files import invalid_utf8_message

YAML_BYTES_MAX = 256 * 1024  # enough for a few thousand services; parsing runs at about 100 KiB per second
VALUES_MAX = 100_000  # after expanding aliases, which can grow exponentially
CHARACTERS_MAX = 10_000_000  # in all keys and values, also after expanding aliases
CACHED_FILES_MAX = 4

_TAG = "tag:yaml.org,2002:"
_AFTER_INDENTATION = re.compile(r"\S.*")
_NUMBER_LIKE = re.compile(r"[-+.\d][-+.\w]*", re.ASCII)  # YAML parsers disagree on some of these, such as 0X1F
_MERGES = {"!reset": Merge.REMOVE, "!override": Merge.REPLACE}


def read_yaml(text: str, source: SourceFile, unquoted: Callable[[str], str] | None = None) -> list[Located]:
    """Return a file's non-empty documents, or else one empty table. Raises InvalidClusterFile.

    `unquoted`, if given, converts the text of each date and of each number-like scalar that is not a plain integer.
    """
    if len(text.encode(errors="surrogateescape")) > YAML_BYTES_MAX:
        raise InvalidClusterFile("", f"the file is larger than {YAML_BYTES_MAX} bytes", file=source.name)
    if message := invalid_utf8_message(text):
        raise InvalidClusterFile("", message, file=source.name)
    try:
        roots = _parse_nodes(text)
    except MarkedYAMLError as error:
        line = error.problem_mark.line + 1 if error.problem_mark is not None else 0
        why = _describe_syntax_error(error, text.split("\n")[max(0, line - 2) : line])
        raise InvalidClusterFile("", f"invalid YAML: {why}", line=line, file=source.name) from None
    except YAMLError:
        raise InvalidClusterFile("", "invalid YAML: found unprintable characters", file=source.name) from None
    except ValueError, OverflowError, AssertionError:  # ruamel.yaml raises these for some invalid input
        why = "invalid YAML: bad %YAML version or \\U escape"
        raise InvalidClusterFile("", why, file=source.name) from None
    except RecursionError:
        raise InvalidClusterFile("", "is nested too deeply", file=source.name) from None
    reader = _Reader(source, unquoted)
    documents = (reader.read(root, 1, 0) for root in roots)
    return [document for document in documents if document.value is not None] or [Located({}, source, 1)]


@lru_cache(CACHED_FILES_MAX)
def _parse_nodes(text: str) -> tuple[Any, ...]:
    """Return the root node of each document. Do not change the nodes.

    They are cached, because parsing is slow, and a command reads its files for their name before it reads the rest.
    """
    yaml = YAML(typ="safe", pure=True)
    yaml.composer.warn_double_anchors = False  # an anchor may be redefined, and the last one wins
    return tuple(yaml.compose_all(_without_separating_tabs(text)))


def _without_separating_tabs(text: str) -> str:
    """Replace tabs between tokens with spaces: YAML allows them, but the library does not. Tabs in values are kept."""
    spaced = _AFTER_INDENTATION.sub(lambda match: match[0].replace("\t", " "), text)
    if spaced == text:
        return text
    characters = list(spaced)
    for token in YAML(typ="safe", pure=True).scan(spaced):
        if isinstance(token, ScalarToken):
            start, end = token.start_mark.index, token.end_mark.index
            if token.style in ("|", ">"):  # the value begins on the next line
                start += len(text[start:end].partition("\n")[0])
            characters[start:end] = text[start:end]
    return "".join(characters)


def _describe_syntax_error(error: Any, lines: list[str]) -> str:
    """Return the likely cause of a syntax error, since the library only names the unexpected character.

    `lines` are the line of the error and the one before it.
    """
    problem = str(error.problem or error.context or "syntax error")
    if "\N{NO-BREAK SPACE}" in "".join(lines):
        return "found a no-break space, perhaps copied from a web page; use a regular space"
    if "".join(lines[-1:]).startswith("```"):
        return "found a Markdown code fence; remove this line"
    if "'\\t'" in problem:
        column = error.problem_mark.column
        if "".join(lines[-1:])[:column].strip():
            return f"found a tab in column {column + 1}; put the value in quotes"
        return "a line begins with a tab; indent with spaces"
    if "mapping values are not allowed" in problem:
        return "unexpected colon; check the indentation, or put the value in quotes"
    if "cannot start any token" in problem:
        return f"{problem.removeprefix('found character ')}; put the value in quotes".replace(
            "that cannot start any token", "cannot start a value"
        )
    return problem


class _Reader:
    """Converts the library's nodes to values. Every expansion of an alias counts toward the limits."""

    def __init__(self, source: SourceFile, unquoted: Callable[[str], str] | None) -> None:
        self._source = source
        self._unquoted = unquoted
        self._count = 0
        self._characters = 0

    def read(self, node: Any, line: int, depth: int) -> Located:
        """Convert a node whose key is on `line`."""
        self._count += 1
        if depth > NESTING_MAX:
            raise self._error(line, "is nested too deeply")
        if self._count > VALUES_MAX:
            raise self._error(line, f"contains more than {VALUES_MAX} values")
        merge = _MERGES.get(str(node.tag), Merge.JOIN)
        if node.id == "mapping":
            return Located(self._read_mapping(node, depth), self._source, line, merge)
        if node.id == "sequence":
            items = [self.read(item, item.start_mark.line + 1, depth + 1) for item in node.value]
            return Located(items, self._source, line, merge)
        self._count_characters(node.value, line)
        return Located(_read_scalar(node, self._unquoted), self._source, line, merge)

    def _count_characters(self, text: str, line: int) -> None:
        self._characters += len(text)
        if self._characters > CHARACTERS_MAX:
            raise self._error(line, f"its aliases expand to more than {CHARACTERS_MAX} characters")

    def _read_mapping(self, node: Any, depth: int) -> dict[str, Located]:
        entries: dict[str, Located] = {}
        inherited: dict[str, Located] = {}
        for key, item in node.value:
            line = key.start_mark.line + 1
            if key.id != "scalar":
                raise self._error(line, "a key must be a string, not a list or a table")
            self._count_characters(key.value, line)
            if key.tag == f"{_TAG}merge":
                for name, value in self._read_merge_key(item, line, depth).items():
                    inherited.setdefault(name, value)
            elif key.value in entries:
                raise self._error(line, f"{key.value[:80]!r} is defined twice; keep one")
            else:
                entries[key.value] = self.read(item, line, depth + 1)
        return {**inherited, **entries}

    def _read_merge_key(self, node: Any, line: int, depth: int) -> dict[str, Located]:
        """Return the keys inherited through `<<: *one` or `<<: [*one, *two]`. The first table with a key wins."""
        inherited: dict[str, Located] = {}
        items = node.value if node.id == "sequence" else [node]
        for item in items:
            if item.id != "mapping":
                raise self._error(line, "<< takes a table, or a list of them")
            for name, value in self.read(item, line, depth + 1).table().items():
                inherited.setdefault(name, value)
        return inherited

    def _error(self, line: int, why: str) -> InvalidClusterFile:
        return InvalidClusterFile("", why, line=line, file=self._source.name)


def _read_scalar(node: Any, unquoted: Callable[[str], str] | None) -> str | int | float | bool | None:
    """Convert a scalar without losing its spelling: `010` and `1_000` stay strings, and `3.10` keeps its zero."""
    text: str = node.value
    kind = str(node.tag).removeprefix(_TAG)
    if kind == "null" or (node.tag in _MERGES and text in ("", "null", "~")):
        return None
    if kind == "bool" and text.lower() in ("true", "false"):  # YAML 1.1 also has yes, no, on and off
        return text.lower() == "true"
    if kind == "int" and len(text) <= DIGITS_MAX and text.removeprefix("-").isdecimal() and str(int(text)) == text:
        return int(text)
    is_bare = node.end_mark.index - node.start_mark.index == len(text)  # without quotes or a tag
    if unquoted:
        looks_like_number = is_bare and _NUMBER_LIKE.fullmatch(text)
        if kind in ("int", "float", "timestamp") or looks_like_number:
            return unquoted(text)
    if kind == "float":
        try:
            return WrittenFloat(text)
        except ValueError:
            return text  # such as `.inf`
    return text
