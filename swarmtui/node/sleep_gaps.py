"""Detects that the process was paused or the machine slept, by measuring how late a timer fires."""

from __future__ import annotations

from collections.abc import Callable

import trio

LOOK_S = 0.25


async def watch_gaps(longest_s: float, tell: Callable[[float], None]) -> None:
    """Call `tell` with the length of each gap of more than `longest_s` in which this process did not run."""
    while True:
        asked = trio.current_time() + LOOK_S
        await trio.sleep_until(asked)
        late_s = trio.current_time() - asked
        if late_s > longest_s:
            tell(late_s)
