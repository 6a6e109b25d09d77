"""`up` tries a paused update again, and risks no working replica until the failed slots have passed."""

import json

import pytest
import trio

from tests.system.virtual.tasks import TaskProcess
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

LONG_MONITOR_S = 40  # exceeds the time that `up` waits without progress


def write_project(world: World, version: str, restart: str, monitor_s: int, **keys) -> None:
    service = {
        "command": "sh app.sh",
        "restart": restart,
        "environment": {"VERSION": version},
        "deploy": {"replicas": 4, "update_config": {"monitor": f"{monitor_s}s"}},
    }
    world.write("compose.yaml", json.dumps({"services": {"web": service | keys}}))


@pytest.mark.release
@pytest.mark.parametrize(("restart", "monitor_s"), [("no", LONG_MONITOR_S), ("always", 5)])
@simulated
async def test_up_starts_the_failed_slot_again_before_it_replaces_others(world: World, restart: str, monitor_s: int):
    error = "no module"
    lifetime_s = 0.1

    async def app(task: TaskProcess) -> int:
        if task.environment["VERSION"] == "1" or not error:
            await trio.sleep_forever()
        await trio.sleep(lifetime_s)
        task.last_line = error
        return 1

    world.programs["app.sh"] = app
    write_project(world, "1", restart, monitor_s)
    await world.must("up -d")
    write_project(world, "2", restart, monitor_s)
    assert "no module" in await world.must_fail("up -d")
    await trio.sleep(40)  # lets the restart delay grow
    working = world.running()
    assert len(working) == 3

    error = "no database"
    lifetime_s = 3.0
    began = trio.current_time()
    assert "no database" in await world.must_fail("up -d")
    assert trio.current_time() - began < 5
    assert world.running() == working

    error = ""
    began = trio.current_time()
    await world.must("up -d")
    assert [task.environment["VERSION"] for task in world.running()] == ["2"] * 4
    assert all(monitor_s < task.ended_at - began < monitor_s + 4 for task in working)


@simulated
async def test_up_goes_on_once_an_unhealthy_new_task_has_recovered(world: World):
    is_fixed = False

    async def app(task: TaskProcess) -> int:
        await trio.sleep_forever()

    async def check(task: TaskProcess) -> int:
        return 0 if task.environment["VERSION"] == "1" or is_fixed else 1

    world.programs |= {"app.sh": app, "check.sh": check}
    healthcheck = {"test": ["CMD", "sh", "check.sh"], "interval": "1s", "retries": 1}
    write_project(world, "1", "no", 1, healthcheck=healthcheck)
    await world.must("up -d")
    write_project(world, "2", "no", 1, healthcheck=healthcheck)
    await world.must_fail("up -d")
    before = world.running()
    result = await world.run("up -d")
    assert (result.code, "started web" in result.out, world.running()) == (1, False, before)

    is_fixed = True
    await trio.sleep(2)  # for the next health check
    await world.must("up -d")
    assert [task.environment["VERSION"] for task in world.running()] == ["2"] * 4
