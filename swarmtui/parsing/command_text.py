"""Parses a command given as a list, or as a string that is split by shell quoting rules. No shell is run.

So what only a shell understands would reach the program as a word: it is refused, with the list that has a shell do it.
"""

from __future__ import annotations

import json
import re
import shlex
from typing import Any

from swarmtui.parsing.tables import as_scalar_text, shown

TASK_PORT = "{{.Task.Port}}"
"""What `$PORT` in a command becomes where the service has a port."""

_FOR_A_SHELL = frozenset(("&&", "||", "|", ";", "&", ">", ">>", "<", "2>", "2>>", "2>&1"))
_ASSIGNMENT = re.compile(r"[A-Za-z_]\w*=")
_QUOTED = re.compile(r"""\\.|'[^']*'|"(?:\\.|[^"\\])*["]""", re.DOTALL)
_TEMPLATE = re.compile(r'\{\{[\w -]*\.(?:Volume|Service|Task|Node)\b[\w ."/-]*\}\}')
# A template's spaces and quotes are its own. While a command is split, surrogates stand for them: valid text has none.
_HIDE = str.maketrans(' "', "\ud800\ud801")
_RESTORE = str.maketrans("\ud800\ud801", ' "')


def read_argv(value: Any) -> tuple[str, ...]:
    """Raises ValueError."""
    if isinstance(value, str):
        words = _split(value)
    elif isinstance(value, list):
        words = tuple(as_scalar_text(word) for word in value)
    else:
        raise ValueError(f"must be a string or a list of strings, not {shown(value)}")
    if not words or not words[0]:
        raise ValueError('must name a program, such as ["python", "app.py"]')
    if any("\0" in word for word in words):
        raise ValueError("must not contain a NUL character")
    return words


def read_program(value: Any) -> tuple[str, ...]:
    """As `read_argv`, for what begins with the program itself."""
    words = read_argv(value)
    if isinstance(value, str) and len(words) > 1 and _ASSIGNMENT.match(words[0]):
        raise ValueError(_needs_shell(words[0], value))
    return words


def split_words(text: str) -> tuple[str, ...]:
    """Raises ValueError. A backslash at the end of a line continues it, where shlex alone would make a word of the line's end."""
    try:
        return tuple(shlex.split(_QUOTED.sub(lambda part: "" if part[0] == "\\\n" else part[0], text)))
    except ValueError as error:
        raise ValueError(f"cannot be split into arguments: {error}; use a list") from None


def _split(text: str) -> tuple[str, ...]:
    hidden = _TEMPLATE.sub(lambda template: template[0].translate(_HIDE), text)
    words = tuple(word.translate(_RESTORE) for word in split_words(hidden))
    found = next((word for word in _QUOTED.sub("_", hidden).split() if word in _FOR_A_SHELL), None)
    if found is not None:
        raise ValueError(_needs_shell(found, text))
    return words


def _needs_shell(word: str, text: str) -> str:
    written = json.dumps(text.replace(TASK_PORT, "$PORT"), ensure_ascii=False)
    return f'{word!r} needs a shell, but commands run without one; use ["sh", "-c", {written}]'


def read_words(value: Any) -> tuple[str, ...]:
    """Raises ValueError."""
    if isinstance(value, str):
        return split_words(value)
    if not isinstance(value, list):
        raise ValueError(f"must be a string or a list of strings, not {shown(value)}")
    words = tuple(as_scalar_text(word) for word in value)
    if any("\0" in word for word in words):
        raise ValueError("must not contain a NUL character")
    return words
