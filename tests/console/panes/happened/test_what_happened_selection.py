"""A row of "What happened" can be selected, so that `I` replays it."""

import pytest

from tests.console.support.driver import press
from tests.console.support.scenes import run_for
from tests.console.support.screen_helpers import click

pytestmark = pytest.mark.slow


async def kill_in_turn(app, cluster, *nodes: str) -> None:
    for node in nodes:
        cluster.apply_command("kill", node)
        await run_for(app, cluster, 6)


@pytest.mark.parametrize("keys", [(), ("3",), ("v",)], ids=["framed", "as a notice", "services layout"])
def test_keys_select_an_earlier_row_and_replay_it(ui, keys):
    async def scene(app, cluster, pilot):
        await kill_in_turn(app, cluster, "n4", "n5")
        await press(app, pilot, *keys)
        before = app.main_screen.current_pane
        screen = await press(app, pilot, "6", "down", "K", "colon", "escape")
        assert any("▸" in row and "n4 killed" in row for row in screen.splitlines())
        assert "I replay" in screen
        assert cluster.ran == []
        await press(app, pilot, "I")
        assert "n4" in app.view().story.story.title
        await press(app, pilot, "space", "escape")
        assert app.main_screen.current_pane is before

    ui(scene)


def test_a_clicked_row_stays_selected_when_another_is_added(ui):
    async def scene(app, cluster, pilot):
        await press(app, pilot, "6")
        assert app.main_screen.current_pane is app.main_screen.nodes  # there is no row yet
        await kill_in_turn(app, cluster, "n4", "n5")
        await click(app, pilot, "n4 killed")
        await kill_in_turn(app, cluster, "n6")
        await press(app, pilot, "I")
        assert "n4" in app.view().story.story.title

    ui(scene, (160, 48))
