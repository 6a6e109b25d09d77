"""A user who presses keys, clicks and resizes the window at random."""

import asyncio
import random
from collections.abc import Sequence

from textual import events
from textual.geometry import Size
from textual.keys import _character_to_key

from tests.bench.frames.camera import Camera

SIZES = ((80, 24), (80, 24), (100, 30), (120, 36), (160, 48), (64, 20))
TOO_SMALL = (50, 12)
PAUSES_S = (0, 0, 0, 0.01, 0.03, 0.05, 0.12, 0.12, 0.3)  # after a pause of 0, the next input comes before any repaint
BUTTON_LEFT = 1

# Each entry is a few keys, which are separated by spaces. The keys that quit or start a program are left out.
MOVES = ("up", "down", "down", "down down", "left", "right", "right", "pageup", "pagedown", "home", "end")
PANES = (*"0123456", "tab", "tab", "shift+tab", "l", "l", "f", "v", "escape", "escape", "escape", "l escape", "6 I")
TEXTS = ("/ w e b enter", "/ n 2", "/ ctrl+u enter", "ctrl+f e enter", "n", "b", "x down", "x up up c", ": k tab")
VIEWS = (*"wyzpa<>edt?", "f5", "enter", "enter")
HISTORY = (*"iI[]{}", "space", "[ [ space", "i right right", "m a enter")
CHANGES = (*"KKKSPRRDXuHHB", "down K", "tab K", "N 3 enter", ": k v space p u t space a space b enter")
KEYS = (*MOVES, *MOVES, *PANES, *PANES, *TEXTS, *VIEWS, *HISTORY, *CHANGES)
IN_DIALOG = ("escape", "escape", "escape", "y", "enter", "down", "space enter")
IN_FIELD = ("escape", "escape", "enter", "1")


class User:
    """`own_keys` are a scene's further keys, which make up a fifth of the inputs."""

    def __init__(self, app, camera: Camera, chance: random.Random, own_keys: Sequence[str]) -> None:
        self._app = app
        self._camera = camera
        self._chance = chance
        self._own_keys = own_keys or KEYS

    async def act(self) -> None:
        is_held = self._app.state.held_view is not None and not self._app.IS_REPLAY
        weights = {
            self._press_any: 60,
            self._press_own: 20,
            self._click: 10,
            self._resize: 5,
            self._scroll: 3,
            self._drag: 2,
            self._go_live: 12 if is_held else 0,
        }
        (action,) = self._chance.choices(list(weights), list(weights.values()))
        await action()
        await asyncio.sleep(self._chance.choice(PAUSES_S))

    async def _press_any(self) -> None:
        if self._app.screen.is_modal:
            self._press(IN_DIALOG)
        elif self._app.screen.query("Input:focus"):
            self._press(IN_FIELD)
        else:
            self._press(KEYS)

    async def _press_own(self) -> None:
        if self._app.screen.is_modal or self._app.screen.query("Input:focus"):
            await self._press_any()
        else:
            self._press(self._own_keys)

    async def _go_live(self) -> None:
        self._press(["space"])

    def _press(self, choices: Sequence[str]) -> None:
        keys = self._chance.choice(choices)
        self._camera.inputs.append(keys)
        for key in keys.split():
            if len(key) == 1:
                self._send(events.Key(_character_to_key(key), key))
            else:
                self._send(events.Key(key, " " if key == "space" else None))

    async def _click(self) -> None:
        x, y = self._place()
        if self._chance.random() < 0.2:
            y = self._app.size.height - self._chance.choice((1, 2))  # the key bar and the tabs
        self._use_mouse(events.MouseDown, x, y)
        self._use_mouse(events.MouseUp, x, y)

    async def _scroll(self) -> None:
        self._use_mouse(self._chance.choice((events.MouseScrollUp, events.MouseScrollDown)), *self._place())

    async def _drag(self) -> None:
        x, y = self._place()
        self._use_mouse(events.MouseDown, x, y)
        self._use_mouse(events.MouseMove, x, max(0, y - 2))
        self._use_mouse(events.MouseUp, x, max(0, y - 2))

    def _place(self) -> tuple[int, int]:
        return self._chance.randrange(self._app.size.width), self._chance.randrange(self._app.size.height)

    def _use_mouse(self, kind: type[events.MouseEvent], x: int, y: int) -> None:
        self._camera.inputs.append(f"{kind.__name__} {x} {y}")
        self._send(kind(None, x, y, 0, 0, BUTTON_LEFT, shift=False, meta=False, ctrl=False))

    async def _resize(self) -> None:
        if self._chance.random() < 0.2:
            self._set_size(Size(*TOO_SMALL))
            await self._press_any()
            await asyncio.sleep(max(PAUSES_S))
        self._set_size(Size(*self._chance.choice(SIZES)))

    def _set_size(self, size: Size) -> None:
        self._camera.inputs.append(f"resize {size.width}x{size.height}")
        self._app._driver._size = size  # as the pilot does, whose pauses depend on the real CPU time
        self._send(events.Resize(size, size))

    def _send(self, event: events.Event) -> None:
        event.set_sender(self._app)
        self._app.post_message(event)
