"""The `:` line runs several commands in order."""

import pytest

from swarmtui.console.modals.confirm import Confirm
from swarmtui.console.panes.bars.command_line import CommandLine
from swarmtui.interpreter.answer import Answer
from tests.console.support.driver import settle, wait_for_dialog, wait_for_text

pytestmark = pytest.mark.slow


def enter(app, line: str) -> None:
    app.on_command_line_entered(CommandLine.Entered(line))


def commands_run(cluster) -> list[str]:
    return [" ".join(words) for words in cluster.ran]


def test_a_failure_skips_commands_up_to_the_next_semicolon_and_stays_visible(ui):
    async def scene(app, cluster, pilot):
        cluster.answers |= {"kv get a": Answer(1, error="no such key: a"), "kv get b": Answer(0, ("2",))}
        enter(app, "kv get a && kill n4 && kill n5; theme none && kill n3; kv get b && kv get b")
        screen = await wait_for_text(app, pilot, "b is 2")
        assert commands_run(cluster) == ["kv get a", "kv get b", "kv get b"]
        assert "no such key: a" in screen
        assert "unknown theme" in screen

    ui(scene)


@pytest.mark.parametrize(("key", "later_commands"), [("n", []), ("y", ["kill n5 n3", "heal"])])
def test_each_command_asks_its_own_question_and_declining_ends_the_line(ui, key, later_commands):
    async def scene(app, cluster, pilot):
        enter(app, "kill n4; kill n5 n3; heal")
        await wait_for_dialog(app, pilot, Confirm)
        assert app.screen.question.title == "Kill n5 n3?"
        await pilot.press(key)
        await settle(app, pilot)
        assert commands_run(cluster)[1:] == later_commands

    ui(scene)


def test_a_read_only_console_ends_the_line_at_a_change(ui):
    async def scene(app, cluster, pilot):
        enter(app, "status; kill n5; status")
        await settle(app, pilot)
        await wait_for_text(app, pilot, "read-only: kill changes the cluster")
        assert commands_run(cluster) == ["status"]

    ui(scene, toasts=True, watch=True)
