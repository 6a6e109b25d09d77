"""What the presenter types while the screen is hidden is not shown to the viewers afterwards."""

import ast
import asyncio
import os
import pty
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

import swarmtui
from swarmtui.console.actions.dispatch import CommandResult
from swarmtui.console.share.presenter import Share
from swarmtui.console.share.text_field import TextField
from swarmtui.console.terminal.typed_ahead import take_typed_keys
from swarmtui.interpreter.answer import Answer
from tests.console.support.driver import press, settle, until

SECRET = "hunter2"
COMMAND = f"kv get {SECRET}"


async def hide_and_type(app, pilot, line: str) -> None:
    app.share = Share("http://127.0.0.1:1/path", Mock(viewers=0), Mock())
    await pilot.press("ctrl+o")
    app.action_command(line)


async def show_again(app, pilot) -> str:
    await pilot.press("ctrl+o")
    await until(app, pilot, lambda: not app.share.is_hidden)
    return await press(app, pilot)


@pytest.mark.slow
@pytest.mark.parametrize("answer", [Answer(0, ("7",)), Answer(1, error=f"bad {SECRET}"), Answer(0, ("a b", SECRET))])
def test_a_command_and_its_result_are_gone_when_the_screen_returns(ui, answer):
    async def scene(app, cluster, pilot):
        cluster.answers[COMMAND] = answer
        await hide_and_type(app, pilot, COMMAND)
        await pilot.press("enter")
        await settle(app, pilot)
        assert cluster.ran == [tuple(COMMAND.split())]
        screen = await show_again(app, pilot)
        assert SECRET not in screen
        assert "replay write" not in screen
        assert SECRET not in await press(app, pilot, "colon", "up")

    ui(scene, toasts=True)


@pytest.mark.slow
def test_a_line_that_was_not_entered_is_gone_too(ui):
    async def scene(app, cluster, pilot):
        await hide_and_type(app, pilot, COMMAND)
        assert SECRET not in await show_again(app, pilot)

    ui(scene)


@pytest.mark.slow
@pytest.mark.parametrize("line", [COMMAND, f"status; {COMMAND}", f"status; theme {SECRET}"])
def test_a_command_that_ends_later_says_only_how_it_ended(ui, line):
    async def scene(app, cluster, pilot):
        may_end = asyncio.Event()

        async def run(words):
            await may_end.wait()
            return Answer(1, error=f"cannot {' '.join(words)}")

        cluster.run = run
        await hide_and_type(app, pilot, line)
        await pilot.press("enter")
        assert SECRET not in await show_again(app, pilot)
        may_end.set()
        await settle(app, pilot)
        screen = await press(app, pilot)
        assert SECRET not in screen
        assert "a hidden command has failed" in screen

    ui(scene, toasts=True)


@pytest.mark.slow
def test_the_same_command_is_shown_once_it_is_typed_in_public(ui):
    async def scene(app, cluster, pilot):
        await hide_and_type(app, pilot, COMMAND)
        await pilot.press("enter")
        await show_again(app, pilot)
        app.action_command(COMMAND)
        await pilot.press("enter")
        await settle(app, pilot)
        assert SECRET in await press(app, pilot)

    ui(scene)


@pytest.mark.slow
@pytest.mark.parametrize(
    "line", [f"kv put token {SECRET}", f"status && kv cas token 1 {SECRET}", f"offer n1 token {SECRET}", "kv delete a"]
)
def test_a_write_is_refused_until_the_screen_is_shown(ui, line):
    async def scene(app, cluster, pilot):
        await hide_and_type(app, pilot, line)
        assert "secret create" in await press(app, pilot, "enter")
        assert cluster.ran == []
        await show_again(app, pilot)
        app.action_command(line)
        await pilot.press("enter")
        await settle(app, pilot)
        assert cluster.ran

    ui(scene, toasts=True)


@pytest.mark.slow
@pytest.mark.parametrize("key", ["slash", "ctrl+f", "m"])
@pytest.mark.parametrize("is_opened_first", [False, True])
def test_a_filter_a_search_and_a_marker_are_refused(ui, key, is_opened_first):
    async def scene(app, cluster, pilot):
        app.share = Share("http://127.0.0.1:1/path", Mock(viewers=0), Mock())
        await press(app, pilot, "5", *((key, "ctrl+o") if is_opened_first else ("ctrl+o", key)))
        assert "show the screen first" in await press(app, pilot, *SECRET, "enter")
        assert SECRET not in await show_again(app, pilot)
        assert cluster.ran == []

    ui(scene, toasts=True)


