"""Runs swarmtui on a pseudo-terminal and emulates its screen."""

import os
import pty
import select
import subprocess
import sys
import termios
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import psutil
import pyte
import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import PATIENCE_S, RealCluster, is_alive

_ON_ITS_TERMINAL = "import os, sys; os.login_tty(0); os.execv(sys.executable, [sys.executable, *sys.argv[1:]])"


class RealTerminal:
    def __init__(self, descriptor: int, pid: int, columns: int, rows: int) -> None:
        self.pid = pid
        self.bytes_read = 0
        self.forbidden_texts: tuple[str, ...] = ()  # no screen that is read may show one of these
        self._descriptor = descriptor
        self._screen = pyte.Screen(columns, rows)
        self._stream = pyte.ByteStream(self._screen)

    def read(self) -> str:
        """Process all pending output and return the screen's text."""
        with suppress(OSError):  # the program has exited
            while select.select([self._descriptor], [], [], 0.02)[0] and (data := os.read(self._descriptor, 65536)):
                self.bytes_read += len(data)
                self._stream.feed(data)
        screen = "\n".join(self._screen.display)
        if any(text in screen for text in self.forbidden_texts):
            pytest.fail(f"the screen shows one of {self.forbidden_texts}:\n{screen}")
        return screen

    def modes(self) -> tuple[object, ...]:
        """Return the terminal's settings, such as echo, and the modes that the output so far has switched on."""
        return termios.tcgetattr(self._descriptor), set(self._screen.mode)

    def wait_for_exit(self) -> None:
        process = psutil.Process(self.pid)
        wait_for(lambda: self.read() and not is_alive(process), "the command to exit")
        self.read()

    def discard(self) -> None:
        """Drop pending output without emulating it, for long benchmarks."""
        while select.select([self._descriptor], [], [], 0)[0]:
            os.read(self._descriptor, 65536)

    def seconds_until(self, keys: str, text: str) -> float:
        """Type the keys and return the seconds until the output that shows `text` arrives, for benchmarks."""
        assert text not in self.read()
        began = arrived = time.monotonic()
        os.write(self._descriptor, keys.encode())
        while text not in "\n".join(self._screen.display):
            assert time.monotonic() < began + PATIENCE_S, f"no {text!r} in\n{self.read()}"
            frame = b""  # emulated afterwards, so that the program is not blocked meanwhile
            while select.select([self._descriptor], [], [], 0.005)[0]:
                frame, arrived = frame + os.read(self._descriptor, 65536), time.monotonic()
            self._stream.feed(frame)
        return arrived - began

    def type(self, keys: str, *until: str, patience_s: float = PATIENCE_S) -> None:
        """Type the keys, then wait until the screen contains every text in `until`."""
        os.write(self._descriptor, keys.encode())
        try:
            wait_for(lambda: all(map(self.read().__contains__, until)), f"{until} on the screen", patience_s)
        except BaseException as error:
            error.add_note(self.read())
            raise


@contextmanager
def on_terminal(
    cluster: RealCluster, command: str, columns: int, rows: int, **variables: str
) -> Iterator[RealTerminal]:
    main, side = pty.openpty()
    termios.tcsetwinsize(side, (rows, columns))
    environment = {
        name: value for name, value in cluster.environment.items() if name not in ("NO_COLOR", "COLUMNS", "LINES")
    }
    environment |= {"TERM": "xterm-256color", "COLORTERM": "truecolor", "LANG": "C.UTF-8", **variables}
    argv = [sys.executable, "-c", _ON_ITS_TERMINAL, "-m", "swarmtui", *command.split()]
    process = subprocess.Popen(argv, stdin=side, cwd=cluster.directory, env=environment)
    os.close(side)
    try:
        yield RealTerminal(main, process.pid, columns, rows)
    finally:
        os.close(main)
        process.terminate()
        process.wait(PATIENCE_S)
