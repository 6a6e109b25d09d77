"""Detects that the process was paused or the machine slept, by measuring how late a timer fires."""

from __future__ import annotations

from collections.abc import Callable

import trio

CHECK_INTERVAL_S = 0.25


async def watch_gaps(longest_s: float, on_gap: Callable[[float], None]) -> None:
    """Call `on_gap` with the length of each gap of more than `longest_s` in which this process did not run."""
    while True:
        due = trio.current_time() + CHECK_INTERVAL_S
        await trio.sleep_until(due)
        late_s = trio.current_time() - due
        if late_s > longest_s:
            on_gap(late_s)
