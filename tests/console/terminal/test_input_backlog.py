"""Input that waits is handled before the next frame, but the screen does not stand still."""

import asyncio

import pytest
from textual import events
from textual._xterm_parser import XTermParser

from swarmtui.console.terminal import input_backlog
from swarmtui.console.terminal.input_backlog import InputBacklog
from tests.console.support.driver import shown, until, wait_for_text
from tests.console.support.raw_input import send

WHEEL_UP = "\x1b[<64;40;10M"
UP = "\x1b[A"
PATIENCE_S = 20


def test_text_is_taken_up_to_the_next_key_that_is_not_printable():
    first, second, third, enter, last = keys = list(XTermParser().feed("a c\rd"))
    backlog = InputBacklog()
    for key in keys:
        backlog.add(key)
    assert backlog.take(first)
    assert backlog.take_text() == " c"
    assert [backlog.take(key) for key in (second, third, enter, last)] == [False, False, True, True]
    assert not backlog


def test_steps_of_the_wheel_are_taken_together_only_in_one_direction_and_at_one_place():
    wheel_down = WHEEL_UP.replace("64", "65")
    elsewhere = wheel_down.replace("40", "41")
    steps = list(XTermParser().feed(WHEEL_UP * 2 + wheel_down + elsewhere))
    backlog = InputBacklog()
    for step in steps:
        backlog.add(step)
    assert [backlog.take_wheel_steps(step) for step in steps if backlog.take(step)] == [[steps[1]], [], []]


def watch_frames(app, on_frame) -> None:
    filter_update = app.filter_update

    def watch(update):
        on_frame()
        return filter_update(update)

    app.filter_update = watch


async def show_long_output(app, cluster, pilot) -> None:
    await pilot.press("4", "f")
    await wait_for_text(app, pilot, "GET / 200")
    cluster.print_lines(*(f"line {number}" for number in range(1000)))
    await wait_for_text(app, pilot, "line 999")


@pytest.mark.slow
@pytest.mark.parametrize(("typed", "rows"), [(WHEEL_UP, 3), (UP, 1)], ids=["wheel", "key"])
def test_a_burst_is_drawn_once_it_has_been_handled(ui, monkeypatch, typed, rows):
    monkeypatch.setattr(input_backlog, "FRAME_DELAY_MAX_S", 600)

    async def scene(app, cluster, pilot):
        await show_long_output(app, cluster, pilot)
        pane = app.main_screen.output_view
        newer_rows = []
        watch_frames(app, lambda: newer_rows.append(pane.count - pane.top - pane.window))
        send(app, typed * 200)
        await until(app, pilot, lambda: newer_rows)
        assert set(newer_rows) == {200 * rows}
        assert f"line {999 - 200 * rows} " in shown(app)

    ui(scene)


@pytest.mark.slow
def test_frames_are_drawn_while_input_keeps_coming(ui):
    async def scene(app, cluster, pilot):
        await show_long_output(app, cluster, pilot)
        frames = asyncio.Queue()
        watch_frames(app, lambda: frames.put_nowait(None))
        is_typing = True

        def type_on(message):
            if is_typing and isinstance(message, events.Key):
                app.post_message(events.Key(message.key, None))

        app.message_signal.subscribe(app, type_on, immediate=True)
        send(app, f"{UP}{UP}\x1b[B\x1b[B")
        for _ in range(3):
            await asyncio.wait_for(frames.get(), PATIENCE_S)
        is_typing = False

    ui(scene)


@pytest.mark.slow
def test_a_screenshot_in_the_middle_of_a_burst_is_taken_after_a_frame(ui, monkeypatch, tmp_path):
    monkeypatch.setattr(input_backlog, "FRAME_DELAY_MAX_S", 600)
    path = tmp_path / "screen.txt"

    async def scene(app, cluster, pilot):
        send(app, f"5f:save {path}\r{UP}{UP}")
        await until(app, pilot, path.exists)
        assert "Events" in path.read_text()
        assert "Commands" not in path.read_text()

    ui(scene)


@pytest.mark.slow
def test_escape_does_not_wait_for_a_notification_that_a_click_has_closed(ui):
    async def scene(app, cluster, pilot):
        await pilot.press("5", "f")
        app.notify("a notification")
        await wait_for_text(app, pilot, "a notification")
        x, y = app.screen.query_one("Toast").content_region.offset
        place = f"\x1b[<0;{x + 1};{y + 1}"
        send(app, f"{place}M{place}m{place}M{place}m\x1b[<64;{x + 1};{y + 1}M\x1b[27u")
        await until(app, pilot, lambda: not app.main_screen.navigation.is_full)
        assert "a notification" not in shown(app)

    ui(scene, toasts=True)
