"""A key too many, or a message at the wrong time, does no harm while a replay is shown to an audience."""

import pytest

from swarmtui.console.story_player import STEP_S
from tests.console.support.driver import press, wait_for_text
from tests.console.support.scenes import run_for

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("scripted_story")]


async def kill_leader(app, cluster) -> None:
    await run_for(app, cluster, 7)
    cluster.apply_command("kill", "n1")
    await run_for(app, cluster, 2)


def test_paging_does_not_select_another_node_but_home_and_end_do(ui):
    async def scene(app, cluster, pilot):
        await kill_leader(app, cluster)
        await press(app, pilot, "home", "right", "I")
        while app.state.story_player.frame is not None:
            await press(app, pilot, "pagedown")
        for key in ("pagedown", "pageup"):
            assert "K kill n2" in await press(app, pilot, key)
        await press(app, pilot, "end")
        assert app.main_screen.target.name == app.view().snapshot.nodes[-1].name
        await press(app, pilot, "home")
        assert app.main_screen.target.name == "n1"

    ui(scene)


def test_a_replay_returns_to_the_held_view_however_it_ends(ui):
    async def scene(app, cluster, pilot):
        await kill_leader(app, cluster)
        held = await press(app, pilot, "space")
        assert "HELD" in held
        assert "step 1 of" in await press(app, pilot, "I")
        assert await press(app, pilot, "escape") == held
        assert await press(app, pilot, "I", "pagedown", "I", "escape") == held
        await press(app, pilot, "I")
        while app.state.story_player.frame is not None:
            cluster.step(STEP_S + 0.01)
            app.paint()
        assert "HELD" in await press(app, pilot)

    ui(scene)


@pytest.mark.parametrize(("key", "keys_shown"), [("I", "PgDn next"), ("space", "space live")])
def test_a_message_does_not_cover_the_keys_of_a_replay_or_a_held_view(ui, key, keys_shown):
    async def scene(app, cluster, pilot):
        await kill_leader(app, cluster)
        await press(app, pilot, key)
        app.notify("a late result")
        assert keys_shown in await wait_for_text(app, pilot, "a late result")

    ui(scene, toasts=True)


def test_the_next_step_closes_a_message_that_covers_its_sentence(ui):
    async def scene(app, cluster, pilot):
        await kill_leader(app, cluster)
        await press(app, pilot, "I")
        app.notify("a late result")
        await wait_for_text(app, pilot, "a late result")
        assert "a late result" not in await press(app, pilot, "pagedown")

    ui(scene, toasts=True)
