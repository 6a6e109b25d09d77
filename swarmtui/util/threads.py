"""Runs blocking work in a thread, with a fallback when no thread can be started.

At `pids.max`, `TasksMax` or `ulimit -u` it has none, and any program on this machine may have taken the last. What is
short enough to be done in place is then done in place: a loop that stands still for a moment is no reason to end anything.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar, TypeVarTuple

import trio

T = TypeVar("T")
Arguments = TypeVarTuple("Arguments")


async def run_in_thread(function: Callable[[*Arguments], T], *arguments: *Arguments) -> T:
    """As `trio.to_thread.run_sync`; in place where no thread can be had. Not for what may wait for ever."""
    began = False

    def work() -> T:
        nonlocal began
        began = True
        return function(*arguments)

    try:
        return await trio.to_thread.run_sync(work)
    except RuntimeError:  # "can't start new thread"
        if began:
            raise
    return work()
