"""Fixtures that run a trio test in virtual time, where a bound is exact however busy the machine is.

The clock jumps whenever all tasks wait, so a wait for another thread or process would reach any timeout.
The work of threads therefore runs inline, and a test must replace a process that it waits for with a timeout.
pytest-trio uses a clock only if the test itself has the fixture as a parameter.
"""

import time
from collections.abc import Iterator

import pytest
import trio
import trio.testing


async def run_inline(function, *arguments, **_):
    """Stand in for `trio.to_thread.run_sync`."""
    await trio.lowlevel.checkpoint()
    return function(*arguments)


@pytest.fixture
def autojump_clock() -> Iterator[trio.testing.MockClock]:
    """Replace pytest-trio's fixture with one in which the work of threads takes no time."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(trio.to_thread, "run_sync", run_inline)
        yield trio.testing.MockClock(autojump_threshold=0)


@pytest.fixture
def virtual_time(autojump_clock: trio.testing.MockClock) -> Iterator[trio.testing.MockClock]:
    """Like `autojump_clock`, but the `time` module follows the clock."""
    wall_start = time.time()
    monotonic_start = time.monotonic()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(time, "time", lambda: wall_start + autojump_clock.current_time())
        patch.setattr(time, "monotonic", lambda: monotonic_start + autojump_clock.current_time())
        yield autojump_clock
