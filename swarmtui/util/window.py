"""Finds the size of the terminal's window."""

import os
import shutil
from contextlib import suppress

STANDARD_OUTPUT = 1


def window_size() -> os.terminal_size:
    """Return the real size. COLUMNS and LINES apply only if it is unknown, because they do not follow a resize."""
    with suppress(OSError):
        size = os.get_terminal_size(STANDARD_OUTPUT)
        if size.columns and size.lines:
            return size
    return shutil.get_terminal_size()
