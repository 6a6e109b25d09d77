"""Exits gracefully on a signal, and forces an exit if the terminal has closed.

By default the ENDING_SIGNALS would leave the terminal on the alternate screen, so they trigger a normal exit.

If the terminal closes, a failed write kills Textual's writer thread, and the event loop then blocks forever on that
thread's full queue. The thread's death is therefore treated as SIGHUP. The handlers are set with `signal.signal`, so
they run even while the loop is blocked. An alarm kills the process after LEAVE_SECONDS.
"""

import os
import signal
import threading
from collections.abc import Callable
from types import FrameType

ENDING_SIGNALS = (signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT)
LEAVE_SECONDS = 5  # longer than the backend needs to stop


def leave_on_signals(leave: Callable[[int], object]) -> Callable[[], None]:
    """Call `leave(signal number)` on the ENDING_SIGNALS, and return a function that restores the previous handlers.

    `leave` runs inside a signal handler, so it must not block.
    """
    if threading.current_thread() is not threading.main_thread():
        return lambda: None  # only the main thread can set handlers; tests may use another

    def on_signal(number: int, frame: FrameType | None) -> None:
        signal.alarm(LEAVE_SECONDS)  # SIGALRM has no handler, so it kills the process
        leave(number)

    previous_handlers = {number: signal.signal(number, on_signal) for number in ENDING_SIGNALS}

    def restore_handlers() -> None:
        for number, handler in previous_handlers.items():
            signal.signal(number, handler)

    return restore_handlers


def send_sighup_on_terminal_loss() -> None:
    """Send SIGHUP to this process if a failed write kills Textual's writer thread."""
    previous_hook = threading.excepthook

    def on_thread_exception(problem: threading.ExceptHookArgs) -> None:
        if isinstance(problem.exc_value, OSError) and problem.thread is not None and problem.thread.name == WRITER:
            os.kill(os.getpid(), signal.SIGHUP)
        else:
            previous_hook(problem)

    threading.excepthook = on_thread_exception


WRITER = "textual-output"  # the name of Textual's writer thread
