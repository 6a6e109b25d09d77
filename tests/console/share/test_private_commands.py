"""What the presenter types while the screen is hidden is not shown to the viewers afterwards."""

import asyncio
import os
import pty
import sys
from unittest.mock import Mock

import pytest

from swarmtui.console.actions.used_key import writes_of
from swarmtui.console.model.fold import Model
from swarmtui.console.share.presenter import Share
from swarmtui.console.share.private_commands import HIDDEN_ENTRY, PrivateCommands
from swarmtui.console.terminal.typed_ahead import take_typed_keys
from swarmtui.interpreter.answer import Answer
from tests.console.support.driver import press, settle, until
from tests.console.support.story_console import story_console
from tests.system.virtual.world import World, simulated

SECRET = "hunter2"
COMMAND = f"kv put token {SECRET}"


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
@pytest.mark.parametrize("line", [COMMAND, f"status; {COMMAND}"])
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
@simulated
async def test_no_report_of_a_hidden_write_reaches_the_model(world: World):
    async with story_console(world) as console:
        link = console.console.link
        await link.follow_key_in_trio("token")
        link.follow_messages(frozenset({"n1", "n2", "n3"}))
        await console.run(COMMAND)
        await console.run("kv cas token 1 public")  # is refused, and reports the value that it found
        await world.must("partition --yes n1")
        await console.run(f"offer n1 token {SECRET}", 3)
        await console.run("heal", 3)

    private = PrivateCommands()
    private.add(COMMAND.split(), writes_of(COMMAND.split()))
    observed = console.console.observed
    leaking = {type(seen).__name__ for _, seen in observed if SECRET in repr(seen)}
    assert leaking == {"LogSeen", "MessagesSeen", "ValueSeen", "EventSeen"}
    model = Model(console.console.model.manifest)
    for moment, seen in observed:
        assert SECRET not in repr(private.masked(seen))
        model.apply_observation(private.masked(seen), moment)
    texts = [entry.text for entry in model.log.nodes["n2"].lines.values()]
    assert HIDDEN_ENTRY in texts
    assert "no change: put token = public if version 1" in texts


def test_keys_that_were_pressed_between_two_lessons_are_taken_without_a_newline(monkeypatch):
    main, secondary = pty.openpty()
    with open(secondary) as terminal, open(main, "wb", buffering=0) as keyboard:
        monkeypatch.setattr(sys, "stdin", terminal)
        assert take_typed_keys() == b""
        keyboard.write(b".x")
        assert os.read(main, 1)  # the echo shows that the terminal has the keys
        assert take_typed_keys().startswith(b".")
