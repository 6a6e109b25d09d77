"""Undoes the modes that a program has switched on by escape sequences, such as mouse reports. This does no I/O."""

import re

CURSOR_KEYS = 1
LINE_WRAP = 7
VISIBLE_CURSOR = 25
FOCUS_REPORTS = 1004
BRACKETED_PASTE = 2004
SIZE_REPORTS = 2048
MOUSE_MODES = (9, 1000, 1002, 1003, 1005, 1006, 1015, 1016)
ALTERNATE_SCREENS = (47, 1047, 1049)
USUALLY_ON = (LINE_WRAP, VISIBLE_CURSOR)
USUALLY_OFF = (CURSOR_KEYS, FOCUS_REPORTS, BRACKETED_PASTE, SIZE_REPORTS, *MOUSE_MODES)
SEQUENCE_BYTES_MAX = 64

_SWITCH = re.compile(rb"\x1b\[\?([\d;]{1,60})([hl])")
# Resets the colours and the keypad.
_PLAIN_TEXT_AND_KEYS = b"\x1b[0m\x1b>"


def _reset(mode: int) -> bytes:
    return b"\x1b[?%d%s" % (mode, b"h" if mode in USUALLY_ON else b"l")


def reset_all_modes() -> bytes:
    """Return the sequences to write after a program whose output was not seen."""
    # Leaving the alternate screen restores the cursor's position. Enter it first, in case none was saved.
    leave_alternate_screen = b"\x1b[?1049h\x1b[?1049l"
    return _PLAIN_TEXT_AND_KEYS + b"".join(map(_reset, (*USUALLY_ON, *USUALLY_OFF))) + leave_alternate_screen


class ScreenModes:
    """Follows a program's output, to undo only what it has left changed."""

    def __init__(self) -> None:
        self._changed: set[int] = set()
        self._tail = b""  # a sequence may arrive in pieces

    def observe(self, output: bytes) -> None:
        output = self._tail + output
        self._tail = output[-SEQUENCE_BYTES_MAX:]
        for numbers, letter in _SWITCH.findall(output):
            is_on = letter == b"h"
            for mode in map(int, filter(None, numbers.split(b";"))):
                if is_on == (mode in USUALLY_ON):
                    self._changed.discard(mode)
                elif mode in (*USUALLY_ON, *USUALLY_OFF, *ALTERNATE_SCREENS):
                    self._changed.add(mode)

    def undoing_sequences(self) -> bytes:
        if not self._changed:
            return b""
        return _PLAIN_TEXT_AND_KEYS + b"".join(map(_reset, sorted(self._changed)))
