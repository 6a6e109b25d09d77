"""One key plays a story, by itself or at the speaker's pace, while the cluster keeps running."""

import asyncio

import pytest

from swarmtui.client.recording_file import RecordingReader
from swarmtui.console.replay_app import ReplayApp
from swarmtui.console.story_player import STEP_S
from swarmtui.explain.event_fields import is_spec_change
from swarmtui.explain.faults import is_fault_or_repair
from tests.console.support.driver import press
from tests.console.support.recordings import RECORDING

pytestmark = pytest.mark.slow


def test_the_users_own_binding_of_the_key_wins(ui, tmp_path):
    settings = tmp_path / "config/swarmtui"
    settings.mkdir(parents=True)
    (settings / "keys.toml").write_text('I = "app.help"')

    async def scene(app, cluster, pilot):
        assert "Keys and symbols" in await press(app, pilot, "I")
        assert app.state.held_view is None

    ui(scene)


class Rollback:
    """The console on a recording, with the entry of an update selected that was rolled back."""

    def __init__(self) -> None:
        self.now = 0.0
        reader = RecordingReader(RECORDING.with_name("recording-0.15.0.rec"))
        self.app = ReplayApp(reader, paint_interval_s=None, ascii_only=True, now=lambda: self.now)
        self.app.replay.continue_reading(float("inf"))
        self.end = self.app.replay.show(self.app.replay.ends)

    def run(self, scene) -> None:
        events = self.end.model.events.events
        *_, heal = filter(is_fault_or_repair, events)
        update = next(event for event in events if is_spec_change(event) and event.time > heal.time)
        self.app.action_replay_change = lambda: self.app._history_keys.replay_change(update.index)

        async def perform() -> None:
            async with self.app.run_test(size=(80, 24)) as pilot:
                await scene(self.app, pilot)

        asyncio.run(perform())


def test_a_story_plays_by_itself_in_ascii_and_returns_to_where_it_was_opened():
    rollback = Rollback()

    async def scene(app, pilot):
        screens = [await press(app, pilot, "I")]
        while app.state.story_player.frame is not None:
            rollback.now += STEP_S + 0.01
            screens.append(await press(app, pilot))
        assert "step 1 of" in screens[0]
        assert any("rolls back" in screen for screen in screens)
        assert "".join(screens).isascii()
        assert app.state.held_view.moment == rollback.end.moment

    rollback.run(scene)


def test_page_down_and_page_up_step_and_hold_and_the_last_page_down_closes():
    rollback = Rollback()

    async def scene(app, pilot):
        assert "step 3 of" in await press(app, pilot, "I", "pagedown", "pagedown")
        rollback.now += 3 * STEP_S
        assert "step 3 of" in await press(app, pilot)
        assert "step 1 of" in await press(app, pilot, "pageup", "pageup", "pageup")
        later_steps = app.state.story_player.frame.story.steps[1:]
        assert "PgDn close" in await press(app, pilot, *["pagedown"] * len(later_steps))
        assert "step 1 of" not in await press(app, pilot, "pagedown")
        assert app.state.story_player.frame is None

    rollback.run(scene)


@pytest.mark.parametrize("key", ["escape", "right_square_bracket"])
def test_escape_and_any_other_move_of_the_view_end_a_story(key):
    async def scene(app, pilot):
        assert "step 1 of" in await press(app, pilot, "I")
        assert "step 1 of" not in await press(app, pilot, key)

    Rollback().run(scene)
