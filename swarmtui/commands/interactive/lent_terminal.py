"""Restores the terminal's foreground process group and modes, which a killed program leaves changed."""

import os
import signal
import termios
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from swarmtui.commands.interactive.screen_modes import reset_all_modes
from swarmtui.commands.interactive.terminal_output import write_if_terminal
from swarmtui.platforms.processes import scan


def has_controlling_terminal() -> bool:
    """Whether a program could prompt on /dev/tty, as it can even if all standard streams are redirected."""
    with suppress(OSError), _open_terminal():
        return True
    return False


@contextmanager
def _open_terminal() -> Iterator[int]:
    terminal = os.open(os.ctermid(), os.O_RDWR | os.O_NONBLOCK)
    try:
        yield terminal
    finally:
        os.close(terminal)


class SavedTerminal:
    """Saves the terminal's state before a program uses it. Does nothing unless we are in the terminal's foreground."""

    def __init__(self) -> None:
        self._modes = None
        with suppress(OSError, termios.error), _open_terminal() as terminal:
            if os.tcgetpgrp(terminal) == os.getpgrp():
                self._modes = termios.tcgetattr(terminal)

    def restore(self, *, was_interrupted: bool) -> None:
        """Take the terminal back. Also reset the screen if the program was interrupted, or has not cleaned up."""
        if self._modes is None:
            return
        old_handler = signal.signal(signal.SIGTTOU, signal.SIG_IGN)
        with suppress(OSError, termios.error), _open_terminal() as terminal:  # the terminal was closed
            # After Ctrl-Z and bg, leave the terminal to its new owner.
            if not _is_other_live_group(os.tcgetpgrp(terminal)):
                if was_interrupted or termios.tcgetattr(terminal) != self._modes:
                    write_if_terminal(reset_all_modes())
                termios.tcsetattr(terminal, termios.TCSANOW, self._modes)
                os.tcsetpgrp(terminal, os.getpgrp())
        signal.signal(signal.SIGTTOU, old_handler)


def _is_other_live_group(group: int) -> bool:
    return group != os.getpgrp() and any(process.group == group and not process.zombie for process in scan().values())
