"""After an edit, `up --wait` restarts the project's own programs, and names the others."""

import json

import pytest
import trio

from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

FILE = """
services:
  web: {build: ., x-swarmtui: {command: sh app.sh}, deploy: {replicas: 2}, restart: "RESTART"}
  cache: {command: sleep infinity}
  migrate: {command: "true", develop: {watch: [.]}}
  api:
    command: sleep infinity
    develop: {watch: [api]}
    depends_on: {migrate: {condition: service_completed_successfully}}
"""


async def start(world: World, restart: str = "no") -> None:
    async def run_app(task) -> int:
        if (world.project / "app.sh").read_text() != "broken":
            await trio.sleep_forever()
        return 1

    world.programs["app.sh"] = run_app
    world.write("app.sh", "first")
    (world.project / "api").mkdir()
    world.write("api/code", "first")
    world.write("compose.yaml", FILE.replace("RESTART", restart))
    await world.must("up -d")


def restarted(out: str) -> list[str]:
    return [line for line in out.splitlines() if line.startswith("restarted")]


@simulated
async def test_only_an_own_program_that_can_read_the_edit_restarts(world):
    await start(world)
    assert restarted((await world.run("up --wait")).out) == []

    world.write("app.sh", "second")
    await world.must("status --wait")
    assert restarted((await world.run("up -d")).out) == []
    result = await world.run("up --wait")
    assert (result.code, restarted(result.out)) == (0, ["restarted web: app.sh has changed since it started"])
    assert "cache was not restarted, although app.sh has changed since it started" in result.error

    result = await world.run("up --wait --format json")
    assert "restarted web" not in result.out
    (older,) = json.loads(result.out.splitlines()[-1])["NotRestarted"]
    assert older == {"service": "cache", "file": "app.sh", "next_step": "swarmtui restart cache"}
    await world.must(older["next_step"].removeprefix("swarmtui "))
    assert "not restarted" not in (await world.run("up --wait")).error

    (world.project / "api/code").unlink()
    assert "restarted api: api/code has changed since it started" in (await world.run("up --wait api")).out


@pytest.mark.parametrize("restart", ["no", "always"])
@simulated
async def test_a_broken_edit_fails_every_wait_until_it_is_repaired(world, restart):
    await start(world, restart)
    world.write("app.sh", "broken")
    for _ in range(2):
        assert "swarmtui service update" not in await world.must_fail("up --wait")
    world.write("app.sh", "repaired")
    await world.must("up --wait")
    assert "web was not restarted" not in (await world.run("up --wait")).error


@simulated
async def test_a_paused_task_is_left_alone(world):
    await start(world)
    await world.must("pause web.1")
    world.write("app.sh", "second")
    result = await world.run("up --wait --wait-timeout 3s")
    assert (result.code, restarted(result.out)) == (1, [])


@simulated
async def test_the_advice_after_a_crash_of_the_files_new_version_is_up(world):
    await start(world)
    world.write("app.sh", "broken")
    world.write("compose.yaml", FILE.replace("RESTART", "no").replace("app.sh", "app.sh --new"))
    said = await world.must_fail("up -d")
    assert "once it is repaired, run: swarmtui up --wait" in said
    world.write("app.sh", "repaired")
    await world.must("up --wait")

    world.write("app.sh", "broken")
    assert "swarmtui service rollback web" in await world.must_fail("service update --env-add A=1 web")
