"""Finds the word of a command that a shell will parse, and fills a volume's path into it.

The shell reads the path as one word, whatever it contains.
"""

import os
import re
import shlex
from collections.abc import Callable, Sequence

from swarmtui.objects.health import CheckKind

_SHELLS = ("sh", "ash", "bash", "dash", "ksh", "mksh", "zsh")
_LONG_OPTIONS_WITH_VALUE = ("--rcfile", "--init-file")
_SPECIAL_IN_DOUBLE_QUOTES = re.compile(r'["$`\\]')
_TOKEN = re.compile(r"""\$\(|<<<|<<(?=-?[ \t]*["'\\]?(?P<delimiter>[^\s"';&|<>()]+))|.""", re.DOTALL)
_CLOSED_BY = {"'": "'", '"': '"', "`": "`", "(": ")", "#": "\n"}
_ESCAPE = "\\"
_COMMENT = "#"
_HERE_DOCUMENT = "<<"
_PLACEHOLDER = "\0"  # stands for a path; no argument can contain it

Expand = Callable[[str, Callable[[str], str]], str]
"""Expands the templates in a text, given a function from a volume's name to its path."""


def expand_words(words: Sequence[str], expand: Expand, volume: Callable[[str], str]) -> list[str]:
    """Expand a command or a health check. Paths are quoted only in the word that a shell will parse."""
    line_index = index_of_shell_line(words)
    return [
        _expand_line(word, expand, volume) if index == line_index else expand(word, volume)
        for index, word in enumerate(words)
    ]


def index_of_shell_line(words: Sequence[str]) -> int | None:
    """Return the index of the word that a shell will parse. The shell may follow a wrapper such as `env`."""
    if len(words) > 1 and words[0] == CheckKind.SHELL:
        return 1
    for index, word in enumerate(words):
        program = os.path.basename(word)
        if program in _SHELLS:
            line_index = _line_after_options(words, index + 1)
            if line_index is not None:
                return line_index
        if program == "su" and "-c" in words[index:-1]:  # its options may follow the user
            return words.index("-c", index) + 1
    return None


def _line_after_options(words: Sequence[str], index: int) -> int | None:
    """Return the index of a shell's first operand if one of its options is `-c`, or None if it runs a script file."""
    has_line = False
    while index < len(words) and words[index].startswith(("-", "+")):
        option = words[index]
        index += 1
        if option in ("-", "--"):
            break
        if option.startswith("--"):
            if option in _LONG_OPTIONS_WITH_VALUE:
                index += 1
        else:
            has_line |= "c" in option
            index += option.lower().count("o")  # `-o pipefail` and `-O extglob` have a value
    return index if has_line and index < len(words) else None


def _expand_line(line: str, expand: Expand, volume: Callable[[str], str]) -> str:
    """Expand a shell line, quoting each volume's path as its place in the line requires."""
    paths: list[str] = []

    def placeholder_for(name: str) -> str:
        paths.append(volume(name))
        return _PLACEHOLDER

    expanded, *pieces = expand(line, placeholder_for).split(_PLACEHOLDER, len(paths))
    for path, following_text in zip(paths, pieces, strict=True):
        expanded += _quote(path, _open_construct(expanded)) + following_text
    return expanded


def _quote(path: str, construct: str) -> str:
    """Quote the path for use inside `construct`, which is a result of `_open_construct`."""
    if construct == "'":
        return path.replace("'", "'\\''")
    if construct == '"':
        return _SPECIAL_IN_DOUBLE_QUOTES.sub(r"\\\g<0>", path)
    return path if construct == _HERE_DOCUMENT else shlex.quote(path)


def _open_construct(text: str) -> str:
    """Return the innermost quote, bracket or here-document that is open at the end of `text`."""
    open_constructs = [""]
    previous = " "
    position = 0
    delimiters: list[str] = []  # of the here-documents that begin on the next line
    while match := _TOKEN.match(text, position):
        token = match[0]
        inner = open_constructs[-1]
        position = match.end()
        starts_comment = token == _COMMENT and previous.isspace()
        if inner == _ESCAPE or _CLOSED_BY.get(inner) == token:
            open_constructs.pop()
        elif inner in ("'", _COMMENT):
            pass
        elif token in (_ESCAPE, "$(", "`"):
            open_constructs.append(token[-1])
        elif inner != '"' and (token in ("'", '"', "(") or starts_comment):
            open_constructs.append(token)
        # Inside two brackets, as in `$((1 << 2))`, `<<` is a shift and not a here-document.
        elif inner != '"' and token == _HERE_DOCUMENT and open_constructs[-2:] != ["(", "("]:
            delimiters.append(match["delimiter"])
        while delimiters and token == "\n" and inner not in ("'", '"', _ESCAPE):
            end = re.compile(rf"^\t*{re.escape(delimiters.pop(0))}\n", re.MULTILINE).search(text, position)
            if end is None:
                return _HERE_DOCUMENT
            position = end.end()
        previous = token
    return open_constructs[-1]
