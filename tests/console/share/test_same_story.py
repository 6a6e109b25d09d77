"""A shared console, and its recording, tell the same story as a private one, apart from hidden values."""

import random
import re
import time

import pytest
import trio

from swarmtui.console.model.fold import Model
from swarmtui.console.model.observations import RecordsSeen
from swarmtui.console.share.hidden_values import HiddenValues
from swarmtui.wire.rights import redact
from swarmtui.wire.roles import PeerRole
from tests.console.support.random_commands import failing_commands
from tests.console.support.story_console import story_console
from tests.system.virtual.world import World, simulate

PASSWORD = "plover-plugh"
UPDATES = (
    f"service update --env-add PASSWORD={PASSWORD}1 web",
    f"service update --env-add PASSWORD={PASSWORD}2 web",
    f"service update --args 'sleep infinity --password={PASSWORD}3' web",
    f"service update --args 'sleep infinity --password={PASSWORD}4' web",
    "service rollback web",
)


def story(model: Model, observed, hide) -> list:
    """Return the rows of "What happened", the services and the moves of tasks after each change of the records."""
    frames = []
    for moment, observation in observed:
        if not isinstance(observation, RecordsSeen):
            model.apply_observation(observation, moment)
            continue
        model.apply_observation(RecordsSeen(observation.node, hide(observation.change)), moment)
        frames.append(frame_of(model, moment))
    return [*frames, frame_of(model, time.time())]


def frame_of(model: Model, moment: float) -> tuple:
    snapshot = model.snapshot(moment)
    services = [(row.text, row.state, row.update and row.update.summary) for row in snapshot.services]
    rows = [banner.parts for banner in (*snapshot.earlier_banners, snapshot.banner) if banner]
    return rows, services, [move.reason for move in snapshot.moves]


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 2])
def test_the_same_history_gives_the_same_rows(seed):
    dice = random.Random(seed)

    async def scenario(world: World) -> None:
        async with story_console(world, 1) as console:
            for line in UPDATES if seed == 1 else [failing_commands(world, 1, dice)[0] for _ in range(5)]:
                await world.run(line)
                await trio.sleep(dice.choice((0.3, 5)))
            observed = console.console.observed
            manifest = console.console.model.manifest
            private = story(Model(manifest), observed, lambda change: change)
            hidden_values = HiddenValues()
            assert story(Model(manifest), observed, hidden_values.hide) == private
            assert re.search(r"web update \(.*environment \w+", str(private[-1]))
            changes = (seen.change for _, seen in observed if isinstance(seen, RecordsSeen))
            assert PASSWORD not in repr([hidden_values.hide(change) for change in changes])
            if seed == 1:
                read_only = story(Model(manifest), observed, lambda change: redact(PeerRole.OBSERVER, change))
                assert "abandoned" not in str(read_only)

    simulate(scenario, seed)
