"""Sends an application the bytes that a terminal would, without the pilot's wait after each key."""

import asyncio

from textual._xterm_parser import XTermParser

PATIENCE_S = 20

# As kitty's keyboard protocol reports them.
SHIFT = "\x1b[57441;2u"
SHIFT_K = f"{SHIFT}\x1b[107;2;75u"
MODIFIERS_ALONE = (
    *(f"\x1b[{code};2u" for code in range(57441, 57455)),  # Shift, Ctrl, Alt, Cmd, Hyper and Meta twice, and AltGr
    *(f"\x1b[{code}u" for code in range(57358, 57361)),  # Caps Lock, Scroll Lock and Num Lock
    "\x1b[57358;2u",  # Caps Lock while Shift is held
)


def send(app, typed: str) -> None:
    for event in XTermParser().feed(typed):
        app.post_message(event)


async def wait_until_read(app) -> None:
    """Wait until the application has read all input."""
    is_read = asyncio.Event()
    assert app.call_later(is_read.set), "the console has ended"
    await asyncio.wait_for(is_read.wait(), PATIENCE_S)


async def type_burst(app, typed: str) -> None:
    send(app, typed)
    await wait_until_read(app)
