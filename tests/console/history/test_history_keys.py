"""Tests the history keys."""

import pytest

from swarmtui.console.modals.confirm import Confirm
from tests.console.support.driver import press
from tests.console.support.scenes import run_for

pytestmark = pytest.mark.slow


async def enter(app, pilot, sign: str, text: str) -> str:
    await pilot.press(sign)
    app.focused.value = text
    return await press(app, pilot, "enter")


def test_history_keys_step_through_a_past_election(ui) -> None:
    async def scene(app, cluster, pilot) -> None:
        await run_for(app, cluster, 7)
        cluster.apply_command("kill", "n1")
        await run_for(app, cluster, 2)
        cluster.apply_command("start", "n1")
        await run_for(app, cluster, 2)

        screen = await press(app, pilot, "escape", "space", "{")
        assert "n1 killed →" in screen  # the past banner is shown although the current one was dismissed
        assert "PAST" in screen
        assert "KILLED" in screen
        assert "n3: leads term 8" in screen.splitlines()[0]
        screen = await press(app, pilot, "[")
        assert "ELECTING" in screen
        assert "term 8 with" not in str(list(app.view().events))
        assert "KILLED" not in await enter(app, pilot, "@", "-1s")

        await pilot.press("right", "K")
        assert isinstance(app.screen, Confirm)
        assert "PAST" in await press(app, pilot, "escape")
        assert not cluster.ran

        await enter(app, pilot, "m", "[b]calm")
        assert "LIVE" in await press(app, pilot, "space")
        assert "you: [b]calm" in await enter(app, pilot, "@", "calm")
        assert app.view().snapshot.leadership.name == "n1"

    ui(scene)
