"""Every dialog that a click opens can be finished with the mouse."""

import pytest

from tests.console.support.driver import settle
from tests.console.support.screen_helpers import click

pytestmark = pytest.mark.slow


def test_clicks_move_nodes_and_apply_or_cancel_a_partition(ui):
    async def scene(app, cluster, pilot):
        await click(app, pilot, "X partition")
        await click(app, pilot, "Cancel")
        assert app.screen is app.main_screen
        assert not cluster.ran
        await click(app, pilot, "X partition")
        await click(app, pilot, " n6    n7")
        await click(app, pilot, "Apply (enter)")
        assert cluster.ran == [("partition", "n1", "n6")]

    ui(scene)


def test_a_click_sends_a_write_to_the_leader_that_is_cut_off(ui):
    async def scene(app, cluster, pilot):
        cluster.values = {}
        await click(app, pilot, "X partition")
        await click(app, pilot, "Apply and write")
        assert ("offer", "n1", "colour", "red") in cluster.ran

    ui(scene)


def test_clicks_turn_and_close_a_page(ui):
    async def scene(app, cluster, pilot):
        await click(app, pilot, "? help")
        await click(app, pilot, "A cluster of nodes")
        assert app.screen is not app.main_screen
        await click(app, pilot, "esc ─")
        assert app.screen is app.main_screen
        cluster.apply_command("kill", "n1")
        await click(app, pilot, "e explain")
        first = app.screen
        await click(app, pilot, first.more_keys[0].label)
        assert app.screen not in (first, app.main_screen)
        await pilot.click(offset=(0, 23))
        await settle(app, pilot)
        assert app.screen is app.main_screen

    ui(scene)
