"""Opens the standard streams of a task's program, and the launcher's ends of them.

kind          stdin        stdout and stderr
""            /dev/null    a pipe each
"pipe"        a pipe       a pipe each
"terminal"    one pseudo-terminal for all three
"""

import contextlib
import os

from swarmtui.agent.launcher.attach import set_terminal_size

# The terminal's size until a client attaches
ROWS = 24
COLUMNS = 80

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Self


class Streams:
    """A context manager that opens the streams. On exit it closes all descriptors that were not taken."""

    def __init__(self, kind: object, owner: int = 0) -> None:
        self._kind = kind
        self._owner = owner  # the UID that the program switches to, or 0
        self.is_terminal = kind == "terminal"
        self.program_ends = (-1, -1, -1)  # the program's stdin (-1 for none), stdout and stderr
        self._outputs: dict[int, str] = {}
        self._stdin = -1
        self._opened: list[int] = []

    def __enter__(self) -> Self:
        try:
            if self.is_terminal:
                self._open_terminal()
            else:
                self._open_pipes()
            if self._owner:  # The program can open /dev/stderr only if its user owns the streams.
                for descriptor in set(self.program_ends) - {-1}:
                    with contextlib.suppress(OSError):  # Without CAP_CHOWN the descriptors still work.
                        os.fchown(descriptor, self._owner, -1)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for descriptor in self._opened:
            os.close(descriptor)
        self._opened.clear()

    def _open_terminal(self) -> None:
        launcher_end, program_end = self._track_descriptors(os.openpty())
        set_terminal_size(launcher_end, ROWS, COLUMNS)
        self._stdin = os.dup(launcher_end)
        self._opened.append(self._stdin)
        self._outputs = {launcher_end: "stdout"}
        self.program_ends = (program_end, program_end, program_end)

    def _open_pipes(self) -> None:
        out_read, out_write = self._track_descriptors(os.pipe())
        err_read, err_write = self._track_descriptors(os.pipe())
        stdin_read = -1
        if self._kind == "pipe":
            stdin_read, self._stdin = self._track_descriptors(os.pipe())
        self._outputs = {out_read: "stdout", err_read: "stderr"}
        self.program_ends = (stdin_read, out_write, err_write)

    def _track_descriptors(self, pair: tuple[int, int]) -> tuple[int, int]:
        self._opened += pair
        return pair

    def take_launcher_ends(self) -> tuple[dict[int, str], int]:
        """Keep the launcher's ends open. Return ({descriptor: output stream name}, stdin's descriptor or -1)."""
        for descriptor in (*self._outputs, self._stdin):
            if descriptor >= 0:
                os.set_blocking(descriptor, False)
                self._opened.remove(descriptor)
        return self._outputs, self._stdin