@pytest.mark.slow
def test_an_answer_between_the_key_and_the_first_frame_is_not_shown(ui):
    async def scene(app, cluster, pilot):
        await hide_and_type(app, pilot, "")
        app.dispatcher.note_typed(COMMAND.split(), is_private=True)
        result = CommandResult(app.dispatcher.typed_invocation(COMMAND.split()), Answer(0, ("a b",)), 0.0)
        app.action_toggle_share()
        app.dispatcher.show_result(result, typed=True)
        await until(app, pilot, lambda: not app.share.is_hidden)
        assert SECRET not in await press(app, pilot)

    ui(scene, toasts=True)


@pytest.mark.slow
def test_a_notification_that_is_still_queued_at_the_key_is_not_shown(ui):
    async def scene(app, cluster, pilot):
        await hide_and_type(app, pilot, "")
        app.notify(SECRET)
        app.action_toggle_share()
        await until(app, pilot, lambda: not app.share.is_hidden)
        assert SECRET not in await press(app, pilot)

    ui(scene, toasts=True)


@pytest.mark.slow
def test_a_screen_that_begins_hidden_refuses_a_write_too(ui):
    async def scene(app, cluster, pilot):
        app.share = Share("http://127.0.0.1:1/path", Mock(viewers=0), Mock(), is_hidden=True)
        await app._start_sharing()
        app.action_command(f"kv put token {SECRET}")
        assert "secret create" in await press(app, pilot, "enter")

    ui(scene, toasts=True)


def test_every_text_field_forgets_what_is_typed_while_the_screen_is_hidden():
    editors = {"Input", "MaskedInput", "TextArea"}
    uses = set()
    for path in Path(swarmtui.__file__).parent.rglob("*.py"):
        source = path.read_text()
        if "textual.widgets" in source:
            for node in ast.walk(ast.parse(source)):
                made = node.bases if isinstance(node, ast.ClassDef) else [getattr(node, "func", None)]
                uses |= {path.name for name in made if name and ast.unparse(name).split(".")[-1] in editors}
    assert uses == {"text_field.py"}


@pytest.mark.slow
def test_a_text_field_keeps_only_what_was_typed_in_public(ui):
    async def scene(app, cluster, pilot):
        app.share = Share("http://127.0.0.1:1/path", Mock(viewers=0), Mock())
        field = TextField()
        await app.screen.mount(field)
        field.focus()
        await pilot.press("a", "ctrl+o", *SECRET)
        assert field.has_hidden_text
        await show_again(app, pilot)
        await pilot.press("end", "b")
        assert field.value == "ab"

    ui(scene)


@pytest.mark.slow
def test_a_recording_gets_no_name_while_the_screen_is_hidden(ui, tmp_path):
    async def scene(app, cluster, pilot):
        await hide_and_type(app, pilot, f"record {tmp_path / SECRET}")
        assert "show the screen first" in await press(app, pilot, "enter")
        assert app.state.recorder.path is None

    ui(scene, toasts=True)


@pytest.mark.slow
def test_a_public_filter_outlasts_the_hiding(ui):
    async def scene(app, cluster, pilot):
        app.share = Share("http://127.0.0.1:1/path", Mock(viewers=0), Mock())
        await press(app, pilot, "5", "slash", *"n1", "ctrl+o", *SECRET)
        assert SECRET not in await show_again(app, pilot)
        assert app.main_screen.current_list.filter == "n1"

    ui(scene)


def test_keys_that_were_pressed_between_two_lessons_are_taken_without_a_newline(monkeypatch):
    main, secondary = pty.openpty()
    with open(secondary) as terminal, open(main, "wb", buffering=0) as keyboard:
        monkeypatch.setattr(sys, "stdin", terminal)
        assert take_typed_keys() == b""
        keyboard.write(b".x")
        assert os.read(main, 1)  # the echo shows that the terminal has the keys
        assert take_typed_keys().startswith(b".")
