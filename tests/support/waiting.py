"""Polls a condition until it holds, and fails the test after a timeout."""

import time
from collections.abc import Callable

import pytest
import trio
import trio.testing

from tests.support.last_seen import last_seen

FIRST_INTERVAL_S, INTERVAL_MAX_S = 0.02, 0.3  # the interval doubles, because a poll may contact every node
TRIO_INTERVAL_S = 0.005
PATIENCE_S = 30.0  # ends a wait for an event that never comes; it says nothing about how soon the event is due
FOREVER_S = 3600.0  # for a timeout of the product that a test must not reach


def wait_for[T](
    poll: Callable[[], T], what: str, timeout_s: float = PATIENCE_S, interval_max_s: float = INTERVAL_MAX_S
) -> T:
    """Block until `poll` returns something true, and return it."""
    deadline, interval_s = time.monotonic() + timeout_s, FIRST_INTERVAL_S
    while not (seen := poll()):
        if time.monotonic() >= deadline:
            pytest.fail(f"timed out after {timeout_s:g} s waiting for {what}; {last_seen(poll)}")
        time.sleep(min(interval_s, interval_max_s))
        interval_s = min(2 * interval_s, interval_max_s)
    return seen


async def until[T](
    poll: Callable[[], T], what: str = "the condition", timeout_s: float = PATIENCE_S, *, settle: bool = False
) -> T:
    """Wait in trio until `poll` returns something true, and return it. `settle` polls only when all tasks are idle."""
    # A virtual sleep ends only when all tasks are idle, and a real pause would let the clock jump to the timeout.
    is_virtual = isinstance(trio.lowlevel.current_clock(), trio.testing.MockClock)
    pause = trio.testing.wait_all_tasks_blocked if settle and not is_virtual else trio.sleep
    with trio.move_on_after(timeout_s):
        while not (seen := poll()):
            await pause(TRIO_INTERVAL_S)
        return seen
    raise AssertionError(f"timed out after {timeout_s:g} s waiting for {what}; {last_seen(poll)}")
