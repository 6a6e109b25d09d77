"""`down --timeout` shortens a stop, whichever command has begun it. A stop that ends in a kill says so."""

import pytest
import trio

from tests.system.virtual.projects import compose, running, warnings_of
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

SLOW = {"stop_grace_period": "60s"}


async def start_slow_project(world: World, managers: int = 1) -> None:
    top = {"x-swarmtui": {"managers": managers, "workers": 1}}
    job = SLOW | {"deploy": {"mode": "replicated-job"}}
    compose(world, top=top, db=SLOW, web=SLOW | {"depends_on": ["db"]}, report=job)
    await world.must("up -d")
    for task in world.running():
        task.ignores_signals = True


@pytest.mark.parametrize(
    ("first", "after_s", "managers"),
    [("down", 3, 1), ("down", 65, 3), ("down -t 50", 3, 1), ("stop", 3, 1), ("service rm web", 3, 1)],
)
@simulated
async def test_a_stop_that_is_under_way_is_cut_short(world: World, first: str, after_s: float, managers: int):
    await start_slow_project(world, managers)
    world.start(first)
    await trio.sleep(after_s)
    assert "db" in running(world)
    with trio.fail_after(8):
        await world.must("down --timeout 0")
    assert running(world) == []
    await world.must("up -d")
    assert running(world) == ["db", "report", "web"]


@simulated
async def test_a_database_gets_its_own_time_after_its_dependents(world: World):
    await start_slow_project(world)
    world.start("down")
    await trio.sleep(1)
    world.start("down --timeout 5")
    await world.until(lambda: "web" not in running(world), 6, "web to be killed")
    await trio.sleep(4)
    assert "db" in running(world)
    await world.until(lambda: not running(world), 2, "db to be killed")


@pytest.mark.parametrize(
    ("line", "after_s"),
    [
        ("stop", 4),
        ("restart db web cache", 4),
        ("restart db.1", 4),
        ("down db", 4),
        ("down --volumes --yes", 4),
        ("stop -t 2", 2),
        ("down -t 2", 2),
        ("stop -t 0", None),
        ("down -t 0", None),
    ],
)
@simulated
async def test_a_kill_is_reported_once_unless_it_was_asked_for(world: World, line: str, after_s: int | None):
    compose(world, db={"stop_grace_period": "4s"}, cache={"stop_grace_period": "0s"}, web={})
    await world.must("up -d")
    for task in world.running():
        task.ignores_signals = task.service != "web"
    warnings = [text for text in (await warnings_of(world, line)).splitlines() if text.startswith("warning")]
    if after_s is None:
        assert warnings == []
    else:
        (warning,) = warnings
        assert f"db was killed, because it had not stopped after {after_s} s" in warning
        assert "stop_signal" in warning
        assert "stop_grace_period" in warning
    assert "killed" not in await warnings_of(world, "down")
