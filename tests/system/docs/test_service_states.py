"""Every cell of the manual's table "What each command does to a service" holds on the virtual cluster."""

from pathlib import Path

import pytest
import trio

from swarmtui.objects.records import Service
from tests.system.virtual.projects import compose
from tests.system.virtual.tasks import TaskProcess
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

PAGE = Path(__file__).parents[3] / "docs/reference/projects.md"
SETTLE_S = 3
FIRST_RUN_S = 2  # of a program that exits
CHANGED = {"environment": {"CHANGED": "yes"}}


def read_cells() -> list[tuple[str, str, str]]:
    """Return the state, the command and the effect of each cell."""
    section = PAGE.read_text().split("## What each command does to a service")[1].split("\n## ")[0]
    lines = [line.replace("`", "") for line in section.splitlines() if line.startswith("| ")]
    heading, *rows = [line.strip("| ").split(" | ") for line in lines]
    return [(row[0], heading[column], row[column]) for row in rows for column in range(1, len(heading))]


async def reach_state(world: World, state: str) -> None:
    async def exit_once(task: TaskProcess) -> int:
        if any(earlier.service == "web" and earlier is not task for earlier in world.tasks):
            await trio.sleep_forever()
        await trio.sleep(FIRST_RUN_S)
        return 0

    compose(world, db={}, web={})
    if state == "exited":
        world.programs["true"] = exit_once
        compose(world, db={}, web={"command": "true"})
    await world.must("up -d db" if state == "not created" else "up -d")
    if state == "stopped":
        await world.must("stop web")
    elif state == "running, and changed in the file":
        compose(world, db={}, web=CHANGED)
    elif state == "running, and gone from the file":
        compose(world, db={})
    else:
        assert state in ("not created", "running", "exited")
    await trio.sleep(SETTLE_S)


def exists(world: World) -> bool:
    return any(service.name == "web" for service in world.store.all(Service))


async def observe(world: World, command: str) -> str:
    existed = exists(world)
    before = world.running("web")
    result = await world.run(command)
    await trio.sleep(SETTLE_S)
    after = world.running("web")
    if existed and not exists(world):
        return "removes"
    if after == before:
        return "error" if result.code else "–"
    assert result.code == 0, result
    if not after:
        return "stops"
    if not before:
        return "starts"
    return "updates" if "CHANGED" in after[0].environment else "restarts"


CELLS = [pytest.param(*cell, marks=() if cell[1] == "up" else pytest.mark.release) for cell in read_cells()]


@pytest.mark.parametrize(("state", "command", "effect"), CELLS)
@simulated
async def test_a_command_has_the_documented_effect(world: World, state: str, command: str, effect: str) -> None:
    await reach_state(world, state)
    assert await observe(world, command) == effect
