"""A fixture that runs a trio test in virtual time, where a bound is exact however busy the machine is.

The clock jumps whenever all tasks wait, so nothing that the test waits for may be in another thread or process.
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
def virtual_time(autojump_clock: trio.testing.MockClock) -> Iterator[trio.testing.MockClock]:
    """Like `autojump_clock`, but the `time` module follows the clock, and the work of threads takes no time."""
    wall_start = time.time()
    monotonic_start = time.monotonic()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(time, "time", lambda: wall_start + autojump_clock.current_time())
        patch.setattr(time, "monotonic", lambda: monotonic_start + autojump_clock.current_time())
        patch.setattr(trio.to_thread, "run_sync", run_inline)
        yield autojump_clock
