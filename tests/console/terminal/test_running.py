"""An application on a real terminal survives stray bytes, and restores the terminal before an error is reported."""

import os
import pty
import select
import signal
import subprocess
import sys
import termios
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil
import pytest

from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

PROGRAM = """
import os
os.login_tty(0)
if os.environ["ERRORS"]:
    os.dup2(os.open(os.environ["ERRORS"], os.O_WRONLY | os.O_CREAT), 2)
from textual.app import App
from textual.widgets import Static
from swarmtui.console.terminal.running import run_on_terminal

class Page(Static):
    def render(self):
        return ["waiting", "pressed"][self.app.page]

class Pages(App):
    page = 0
    def compose(self):
        yield Page()
    def on_key(self, event):
        self.page = {"p": 1, "x": 2}[event.key]
        self.query_one(Page).refresh()

try:
    run_on_terminal(Pages())
except IndexError:
    os.write(2, b"an error")
    print("the caller reports it")
"""
ENTER_ALTERNATE_SCREEN = b"\x1b[?1049h"
LEAVE_ALTERNATE_SCREEN = b"\x1b[?1049l"


class Terminal:
    def __init__(self, descriptor: int, pid: int) -> None:
        self.process = psutil.Process(pid)
        self.descriptor, self.output = descriptor, b""

    def type_until(self, keys: bytes, text: bytes) -> None:
        def has_appeared() -> bool:
            os.write(self.descriptor, keys)
            with suppress(OSError):  # the program has exited
                while select.select([self.descriptor], [], [], 0.05)[0] and (data := os.read(self.descriptor, 65536)):
                    self.output += data
            return text in self.output

        wait_for(has_appeared, f"{text!r} on the terminal")


@pytest.fixture
def terminal() -> Iterator[Terminal]:
    with running() as terminal:
        yield terminal


@contextmanager
def running(error_file: str = "") -> Iterator[Terminal]:
    main, side = pty.openpty()
    termios.tcsetwinsize(side, (24, 80))
    environment = {**os.environ, "TERM": "xterm", "ERRORS": error_file}
    process = subprocess.Popen([sys.executable, "-c", PROGRAM], stdin=side, env=environment)
    try:
        terminal = Terminal(main, process.pid)
        terminal.type_until(b"", b"waiting")
        yield terminal
    finally:
        process.kill()
        process.wait()
        os.close(side)
        os.close(main)


def test_bytes_that_are_not_utf_8_are_ignored(terminal: Terminal) -> None:
    os.write(terminal.descriptor, b"\x1b[MC\x900")
    terminal.type_until(b"p", b"pressed")  # repeated, because a key that is read with the stray byte is dropped too


def test_an_error_while_drawing_restores_the_terminal_and_prints_nothing(terminal: Terminal) -> None:
    os.write(terminal.descriptor, b"x")
    terminal.type_until(b"", b"the caller reports it")
    assert b"IndexError" not in terminal.output
    assert LEAVE_ALTERNATE_SCREEN in terminal.output
    assert termios.tcgetattr(terminal.descriptor)[3] & termios.ECHO


@pytest.mark.parametrize("stop", [signal.SIGSTOP, signal.SIGTSTP])
def test_the_terminal_is_restored_after_the_program_was_stopped_and_continued(terminal: Terminal, stop: int) -> None:
    terminal.process.send_signal(stop)
    wait_for(lambda: terminal.process.status() == psutil.STATUS_STOPPED, "the stop")
    terminal.output = b""
    terminal.process.send_signal(signal.SIGCONT)
    terminal.type_until(b"", ENTER_ALTERNATE_SCREEN)
    terminal.type_until(b"x", b"the caller reports it")
    assert termios.tcgetattr(terminal.descriptor)[3] & termios.ECHO


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux sends a signal to a thread by its ID")
def test_an_idle_application_handles_a_signal_that_another_thread_receives(terminal: Terminal) -> None:
    main_thread = terminal.process.pid
    other_thread = next(thread.id for thread in terminal.process.threads() if thread.id != main_thread)
    terminal.output = b""
    os.kill(other_thread, signal.SIGCONT)
    terminal.type_until(b"", ENTER_ALTERNATE_SCREEN)


def test_with_standard_error_redirected_the_screen_is_on_the_terminal(tmp_path: Path) -> None:
    with running(str(tmp_path / "errors")) as terminal:
        os.write(terminal.descriptor, b"x")
        terminal.type_until(b"", b"the caller reports it")
    assert (tmp_path / "errors").read_text() == "an error"
