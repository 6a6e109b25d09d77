"""The demo tour plays by itself, loops, and stops for any key."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from swarmtui.cli.lesson import check_command
from swarmtui.commands.local.teaching.catalogue import load_tour
from swarmtui.commands.local.teaching.player import Player
from swarmtui.console.share.presenter import Share
from swarmtui.console.tour_app import TourApp
from tests.console.support.driver import press, resize
from tests.console.support.fake_cluster import ScriptedCluster
from tests.console.support.raw_input import MODIFIERS_ALONE, SHIFT_K, type_burst

pytestmark = pytest.mark.slow


def test_the_tour_loops_until_a_key_takes_over():
    cluster, tour, play = ScriptedCluster(), load_tour(check_command), AsyncMock()
    app = TourApp(
        cluster.manifest,
        cluster,
        tour,
        Player(AsyncMock()),
        play,
        loops=True,
        now=lambda: cluster.now,
        paint_interval_s=None,
    )

    def played():
        return [call.args[0] for call in play.call_args_list if call.args[0].run]

    async def let_time_pass():
        cluster.now += 10
        app.run_autoplay()
        await app.workers.wait_for_complete()

    async def watch():
        async with app.run_test(size=(80, 24)) as pilot:
            while played().count(tour.steps[0]) < 2:
                await let_time_pass()
            assert played() == [*tour.steps, tour.reset, tour.steps[0]]
            await pilot.press("?")
            assert app.screen is app.main_screen
            page = app.course.page
            for _ in range(3):
                await let_time_pass()
            assert app.course.page is page
            await pilot.press("?")
            assert app.screen is not app.main_screen

    asyncio.run(watch())


def playing_tour() -> TourApp:
    cluster = ScriptedCluster()
    return TourApp(
        cluster.manifest,
        cluster,
        load_tour(check_command),
        Player(AsyncMock()),
        AsyncMock(),
        now=lambda: cluster.now,
        paint_interval_s=None,
    )


@pytest.mark.parametrize(
    "bursts",
    [["x", ":", *"status"], ["x:status"], ["K", "\x1b[200~:status\x1b[201~"], ["\x1b[200~:stat\x1b[201~", "us"]],
)
def test_the_key_that_stops_the_tour_is_not_typed(bursts):
    app = playing_tour()

    async def take_over():
        async with app.run_test(size=(80, 24)):
            for burst in bursts:
                await type_burst(app, burst)
            assert app.focused.value == "status"
            assert not app.autoplay.is_playing

    asyncio.run(take_over())


def test_the_steps_about_tasks_give_the_rows_of_the_log_to_the_cards():
    app = playing_tour()

    async def turn_to(text, pilot) -> str:
        while text not in app.course.page.text:
            app.action_turn_page(1)
            await app.workers.wait_for_complete()
        return await press(app, pilot)

    async def watch():
        async with app.run_test(size=(80, 24)) as pilot:
            await app.state.backend.wait_until_started()
            app.state.backend.open()
            await press(app, pilot, "x", "1")
            assert "Replicated log" in await turn_to("catches up", pilot)
            usual_height = app.main_screen.nodes.size.height
            for text in ("Watch its task leave", "Watch it spread"):
                assert "Replicated log" not in await turn_to(text, pilot)
                assert app.main_screen.nodes.size.height >= usual_height + 3
            assert "Replicated log" in await press(app, pilot, "1")
            assert "Replicated log" not in await press(app, pilot, "0")
            await resize(pilot, 80, 40)
            assert "Replicated log" in await press(app, pilot)
            await resize(pilot, 80, 24)
            assert "Replicated log" in await turn_to("A partition", pilot)

    asyncio.run(watch())


def test_a_modifier_alone_does_not_stop_the_tour():
    app = playing_tour()
    submitted = []
    app.action_submit = lambda command_name: submitted.append(command_name)

    async def take_over():
        async with app.run_test(size=(80, 24)):
            await type_burst(app, "".join(MODIFIERS_ALONE))
            assert app.autoplay.is_playing
            await type_burst(app, SHIFT_K)
            assert not app.autoplay.is_playing
            assert not submitted
            await type_burst(app, SHIFT_K)
            assert submitted == ["kill"]

    asyncio.run(take_over())


def test_the_first_ctrl_o_hides_a_shared_tour():
    app = playing_tour()
    app.share = Share("http://127.0.0.1:1/path", Mock(viewers=0), Mock())

    async def hide():
        async with app.run_test(size=(80, 24)) as pilot:
            while not app.query("ShareBar"):
                await pilot.pause()
            await pilot.press("ctrl+o")

    asyncio.run(hide())
    assert app.share.is_hidden
