"""Polls until a condition holds, and reports what it is waiting for."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import trio

from swarmtui.client.errors import Unknown

LOOK_S = 0.05
QUIET_S = 1.0  # before the first progress message
SAID_AGAIN_S = 3.0  # between progress messages; an unchanged one is not repeated

Say = Callable[[str], None]


def unheard(text: str) -> None:
    """Discard a progress message."""


async def wait_until(
    what: str,
    look: Callable[[], Awaitable[bool]],
    why_not: Callable[[], Awaitable[str]],
    timeout_s: float,
    say: Say = unheard,
) -> None:
    """Poll until `look` returns True. With a timeout of 0, return immediately.

    While waiting, pass the result of `why_not` to `say`. Raises Unknown on timeout, since the change itself continues.
    """
    if timeout_s <= 0:
        return
    says_at, said = trio.current_time() + QUIET_S, ""
    with trio.move_on_after(timeout_s):
        while True:
            if await look():
                return
            if trio.current_time() >= says_at:
                says_at = trio.current_time() + SAID_AGAIN_S
                reason = await why_not()
                line = f"waiting for {what}" + (f": {reason}" if reason else "")
                if line != said:
                    said = line
                    say(line)
            await trio.sleep(LOOK_S)
    raise Unknown(
        f"timed out after {timeout_s:g} s waiting for {said.removeprefix('waiting for ') or what}; "
        "the change continues in the background, see swarmtui raft state and "
        "swarmtui events --since 1m --no-follow --filter kind=node"
    )
