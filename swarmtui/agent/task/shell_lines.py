"""Fills a volume's path into a line for the shell, so that the shell reads it as one word whatever it contains."""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Callable, Sequence

from swarmtui.agent.task.programs import SHELLS
from swarmtui.objects.health import Kind

_COMMAND_OPTION = re.compile(r"-[a-z]*c[a-z]*")
_SPECIAL_IN_DOUBLE_QUOTES = re.compile(r'["$`\\]')
_TOKEN = re.compile(r"\$\(|<<|.", re.DOTALL)
_ESCAPE, _COMMENT, _HERE_DOCUMENT = "\\", "#", "<<"
_PLACE = "\0"  # stands for a path; no argument can contain it

Expand = Callable[[str, Callable[[str], str]], str]
"""Expands the templates in a text, given a function from a volume's name to its path."""


def expand_words(words: Sequence[str], expand: Expand, volume: Callable[[str], str]) -> list[str]:
    """Expand a command or a health check. Paths are quoted only in the word that a shell will parse."""
    line = _index_of_shell_line(words)
    return [_expand_line(word, expand, volume) if n == line else expand(word, volume) for n, word in enumerate(words)]


def _index_of_shell_line(words: Sequence[str]) -> int | None:
    first = words[0] if words else ""
    if first == Kind.SHELL:
        return 1
    program = 1 if first == Kind.COMMAND else 0
    if len(words) <= program or os.path.basename(words[program]) not in SHELLS:
        return None
    for index, word in enumerate(words[program + 1 :], program + 1):
        if _COMMAND_OPTION.fullmatch(word):
            return index + 1
        if not word.startswith("-"):  # a script, whose own options follow
            break
    return None


def _expand_line(line: str, expand: Expand, volume: Callable[[str], str]) -> str:
    paths: list[str] = []

    def keep_place(name: str) -> str:
        paths.append(volume(name))
        return _PLACE

    done, *rest = expand(line, keep_place).split(_PLACE, len(paths))
    for path, after in zip(paths, rest, strict=True):
        done += _quote(path, _open_construct(done)) + after
    return done


def _quote(path: str, construct: str) -> str:
    if construct == "'":
        return path.replace("'", "'\\''")
    if construct == '"':
        return _SPECIAL_IN_DOUBLE_QUOTES.sub(r"\\\g<0>", path)
    return path if construct == _HERE_DOCUMENT else shlex.quote(path)


def _open_construct(text: str) -> str:
    """Return the innermost quote or bracket that is open at the end of `text`. A here-document never ends."""
    opened, previous = [""], " "
    for token in _TOKEN.findall(text):
        inner = opened[-1]
        if inner == _ESCAPE or (inner, token) in (("'", "'"), ('"', '"'), ("(", ")"), (_COMMENT, "\n")):
            opened.pop()
        elif inner in ("'", _COMMENT, _HERE_DOCUMENT):
            pass
        elif token in (_ESCAPE, "$("):
            opened.append(token[-1])
        elif inner != '"' and (token in ("'", '"', "(", _HERE_DOCUMENT) or (token == _COMMENT and previous.isspace())):
            opened.append(token)
        previous = token
    return opened[-1]
