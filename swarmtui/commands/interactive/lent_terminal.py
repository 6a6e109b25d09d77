"""Restores the terminal's foreground process group and modes, which a killed shell leaves changed."""

from __future__ import annotations

import os
import signal
import termios
from contextlib import suppress

from swarmtui.platforms.processes import scan


class SavedTerminal:
    """Saves the terminal's state before a program uses it. Does nothing unless we are in the terminal's foreground."""

    def __init__(self) -> None:
        self._modes = None
        with suppress(OSError, termios.error):
            if os.tcgetpgrp(0) == os.getpgrp():
                self._modes = termios.tcgetattr(0)

    def restore(self) -> None:
        if self._modes is None:
            return
        before = signal.signal(signal.SIGTTOU, signal.SIG_IGN)
        with suppress(OSError, termios.error):  # the terminal was closed
            if not _is_other_live_group(os.tcgetpgrp(0)):  # after Ctrl-Z and bg, leave the terminal to its new owner
                termios.tcsetattr(0, termios.TCSANOW, self._modes)
                os.tcsetpgrp(0, os.getpgrp())
        signal.signal(signal.SIGTTOU, before)


def _is_other_live_group(group: int) -> bool:
    return group != os.getpgrp() and any(one.group == group and not one.zombie for one in scan().values())
