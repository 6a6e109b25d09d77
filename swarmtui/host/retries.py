"""Reports and retries the host's background work when it fails, because all nodes would stop if the host exited."""

import contextlib
import os
import traceback
from collections.abc import Awaitable, Callable

import trio

from swarmtui.host.events import EventRing
from swarmtui.objects.events import EventKind
from swarmtui.util.exception_groups import primary_error

FIRST_RETRY_S = 0.25  # the first retry delay, which doubles after each failure
RETRY_MAX_S = 30.0


async def retry_with_backoff(description: str, work: Callable[[], Awaitable[object]], events: EventRing) -> None:
    """Run `work` until it succeeds, with exponential backoff. `description` names it in the failure events."""
    pause_s = FIRST_RETRY_S
    while True:
        began = trio.current_time()
        error: BaseException | None = None
        try:
            await work()
        except* Exception as group:  # a cancellation in the same group still propagates
            _log_traceback(group)
            error = primary_error(group)
        if error is None:
            return
        if trio.current_time() - began > RETRY_MAX_S:
            pause_s = FIRST_RETRY_S
        events.emit(EventKind.HOST, f"{description} failed, retrying in {pause_s:g} s: {describe_error(error)}")
        await trio.sleep(pause_s)
        pause_s = min(2 * pause_s, RETRY_MAX_S)


def _log_traceback(error: BaseException) -> None:
    """Write the traceback to host.log, if the disk has room."""
    with contextlib.suppress(OSError):
        os.write(2, "".join(traceback.format_exception(error)).encode(errors="backslashreplace"))


def describe_error(error: BaseException) -> str:
    if isinstance(error, OSError):
        reason = error.strerror or str(error)
        return f"{error.filename}: {reason}" if error.filename else reason
    return f"{type(error).__name__}: {error}"
