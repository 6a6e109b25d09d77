"""One key plays a story, by itself or at the speaker's pace, while the cluster keeps running."""

import asyncio

import attrs
import pytest

from swarmtui.client.recording_file import RecordingReader
from swarmtui.console.model.observations import EventSeen
from swarmtui.console.replay_app import ReplayApp
from swarmtui.console.story_player import MOTION_S, STEP_S
from swarmtui.raft.effects import Role
from tests.console.support.driver import on_cluster, press, wait_for_text
from tests.console.support.recordings import RECORDING
from tests.console.support.scenes import run_for
from tests.explain.facts import became

pytestmark = pytest.mark.slow


async def kill_leader(app, cluster) -> None:
    await run_for(app, cluster, 7)
    cluster.apply_command("kill", "n1")
    await run_for(app, cluster, 2)


@pytest.mark.parametrize("keys", [(), ("v",), ("5", "f")], ids=["Raft layout", "services layout", "full screen"])
def test_the_key_is_offered_after_a_kill_and_plays_the_election_on_the_cards(ui, keys):
    async def scene(app, cluster, pilot):
        await run_for(app, cluster, 7)
        assert "i replay" not in await press(app, pilot)
        cluster.apply_command("kill", "n1")
        await run_for(app, cluster, 2)
        assert "i replay" in await press(app, pilot, *keys)
        screens = [await press(app, pilot, "i")]
        while app.state.held_view is not None:
            cluster.step(STEP_S + 0.01, writes=1)
            screens.append(await press(app, pilot))
        assert "step 1 of" in screens[0]
        assert any("n3 won term" in screen for screen in screens)
        assert any("committed the first entry" in screen for screen in screens)
        assert "━ n3 ━" in screens[-2]
        assert "PAST" not in screens[-1]
        assert "space live" not in screens[-1]
        assert not cluster.ran

    ui(scene)


def test_any_other_move_of_the_view_ends_the_replay(ui):
    async def scene(app, cluster, pilot):
        await kill_leader(app, cluster)
        assert "space live" in await press(app, pilot, "i")
        assert "step 1 of" not in await press(app, pilot, "space")
        assert app.state.held_view is None
        await press(app, pilot, "i", "right_square_bracket")
        moment = app.state.held_view.moment
        await run_for(app, cluster, 20)
        assert app.state.held_view.moment == moment

    ui(scene)


def test_an_election_without_a_winner_is_not_replaced_by_an_older_one(ui):
    async def scene(app, cluster, pilot):
        await kill_leader(app, cluster)
        cluster.emit(EventSeen(attrs.evolve(became("n2", Role.CANDIDATE, term=20), time=cluster.now)))
        await press(app, pilot, "i")
        await wait_for_text(app, pilot, "term 20 has no winner yet; d draws its election")
        assert app.state.held_view is None

    ui(scene, toasts=True)


def test_page_down_and_page_up_step_and_hold_and_the_last_page_down_closes(ui):
    async def scene(app, cluster, pilot):
        await kill_leader(app, cluster)
        await press(app, pilot, "3", "down")
        selected = app.main_screen.target
        assert "step 3 of" in await press(app, pilot, "i", "pagedown", "pagedown")
        await run_for(app, cluster, round(3 * STEP_S))
        assert "step 3 of" in await press(app, pilot)
        assert "step 1 of" in await press(app, pilot, "pageup", "pageup", "pageup")
        later_steps = app.state.story_player.frame.story.steps[1:]
        assert "PgDn close" in await press(app, pilot, *["pagedown"] * len(later_steps))
        await press(app, pilot, "pagedown")
        assert app.state.held_view is None
        assert app.main_screen.target == selected

    ui(scene)


def test_a_card_changes_only_when_the_message_has_arrived(ui):
    async def scene(app, cluster, pilot):
        await run_for(app, cluster, 7)
        await press(app, pilot, "1")
        sent = await press(app, pilot, "up", "up", "I", "pagedown")
        cluster.step(MOTION_S / 2)
        halfway = await press(app, pilot)
        assert halfway.rindex("AppendEntries") > sent.rindex("AppendEntries")
        assert "│ committed" not in halfway
        assert halfway.count(" in its log ") == 1
        cluster.step(MOTION_S)
        arrived = await press(app, pilot)
        assert "│ committed" in arrived
        assert arrived.count("┗━ committed ") >= 3

    ui(scene)


def test_a_story_that_was_opened_in_the_past_returns_there(ui):
    async def scene(app, cluster, pilot):
        await kill_leader(app, cluster)
        await press(app, pilot, "left_square_bracket")
        moment = app.state.held_view.moment
        assert "step 1 of" in await press(app, pilot, "i", "pagedown", "i")
        assert "step 1 of" not in await press(app, pilot, "escape")
        assert app.state.held_view.moment == moment

    ui(scene)


def test_the_selected_log_entry_is_played(ui):
    async def scene(app, cluster, pilot):
        await run_for(app, cluster, 7)
        await press(app, pilot, "1")
        await press(app, pilot, "up", "up")
        index = app.main_screen.log_grid.selected_index
        assert f"appended entry {index}" in await press(app, pilot, "I")

    ui(scene)


def test_too_many_managers_for_cards_get_the_narrow_diagram():
    async def scene(app, cluster, pilot):
        await kill_leader(app, cluster)
        assert "n1  n2  n3  n4  n5  n6  n7  n8  n9" in await press(app, pilot, "i")

    on_cluster(scene, managers=9, workers=0)


def test_the_users_own_binding_of_the_key_wins(ui, tmp_path):
    settings = tmp_path / "config/swarmtui"
    settings.mkdir(parents=True)
    (settings / "keys.toml").write_text('I = "app.help"')

    async def scene(app, cluster, pilot):
        await kill_leader(app, cluster)
        assert "Keys and symbols" in await press(app, pilot, "I")
        assert app.state.held_view is None

    ui(scene)


def test_an_old_recording_is_played_in_ascii():
    app = ReplayApp(RecordingReader(RECORDING), paint_interval_s=None, ascii_only=True)
    app.replay.continue_reading(float("inf"))
    end = app.replay.show(app.replay.ends).moment

    async def perform():
        async with app.run_test(size=(80, 24)) as pilot:
            screens = [await press(app, pilot, "i", "pageup")]
            while app.state.story_player.frame is not None:
                screens.append(await press(app, pilot, "pagedown"))
            return "".join(screens)

    text = asyncio.run(perform())
    assert "RequestVote" in text
    assert "won term" in text
    assert text.isascii()
    assert app.state.held_view.moment == end
