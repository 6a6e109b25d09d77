"""Parses a command given as a list, or as a string that is split by shell quoting rules.

No shell runs the command, so shell operators such as `&&` are rejected with a hint to use `sh -c`.
"""

import json
import re
import shlex
from typing import Any

from swarmtui.parsing.tables import as_scalar_text, describe_value

TASK_PORT = "{{.Task.Port}}"
"""The template that replaces `$PORT` in the command of a service with a port."""

_SHELL_OPERATORS = frozenset(("&&", "||", "|", ";", "&", ">", ">>", "<", "2>", "2>>", "2>&1"))
_ASSIGNMENT = re.compile(r"[A-Za-z_]\w*=")
_QUOTED = re.compile(r"""\\.|'[^']*'|"(?:\\.|[^"\\])*["]""", re.DOTALL)
_SEPARATOR = re.compile(r"(?:;|(?<=\s)&&)(?=\s+\S)")
_TEMPLATE = re.compile(r'\{\{[\w -]*\.(?:Volume|Service|Task|Node)\b[\w ."/-]*\}\}')
# Spaces and quotes inside a template are temporarily replaced by lone surrogates, so that splitting skips them.
_HIDE = str.maketrans(' "', "\ud800\ud801")
_RESTORE = str.maketrans("\ud800\ud801", ' "')


def read_argv(value: Any) -> tuple[str, ...]:
    """Parse a process's non-empty argument list, rejecting shell operators in a string. Raises ValueError."""
    if isinstance(value, str):
        words = _split_rejecting_operators(value)
    elif isinstance(value, list):
        words = tuple(as_scalar_text(word) for word in value)
    else:
        raise ValueError(f"must be a string or a list of strings, not {describe_value(value)}")
    if not words or not words[0]:
        raise ValueError('must name a program, such as ["python", "app.py"]')
    if any("\0" in word for word in words):
        raise ValueError("must not contain a NUL character")
    return words


def read_program(value: Any) -> tuple[str, ...]:
    """Parse a command like `read_argv`, and also reject a leading `NAME=value`, which needs a shell."""
    words = read_argv(value)
    if isinstance(value, str) and len(words) > 1 and _ASSIGNMENT.match(words[0]):
        raise ValueError(_needs_shell_message(words[0], value))
    return words


def shell_split(text: str) -> tuple[str, ...]:
    """Split text by shell quoting rules. Raises ValueError."""
    try:
        return tuple(shlex.split(_QUOTED.sub(lambda part: _resolve_escapes_for_shlex(part[0]), text)))
    except ValueError as error:
        raise ValueError(f"cannot be split into arguments: {error}; use a list") from None


def split_at_separators(text: str) -> list[tuple[str, str]]:
    """Return the text of each command, after the separator that precedes it, which is "" for the first.

    A separator is an unquoted `;` or `&&` that is followed by a space and more words. So `a;b` is one word.
    """
    unquoted = _QUOTED.sub(lambda part: "_" * len(part[0]), text)
    parts = []
    separator = ""
    start = 0
    for match in _SEPARATOR.finditer(unquoted):
        parts.append((separator, text[start : match.start()]))
        separator = match[0]
        start = match.end()
    return [*parts, (separator, text[start:])]


def _resolve_escapes_for_shlex(part: str) -> str:
    """Resolve the escapes that shlex lacks: a line continuation, and `$` or a backtick between double quotes."""
    if part.startswith('"'):
        return re.sub(r"\\(.)", lambda escape: escape[1] if escape[1] in "$`" else escape[0], part)
    return "" if part == "\\\n" else part


def _split_rejecting_operators(text: str) -> tuple[str, ...]:
    hidden = _TEMPLATE.sub(lambda template: template[0].translate(_HIDE), text)
    words = tuple(word.translate(_RESTORE) for word in shell_split(hidden))
    operator = next((word for word in _QUOTED.sub("_", hidden).split() if word in _SHELL_OPERATORS), None)
    if operator is not None:
        raise ValueError(_needs_shell_message(operator, text))
    return words


def _needs_shell_message(word: str, text: str) -> str:
    written = json.dumps(text.replace(TASK_PORT, "$PORT"), ensure_ascii=False)
    return f'{word!r} needs a shell, but commands run without one; use ["sh", "-c", {written}]'


def read_container_argv(value: Any) -> tuple[str, ...]:
    """Parse a container's argument list, which may be empty or contain shell operators. Raises ValueError."""
    if isinstance(value, str):
        return shell_split(value)
    if not isinstance(value, list):
        raise ValueError(f"must be a string or a list of strings, not {describe_value(value)}")
    words = tuple(as_scalar_text(word) for word in value)
    if any("\0" in word for word in words):
        raise ValueError("must not contain a NUL character")
    return words
