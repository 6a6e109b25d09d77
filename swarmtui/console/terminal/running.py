"""Runs an application on the user's terminal, so that neither stray input nor an error leaves a screen of garbage."""

import asyncio
import contextlib
import io
import os
import signal
import termios
from collections.abc import Iterator

from rich.console import Console
from textual.app import App
from textual.drivers.linux_driver import LinuxDriver

from swarmtui.console.terminal.hangup import send_sighup_on_terminal_loss
from swarmtui.console.terminal.textual_internals import WindowSizeDriver, is_in_application_mode, unhandled_error
from swarmtui.util.window import window_size

STANDARD_OUTPUT = 1
STANDARD_ERROR = 2


class TolerantDriver(WindowSizeDriver):
    """Survives SIGSTOP and stray input."""

    def start_application_mode(self) -> None:
        # Any thread may receive SIGCONT, but its handler runs only once the main thread wakes. asyncio wakes for every
        # signal as soon as it handles one, and SIGURG is otherwise ignored.
        asyncio.get_running_loop().add_signal_handler(signal.SIGURG, lambda: None)
        super().start_application_mode()  # type: ignore[no-untyped-call]

    def resume_application_mode(self) -> None:
        """Set the terminal up again, for example after SIGCONT.

        SIGSTOP leaves no chance to restore the terminal. Textual's own driver would then set it up a second time, and
        take the raw mode for the one to restore.
        """
        if is_in_application_mode(self):
            # Not in the signal handler, which may have interrupted a write to the terminal.
            asyncio.get_running_loop().call_soon_threadsafe(self._restart_application_mode)
        else:
            super().resume_application_mode()

    def _restart_application_mode(self) -> None:
        if not is_in_application_mode(self):
            return
        try:
            is_in_background = os.tcgetpgrp(self.fileno) != os.getpgrp()
        except OSError:  # the terminal is gone, or has no job control
            return
        if is_in_background:  # the shell has taken the terminal, so wait for its `fg`
            os.kill(os.getpid(), signal.SIGSTOP)
        else:
            self.suspend_application_mode()
            super().resume_application_mode()

    def run_input_thread(self) -> None:
        """Ignore input that is not UTF-8, such as an old-style mouse report. Textual's own driver ends on it."""
        while True:
            try:
                return super().run_input_thread()
            except UnicodeDecodeError:
                # The rest of a report or of pasted text must not be taken for keys.
                with contextlib.suppress(termios.error):
                    termios.tcflush(self.fileno, termios.TCIFLUSH)


def run_on_terminal(app: App[int]) -> None:
    """Run the application until it exits. An unexpected error is raised once the terminal has been restored."""
    if app.driver_class is LinuxDriver:
        app.driver_class = TolerantDriver
    app.console.width, app.console.height = window_size()  # applies until the driver has reported the size
    # Textual would print the error itself: several screens, with local variables that may hold secrets.
    printed = io.StringIO()
    app.error_console = Console(file=printed)
    send_sighup_on_terminal_loss()
    with _standard_error_on_terminal():
        app.run()
    if (error := unhandled_error(app)) is not None:
        raise error
    if printed.getvalue():  # its input thread reports a failure only as text
        error = RuntimeError("the terminal could not be read")
        error.add_note(printed.getvalue())
        raise error


@contextlib.contextmanager
def _standard_error_on_terminal() -> Iterator[None]:
    """Suspend a redirection of standard error, because Textual draws there."""
    if os.isatty(STANDARD_ERROR):
        yield
        return
    redirected = os.dup(STANDARD_ERROR)
    os.dup2(STANDARD_OUTPUT, STANDARD_ERROR)
    try:
        yield
    finally:
        os.dup2(redirected, STANDARD_ERROR)
        os.close(redirected)
