"""Parses env files as Docker Compose does.

    KEY=value   KEY: value   export KEY=value     blanks around the sign, and around an unquoted value, do not count
    KEY=value # why                               a comment begins at ` #`, outside of quotes
    KEY='as it is'                                only `\\'` is replaced
    KEY="${OTHER}\\n"                              escapes and variables are replaced; without quotes variables alone
    KEY                                           takes the value it has in the shell, if it has one

A quoted value may go over several lines. A variable has the shell's value before one of the file's own. A statement that
cannot be read is left out and named, with its line: the caller decides what that means.
"""

from __future__ import annotations

import re
from collections import ChainMap
from collections.abc import Mapping

import attrs

from swarmtui.parsing.interpolation import interpolate

FAULTS_MAX = 20  # named of one file; one that is no env file at all has as many as lines
SHOWN_MAX = 30  # characters of a name
CHARACTERS_MAX = 6 * 1024 * 1024  # of all values together: no system starts a program with more

_BLANK = r"[^\S\n]"
_COMMENT_OR_SPACE = re.compile(r"(?:\s+|#[^\n]*)*")
_KEY = re.compile(rf"(?:export{_BLANK}+)?([^=:\n]*)([=:]{_BLANK}*|\n|\Z)")
_NAME = re.compile(r"[\w.\-\[\]]+")
_QUOTED = {quote: re.compile(rf"{quote}((?:[^{quote}\\]++|\\.)*+){quote}", re.DOTALL) for quote in ("'", '"')}
_ESCAPE = re.compile(r"\\([abfnrtv$\"\\]|0[0-7]{3})")
_ESCAPED = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v", "$": "$$"}


@attrs.frozen
class EnvFile:
    """What a file gives, what could not be read of it (`line 7: …`), and notes on what may be meant otherwise. Keys are named;
    nothing else of the file is shown, for it may be secret."""

    variables: dict[str, str]
    faults: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()


class _Fault(ValueError):
    """This statement cannot be read."""


def read_raw_env_file(text: str, shell: Mapping[str, str]) -> EnvFile:
    """Reads `format: raw`, in which quotes, `$` and `#` are part of a value."""
    variables, faults = {}, []
    for number, line in enumerate(text.split("\n"), 1):
        key, equals, value = line.removesuffix("\r").lstrip().partition("=")
        if key.startswith("#") or not (key or equals):
            continue
        if not _NAME.fullmatch(key) or "\0" in value:
            faults.append(f"line {number}: expected KEY=value")
        elif equals or key in shell:
            variables[key] = value if equals else shell[key]
    return EnvFile(variables, tuple(faults[:FAULTS_MAX]))


def read_env_file(text: str, shell: Mapping[str, str] | None = None, earlier: Mapping[str, str] = {}) -> EnvFile:
    """Returns the file's variables. A value may refer to those of `shell`, of the lines above and of `earlier` files, in
    that order of precedence."""
    variables: dict[str, str] = {}
    known = ChainMap(dict(shell or {}), variables, dict(earlier))
    faults: list[str] = []
    notes: list[str] = []
    room = CHARACTERS_MAX
    position = _next(text, 0)
    line, counted = 1, 0  # the line that `counted` is in
    while position < len(text):
        missing: set[str] = set()
        try:
            key, value, end = _statement(text, position, known, missing)
            if value is not None:
                room -= len(value)
                if room < 0:
                    faults.append(f"{key} and later variables are ignored: the values exceed the total size limit")
                    break
                variables[key] = value
            if missing:
                line, counted = line + text.count("\n", counted, position), position
                notes.append(
                    f"line {line}: {key} refers to a variable that is not set and defaults to an empty string; use $$ for a dollar sign"
                )
            position = end
        except _Fault as fault:
            line, counted = line + text.count("\n", counted, position), position
            faults.append(f"line {line}: {fault}")
            end = text.find("\n", position)
            position = len(text) if end < 0 else end
        position = _next(text, position)
    return EnvFile(variables, _first_of(faults), _first_of(notes))


def _first_of(lines: list[str]) -> tuple[str, ...]:
    more = len(lines) - FAULTS_MAX
    return (*lines[:FAULTS_MAX], f"and {more} more line{'' if more == 1 else 's'}") if more > 0 else tuple(lines)


def _next(text: str, position: int) -> int:
    """Where the next statement begins."""
    match = _COMMENT_OR_SPACE.match(text, position)
    return match.end() if match else position


def _statement(text: str, position: int, known: ChainMap[str, str], missing: set[str]) -> tuple[str, str | None, int]:
    """A variable, its value (None: it has none) and where the statement ends. `known` are the shell's variables above the file's;
    names that the value refers to and that are not set are added to `missing`."""
    match = _KEY.match(text, position)
    assert match is not None  # it matches anything
    key = match[1].rstrip()
    if not _NAME.fullmatch(key):
        name = repr(f"{key[:SHOWN_MAX]} {match[2][0]}") if match[2][:1] in ("=", ":") else "this"
        raise _Fault(f"{name} is not a valid variable; expected KEY=value")
    if match[2][:1] not in ("=", ":"):
        return key, known.maps[0].get(key), match.end()
    try:
        value, end = _value(text, match.end(), known, missing)
    except ValueError as error:
        raise _Fault(f"{key}: {error}") from None
    if "\0" in value:
        raise _Fault(f"{key} contains a NUL character")
    return key, value, end


def _value(text: str, position: int, known: Mapping[str, str], missing: set[str]) -> tuple[str, int]:
    """The value and where it ends. Raises ValueError, which does not show it."""
    quote = text[position : position + 1]
    if quote not in _QUOTED:
        end = text.find("\n", position)
        end = len(text) if end < 0 else end
        return interpolate(text[position:end].partition(" #")[0].strip(), known, missing), end
    match = _QUOTED[quote].match(text, position)
    if match is None:
        raise ValueError(f"the value is missing its closing {quote}")
    if quote == "'":
        return match[1].replace("\\'", "'"), match.end()
    return interpolate(_ESCAPE.sub(_unescaped, match[1]), known, missing), match.end()


def _unescaped(escape: re.Match[str]) -> str:
    name = escape[1]
    return chr(int(name, 8) & 0xFF) if len(name) > 1 else _ESCAPED.get(name, name)
