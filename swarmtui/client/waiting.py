"""Polls until a condition holds, and reports what it is waiting for."""

from collections.abc import Awaitable, Callable

import trio

from swarmtui.client.errors import Unknown

POLL_INTERVAL_S = 0.05
FIRST_PROGRESS_S = 1.0  # before the first progress message
PROGRESS_INTERVAL_S = 3.0  # between progress messages; an unchanged one is not repeated

OnProgress = Callable[[str], None]


def ignore_progress(text: str) -> None:
    """Discard a progress message."""


async def wait_until(
    goal: str,
    is_done: Callable[[], Awaitable[bool]],
    why_not: Callable[[], Awaitable[str]],
    timeout_s: float,
    say: OnProgress = ignore_progress,
) -> None:
    """Poll until `is_done` returns True. With a timeout of 0, return immediately.

    While waiting, pass the result of `why_not` to `say`. Raises Unknown on timeout, since the change itself continues.
    """
    if timeout_s <= 0:
        return
    progress_at = trio.current_time() + FIRST_PROGRESS_S
    last_line = ""
    with trio.move_on_after(timeout_s):
        while True:
            if await is_done():
                return
            if trio.current_time() >= progress_at:
                progress_at = trio.current_time() + PROGRESS_INTERVAL_S
                reason = await why_not()
                line = f"waiting for {goal}: {reason}" if reason else f"waiting for {goal}"
                if line != last_line:
                    last_line = line
                    say(line)
            await trio.sleep(POLL_INTERVAL_S)
    raise Unknown(
        f"timed out after {timeout_s:g} s waiting for {last_line.removeprefix('waiting for ') or goal}; "
        "the change continues in the background, see swarmtui raft state and "
        "swarmtui events --since 1m --no-follow --filter kind=node"
    )
