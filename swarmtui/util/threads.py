"""Runs blocking work in a thread, with a fallback when no thread can be started.

Any program on the machine can exhaust `pids.max`, `TasksMax` or `ulimit -u`. Blocking the event loop briefly is then
better than failing.
"""

from collections.abc import Callable

import trio


async def run_in_thread[*Arguments, T](function: Callable[[*Arguments], T], *arguments: *Arguments) -> T:
    """Like `trio.to_thread.run_sync`, but run inline if no thread can be started. Use it only for short work."""
    was_called = False

    def call_function() -> T:
        nonlocal was_called
        was_called = True
        return function(*arguments)

    try:
        return await trio.to_thread.run_sync(call_function)
    except RuntimeError:  # "can't start new thread"
        if was_called:
            raise
    return call_function()
