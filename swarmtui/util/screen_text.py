"""Makes program output safe to display in a terminal by handling its escape sequences.

A program may colour its output. It may not move the cursor, clear the screen, set the window title or overwrite its
line's prefix, because it shares the screen with other programs. Output to a pipe or a file is left unchanged.

The launcher imports this module, so it uses only the standard library.
"""

import re

_COLOUR = r"\x1b\[[0-9;:]*m"
_SEQUENCE = (
    r"(?:\x1b[\]PX^_]|[\x90\x98\x9d-\x9f])[^\x07\x1b\x9c\n]*(?:\x07|\x1b\\|\x9c)?"  # strings such as the window title
    r"|(?:\x1b\[|\x9b)[0-?]*[ -/]*[@-~]?"  # cursor, screen, modes, colours
    r"|\x1b[ -/]*[0-~]?"
)
_OTHER = r"[\x00-\x08\x0b-\x1f\x7f-\x9f]"  # control characters other than tab and newline
_COLOURS = re.compile(_COLOUR)
_UNSAFE = re.compile(rf"({_COLOUR})|{_SEQUENCE}|{_OTHER}")
_SEQUENCES = re.compile(_SEQUENCE)
_RESET = "\x1b[0m"
_RESETS = frozenset({"\x1b[m", "\x1b[0m"})


def sanitize_for_terminal(text: str) -> str:
    """Remove all escape sequences and control characters except colours, which are reset at the end of each line.

    A line that was overwritten, such as a progress bar, keeps only its last state.
    """
    return text if text.isprintable() else "\n".join(map(_sanitize_line, text.split("\n")))


def plain_line(text: str) -> str:
    """Return what a terminal would show of one line of output, without colours."""
    return _COLOURS.sub("", _sanitize_line(text))


def one_line(text: str) -> str:
    """Return plain text on one line: escape sequences are removed, and other unprintable characters become spaces."""
    if text.isprintable():
        return text
    return "".join(letter if letter.isprintable() else " " for letter in _SEQUENCES.sub("", text))


def _sanitize_line(line: str) -> str:
    if line.isprintable():
        return line
    line = line.rstrip("\r")
    if "\r" in line:
        line = next((state for state in reversed(line.split("\r")) if one_line(state).strip()), "")
    line = _UNSAFE.sub(lambda match: match[1] or "", line)
    colours = _COLOURS.findall(line)
    return line + _RESET if colours and colours[-1] not in _RESETS else line
