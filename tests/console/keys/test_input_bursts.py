"""Input may arrive faster than the screen follows. Textual's pilot waits after each key, so these tests bypass it."""

import asyncio
import random
from unittest.mock import Mock

import pytest
from textual import events
from textual.geometry import Size
from textual.keys import key_to_character

from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.keys.table import KEYS, MOVE_KEYS
from swarmtui.console.modals.partition import Partition
from swarmtui.console.modals.stop_or_leave import StopOrLeave
from swarmtui.console.modals.text import TextPage
from tests.console.support.driver import resize, until, wait_for_text
from tests.console.support.raw_input import MODIFIERS_ALONE, type_burst, wait_until_read

# These keys quit, write files or start other programs.
LEFT_OUT = {"q", "o", "c", "A", "E", "U", "ctrl+x", "ctrl+s", "ctrl+r", "ctrl+z"}
BINDINGS = [*(key.key for key in KEYS), *(keys for keys, _ in MOVE_KEYS), "0"]
ALL_KEYS = sorted({key for keys in BINDINGS for key in keys.split(",")} - LEFT_OUT)
DIALOG_KEYS = ["K", "X", "e", "d", "question_mark", "enter", "y", "escape", "escape", "escape"]
SIZES = [(80, 24), (80, 24), (120, 36), (60, 16), (50, 12), (3, 2)]
BURST_LENGTH = 25


def send_key(app, key: str) -> None:
    app.post_message(events.Key(key, key_to_character(key)))


def send_mouse(app, dice: random.Random, *kinds: type[events.MouseEvent]) -> None:
    x = dice.randrange(app.size.width)
    y = dice.randrange(app.size.height)
    for kind in kinds:
        app.post_message(kind(None, x, y, 0, 0, button=1, shift=False, meta=False, ctrl=False))


def send_random_input(app, dice: random.Random) -> None:
    (kind,) = dice.choices(["key", "dialog key", "click", "drag", "wheel", "resize"], weights=[9, 6, 3, 1, 1, 1])
    match kind:
        case "key":
            send_key(app, dice.choice(ALL_KEYS))
        case "dialog key":
            send_key(app, dice.choice(DIALOG_KEYS))
        case "click":
            send_mouse(app, dice, events.MouseDown, events.MouseUp)
        case "drag":
            send_mouse(app, dice, events.MouseDown)
            send_mouse(app, dice, events.MouseMove, events.MouseUp)
        case "wheel":
            send_mouse(app, dice, dice.choice([events.MouseScrollUp, events.MouseScrollDown]))
        case "resize":
            size = Size(*dice.choice(SIZES))
            app.post_message(events.Resize(size, size))


async def pass_turns(turns: int) -> None:
    """Let the event loop run this many times. Opening a dialog takes several turns."""
    for _ in range(turns):
        await asyncio.sleep(0)


@pytest.mark.parametrize(
    ("seed", "bursts"),
    [
        *(pytest.param(seed, 6, marks=pytest.mark.slow) for seed in range(2)),
        *(pytest.param(seed, 20, marks=pytest.mark.soak) for seed in range(2, 16)),
    ],
)
def test_the_console_still_responds_after_bursts_of_random_input(ui, seed: int, bursts: int) -> None:
    dice = random.Random(seed)

    async def scene(app, cluster, pilot):
        app.action_leave = lambda: None  # a click may hit "q quit"
        cluster.apply_command("kill", "n1", "n2")  # there is an election to show, and the next kill needs a "yes"
        for _ in range(bursts):
            cluster.step(2 * dice.random(), writes=1)
            for _ in range(BURST_LENGTH):
                send_random_input(app, dice)
                await pass_turns(dice.choice([0, 0, 1, 3, 10, 30]))
            app.paint()
            await wait_until_read(app)
        await resize(pilot, 80, 24)
        await pilot.press("escape")
        await wait_until_read(app)
        await pilot.press(*["escape"] * len(app.screen_stack))
        await wait_until_read(app)
        assert app.screen is app.main_screen
        await pilot.press("colon", *"xyz")
        await wait_for_text(app, pilot, "xyz")

    ui(scene, toasts=True)


@pytest.mark.slow
@pytest.mark.parametrize(
    "make_dialog",
    [
        lambda app: StopOrLeave("demo"),
        lambda app: TextPage("A title", ["a line"]),
        lambda app: Partition(app.state.live_snapshot(), KeyTarget("node", "n1"), predicts=True),
    ],
    ids=["question", "page", "partition"],
)
def test_a_dialog_takes_keys_while_it_opens(ui, make_dialog) -> None:
    async def scene(app, cluster, pilot):
        for keys in (["escape"], ["right", "escape"]):
            for key in keys:
                send_key(app, key)
            app.push_screen(make_dialog(app))  # before the application reads the keys
            await until(app, pilot, lambda: app.screen is app.main_screen)

    ui(scene)


@pytest.mark.slow
def test_a_late_click_on_a_closed_page_does_not_open_the_next_one(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("e")
        page = app.screen
        page.action_leave()
        page.action_next()
        assert app.screen_stack == [app.main_screen]

    ui(scene)


@pytest.mark.slow
def test_a_click_on_a_notification_that_has_just_gone_is_ignored(ui) -> None:
    async def scene(app, cluster, pilot):
        app.notify("a notification")
        await wait_for_text(app, pilot, "a notification")
        toast = app.screen.query_one("Toast")
        x, y = toast.content_region.offset
        with app.batch_update():  # delays the next layout
            await toast.remove()
            app.post_message(events.MouseDown(None, x, y, 0, 0, button=1, shift=False, meta=False, ctrl=False))
            await wait_until_read(app)
        assert app.main_screen.current_pane is app.main_screen.nodes

    ui(scene, toasts=True)


@pytest.mark.slow
def test_a_modifier_alone_does_not_keep_a_question_from_being_declined(ui) -> None:
    async def scene(app, cluster, pilot):
        cluster.apply_command("kill", "n1", "n2")
        cluster.step(2)
        app.push_screen = Mock(wraps=app.push_screen)
        await type_burst(app, ":kill n3\r" + "".join(MODIFIERS_ALONE) + "n")
        app.push_screen.assert_called_once()
        assert app.screen is app.main_screen

    ui(scene)
