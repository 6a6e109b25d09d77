"""Parses env files as Docker Compose does.

    KEY=value   KEY: value   export KEY=value     blanks around `=`, `:` and an unquoted value are ignored
    KEY=value # why                               a comment begins at ` #`, outside of quotes
    KEY='as it is'                                only `\\'` is replaced
    KEY="${OTHER}\\n"                              escapes and variables are replaced (without quotes, only variables)
    KEY                                           takes its value from the shell, if set

A quoted value may span several lines. In a reference, the shell's value takes precedence over the file's. An invalid
statement is skipped and reported with its line, and the caller decides whether that is an error.
"""

import re
from collections import ChainMap
from collections.abc import Mapping

from msgspec import Struct

from swarmtui.parsing.interpolation import interpolate

FAULTS_MAX = 20  # most errors reported per file
CHARACTERS_MAX = 6 * 1024 * 1024  # total size of all values; no OS starts a program with more

_BLANK = r"[^\S\n]"
_COMMENT_OR_SPACE = re.compile(r"(?:\s+|#[^\n]*)*")
_KEY = re.compile(rf"(?:export{_BLANK}+)?([^=:\n]*)([=:]{_BLANK}*|\n|\Z)")
_NAME = re.compile(r"[\w.\-\[\]]+")
_QUOTED = {quote: re.compile(rf"{quote}((?:[^{quote}\\]++|\\.)*+){quote}", re.DOTALL) for quote in ("'", '"')}
_ESCAPE = re.compile(r"\\([abfnrtv$\"\\]|0[0-7]{3})")
_ESCAPED = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v", "$": "$$"}


class EnvFile(Struct, frozen=True):
    """The variables of an env file, with its errors and warnings. Messages never show values, which may be secret."""

    variables: dict[str, str]
    faults: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()


class _InvalidStatement(ValueError):
    """An invalid statement."""


def read_raw_env_file(text: str, shell: Mapping[str, str]) -> EnvFile:
    """Parse an env file with `format: raw`, in which quotes, `$` and `#` are part of a value."""
    variables = {}
    faults = []
    for number, line in enumerate(text.split("\n"), 1):
        key, equals, value = line.removesuffix("\r").lstrip().partition("=")
        if key.startswith("#") or not (key or equals):
            continue
        if not _NAME.fullmatch(key) or "\0" in value:
            faults.append(f"line {number}: expected KEY=value")
        elif equals or key in shell:
            variables[key] = value if equals else shell[key]
    return EnvFile(variables, tuple(faults[:FAULTS_MAX]))


def read_env_file(
    text: str, shell: Mapping[str, str] | None = None, earlier: Mapping[str, str] = frozendict()
) -> EnvFile:
    """Parse an env file. References resolve in `shell` first, then in the lines above, then in `earlier` files."""
    variables: dict[str, str] = {}
    environment = ChainMap(dict(shell or {}), variables, dict(earlier))
    faults: list[str] = []
    notes: list[str] = []
    characters_left = CHARACTERS_MAX
    position = _skip_to_statement(text, 0)
    line = 1
    line_offset = 0  # the offset in `text` up to which `line` has been counted
    while position < len(text):
        missing: set[str] = set()
        try:
            key, value, end = _parse_statement(text, position, environment, missing)
            if value is not None:
                characters_left -= len(value)
                if characters_left < 0:
                    faults.append(f"{key} and later variables are ignored: the values exceed the total size limit")
                    break
                variables[key] = value
            if missing:
                line += text.count("\n", line_offset, position)
                line_offset = position
                notes.append(
                    f"line {line}: {key} refers to a variable that is not set and defaults to an empty string; "
                    "to keep a dollar sign, put the value in single quotes"
                )
            position = end
        except _InvalidStatement as fault:
            line += text.count("\n", line_offset, position)
            line_offset = position
            faults.append(f"line {line}: {fault}")
            end = text.find("\n", position)
            position = len(text) if end < 0 else end
        position = _skip_to_statement(text, position)
    return EnvFile(variables, _limit_messages(faults), _limit_messages(notes))


def _limit_messages(lines: list[str]) -> tuple[str, ...]:
    omitted = len(lines) - FAULTS_MAX
    if omitted <= 0:
        return tuple(lines)
    return (*lines[:FAULTS_MAX], "and 1 more line" if omitted == 1 else f"and {omitted} more lines")


def _skip_to_statement(text: str, position: int) -> int:
    match = _COMMENT_OR_SPACE.match(text, position)
    return match.end() if match else position


def _parse_statement(
    text: str, position: int, environment: ChainMap[str, str], missing: set[str]
) -> tuple[str, str | None, int]:
    """Parse one statement into its name, its value (or None) and its end offset.

    The first map in `environment` holds the shell's variables. Unset variables in the value are added to `missing`.
    """
    match = _KEY.match(text, position)
    assert match is not None  # the pattern matches any text
    key = match[1].rstrip()
    if not _NAME.fullmatch(key):
        # The text is not shown, because it may be the next line of an unquoted value.
        raise _InvalidStatement("this is not a valid variable; expected KEY=value")
    if match[2][:1] not in ("=", ":"):
        return key, environment.maps[0].get(key), match.end()
    try:
        value, end = _parse_value(text, match.end(), environment, missing)
    except ValueError as error:
        raise _InvalidStatement(f"{key}: {error}") from None
    if "\0" in value:
        raise _InvalidStatement(f"{key} contains a NUL character")
    return key, value, end


def _parse_value(text: str, position: int, environment: Mapping[str, str], missing: set[str]) -> tuple[str, int]:
    """Parse a value and return it with its end offset. Raises ValueError, without showing the value."""
    quote = text[position : position + 1]
    if quote not in _QUOTED:
        end = text.find("\n", position)
        end = len(text) if end < 0 else end
        return interpolate(text[position:end].partition(" #")[0].strip(), environment, missing), end
    match = _QUOTED[quote].match(text, position)
    if match is None:
        raise ValueError(f"the value is missing its closing {quote}")
    if quote == "'":
        return match[1].replace("\\'", "'"), match.end()
    return interpolate(_ESCAPE.sub(_unescape, match[1]), environment, missing), match.end()


def _unescape(escape: re.Match[str]) -> str:
    name = escape[1]
    return chr(int(name, 8) & 0xFF) if len(name) > 1 else _ESCAPED.get(name, name)
