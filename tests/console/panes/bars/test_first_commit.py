"""The header says that writes work only once a new leader has committed its first entry."""

from itertools import groupby

import pytest
import trio

from swarmtui.console.panes.bars.status_line import StatusLine
from swarmtui.console.view import View
from tests.console.support.story_console import StoryConsole, story_console, texts
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

FRAME_S = 0.05


def header(console: StoryConsole, snapshot) -> str:
    model = console.console.model
    return texts(StatusLine().draw(View(snapshot, model.log, (), model.output, snapshot.now), 160, 1))[0]


@simulated
async def test_writes_wait_until_a_new_leader_has_committed_its_first_entry(world: World):
    async with story_console(world) as console:
        assert "n1 leads term 2 · writes work" in header(console, console.reports.snapshot)
        await world.must("pace 10")
        world.start("raft transfer n2")
        frames = []
        for _ in range(200):
            await trio.sleep(FRAME_S)
            snapshot = console.console.snapshot
            if snapshot.leadership.name == "n2":
                frames.append(snapshot)
        statements = [header(console, snapshot).split(" · ")[1] for snapshot in frames]
        assert [text for text, _ in groupby(statements)] == ["writes wait for its first commit", "writes work"]
        waiting = frames[0].node("n2")
        working = frames[statements.index("writes work")].node("n2")
        assert waiting.commit < waiting.last <= working.commit
