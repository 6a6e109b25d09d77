"""Parses TOML with readable errors, keeping numbers as written and the line of each key.

`tomllib` does not report the lines of values, so a separate scan of the text finds them.
"""

import re
import tomllib
from collections.abc import Mapping
from typing import Any

from swarmtui.parsing.located import Located, SourceFile, locate
from swarmtui.parsing.tables import DIGITS_MAX, NESTING_MAX, InvalidClusterFile, WrittenFloat, WrittenInteger

FILE_BYTES_MAX = 1024 * 1024
KEY_DOTS_MAX = 50  # per key; each dot costs the parser time and a level of recursion

_POSITION = re.compile(r" \(at line (\d+), column \d+\)$")
# The pattern makes closing quotes optional, so that an unclosed string does not cause repeated scans.
_STRING_OR_COMMENT = re.compile(
    r'"""(?:[^"\\]|\\[\s\S]|"{1,2}(?!"))*+"{0,5}'
    r"|'''(?:[^']|'{1,2}(?!'))*+'{0,5}"
    r'|"(?:[^"\\\n]|\\.)*+"?'
    r"|'[^'\n]*'?"
    r"|#.*"
)
_LONG_KEY = re.compile(rf"(?<![\w-])(?:[\w-]++[ \t]*+\.[ \t]*+){{{KEY_DOTS_MAX}}}")
_LONG_NUMBER = re.compile(rf"(?:^|[=\[,])[ \t]*[+-]?\d\w{{{DIGITS_MAX // 2}}}", re.MULTILINE)
_PREFIXED_INTEGER = re.compile(rf"{_STRING_OR_COMMENT.pattern}|(?<![\w.-])(0[xob][0-9a-fA-F_]++)(?![\w.-])")


def read_toml(text: str) -> dict[str, Any]:
    """Parse TOML into plain tables. Raises InvalidClusterFile."""
    if len(text.encode(errors="surrogateescape")) > FILE_BYTES_MAX:
        raise InvalidClusterFile("", f"the file is larger than {FILE_BYTES_MAX} bytes")
    # The text with each string and comment replaced by a letter, keeping the line numbers.
    code = _STRING_OR_COMMENT.sub(lambda match: "s" + "\n" * match[0].count("\n"), text)
    if _LONG_KEY.search(code):
        raise InvalidClusterFile("", "is nested too deeply")
    try:
        parsed = tomllib.loads(text, parse_float=WrittenFloat)
        _check_limits(parsed)
        # `tomllib` loses an integer's base, so the file is parsed again with such integers in quotes.
        quoted = _PREFIXED_INTEGER.sub(lambda match: f'"{match[1]}"' if match[1] else match[0], text)
        return parsed if quoted == text else _mark_prefixed_integers(parsed, tomllib.loads(quoted))
    except tomllib.TOMLDecodeError as error:
        raise _syntax_error(str(error), text) from None
    except ValueError:
        number = _LONG_NUMBER.search(code)
        line = code.count("\n", 0, number.end()) + 1 if number else 0
        raise InvalidClusterFile("", "a number is too large; put it in quotes if it is text", line=line) from None
    except RecursionError:
        raise InvalidClusterFile("", "is nested too deeply") from None


def _check_limits(value: Any, depth: int = 0) -> None:
    """Raise InvalidClusterFile for deep nesting. For a huge number, raise ValueError as `tomllib` does."""
    if depth > NESTING_MAX:
        raise InvalidClusterFile("", "is nested too deeply")
    if isinstance(value, dict | list):
        items = value.values() if isinstance(value, dict) else value
        for item in items:
            _check_limits(item, depth + 1)
    elif isinstance(value, int) and abs(value) >= 10**DIGITS_MAX:
        raise ValueError("number too large")


