"""Makes program output safe to display in a terminal by handling its escape sequences.

A program may colour what it says. It may not move the cursor, clear the screen, name the window or write over what
stands in front of its line: on a screen that shows many programs at once that would be another's.
What goes into a pipe or a file is not touched, for its reader may want every byte.

Standard library only: the launcher of a node imports this file.
"""

from __future__ import annotations

import re

_COLOUR = r"\x1b\[[0-9;:]*m"
_SEQUENCE = (
    r"(?:\x1b[\]PX^_]|[\x90\x98\x9d-\x9f])[^\x07\x1b\x9c\n]*(?:\x07|\x1b\\|\x9c)?"  # a text for the terminal, as its title
    r"|(?:\x1b\[|\x9b)[0-?]*[ -/]*[@-~]?"  # cursor, screen, modes, colours
    r"|\x1b[ -/]*[0-~]?"
)
_OTHER = r"[\x00-\x08\x0b-\x1f\x7f-\x9f]"  # control characters but tab and the end of a line
_COLOURS = re.compile(_COLOUR)
_UNFIT = re.compile(rf"({_COLOUR})|{_SEQUENCE}|{_OTHER}")
_SEQUENCES = re.compile(_SEQUENCE)
_RESET = "\x1b[0m"
_RESETS = frozenset({"\x1b[m", "\x1b[0m"})


def for_terminal(text: str) -> str:
    """These lines with nothing in them that reaches beyond each: colours end with their line, every other escape sequence
    and control character is left out. Of a line that a program wrote over (a progress bar) its last state is left."""
    return text if text.isprintable() else "\n".join(map(_line_for_terminal, text.split("\n")))


def one_line(text: str) -> str:
    """The words alone, for a cell of a table, a sentence, a search: no escape sequences, and a blank for whatever else
    is no character to be read, an end of a line too."""
    if text.isprintable():
        return text
    return "".join(letter if letter.isprintable() else " " for letter in _SEQUENCES.sub("", text))


def _line_for_terminal(line: str) -> str:
    if line.isprintable():
        return line
    line = line.rstrip("\r")
    if "\r" in line:
        line = next((state for state in reversed(line.split("\r")) if one_line(state).strip()), "")
    line = _UNFIT.sub(lambda found: found[1] or "", line)
    colours = _COLOURS.findall(line)
    return line + _RESET if colours and colours[-1] not in _RESETS else line