def read_located_toml(text: str, source: SourceFile) -> Located:
    """Parse TOML into values with their lines. The items of an inline table get the table's line."""
    lines = key_lines(text)

    def attach_lines(value: Any, path: tuple[str, ...], line: int) -> Located:
        line = lines.get(path, line)
        if isinstance(value, dict):
            value = {key: attach_lines(item, (*path, *key.lower().split(".")), line) for key, item in value.items()}
        elif isinstance(value, list):
            value = [locate(item, source, line) for item in value]
        return Located(value, source, line)

    try:
        return attach_lines(read_toml(text), (), 0)
    except InvalidClusterFile as error:
        error.file = source.name
        raise


def _syntax_error(why: str, text: str) -> InvalidClusterFile:
    """Convert a `tomllib` error to ours, naming the likely cause of common mistakes."""
    place = _POSITION.search(why)
    number = int(place[1]) if place else text.rstrip().count("\n") + 1
    lines = text.split("\n")
    line = lines[number - 1] if number <= len(lines) else ""
    why = _POSITION.sub("", why).removesuffix(" (at end of document)")
    if "overwrite a value" in why or "twice" in why:
        why = f"{line.partition('=')[0].strip()[:80]!r} is defined twice; keep one"
    elif line.startswith("```"):
        why = "found a Markdown code fence; remove this line"
    elif any(quote in line for quote in "“”„‘’"):
        why = "found typographic quotes; use \" or '"
    elif "\N{NO-BREAK SPACE}" in line:
        why = "found a no-break space, perhaps copied from a web page; use a regular space"
    return InvalidClusterFile("", f"invalid TOML: {why}", line=number)


def _mark_prefixed_integers(value: Any, quoted: Any) -> Any:
    """Wrap each integer that was not written in decimal, such as `0o755`, in `WrittenInteger`.

    `quoted` is the same document, parsed with those integers in quotes. It shows how each was written.
    """
    if isinstance(value, dict):
        return {key: _mark_prefixed_integers(item, quoted[key]) for key, item in value.items()}
    if isinstance(value, list):
        return list(map(_mark_prefixed_integers, value, quoted, strict=True))
    # An integer such as `0o7` has the same digits in decimal, so it needs no mark.
    if isinstance(value, int) and isinstance(quoted, str) and quoted[2:].lstrip("0") != str(value).lstrip("0"):
        return WrittenInteger(value)
    return value


_WORD = r"""(?:[\w-]+|"[^"\n]*"|'[^'\n]*')"""
_PATH = rf"{_WORD}(?:\s*\.\s*{_WORD})*"
_HEADER = re.compile(rf"\s*\[\[?\s*({_PATH})\s*\]")
_KEY = re.compile(rf"\s*({_PATH})\s*=")
_INDEX = re.compile(r"\[\d+\]")


def line_of(lines: Mapping[tuple[str, ...], int], key: str) -> int:
    """Return the line of a key such as `services.web.ports`, or of its nearest parent table, or else 0.

    `lines` comes from `key_lines`, which scans the whole text and so should be called once.
    """
    path = tuple(_INDEX.sub("", key).lower().split("."))
    for depth in range(len(path), 0, -1):
        if path[:depth] in lines:
            return lines[path[:depth]]
    return 0


def key_lines(text: str) -> dict[tuple[str, ...], int]:
    """Return the first line of every key and table, by its path in lower case."""
    lines: dict[tuple[str, ...], int] = {}
    table: tuple[str, ...] = ()
    # Blank out multi-line strings, whose lines could look like keys, but keep the line numbers.
    text = _STRING_OR_COMMENT.sub(lambda match: "\n" * match[0].count("\n") or match[0], text)
    for number, line in enumerate(text.split("\n"), 1):
        if header := _HEADER.match(line):
            table = _split_key(header[1])
            path = table
        elif entry := _KEY.match(line):
            path = (*table, *_split_key(entry[1]))
        else:
            continue
        for depth in range(1, min(len(path), KEY_DOTS_MAX) + 1):
            lines.setdefault(path[:depth], number)
    return lines


def _split_key(path: str) -> tuple[str, ...]:
    """Split a key at every dot, even a quoted one, because the keys passed to `line_of` have no quotes."""
    return tuple(".".join(word.strip("\"'") for word in re.findall(_WORD, path)).lower().split("."))
