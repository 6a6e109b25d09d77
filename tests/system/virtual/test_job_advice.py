"""What commands say about Compose's `jobs` is true, and they advise nothing that the file forbids."""

import pytest

from tests.system.virtual.projects import compose, warnings_of
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

RARELY = ["0 0 29 2 *"]


def with_jobs(**triggers: dict) -> dict:
    return {"jobs": {name: {"command": "true", "triggers": value} for name, value in triggers.items()}}


@simulated
async def test_a_command_for_services_says_how_to_run_a_manual_job(world: World) -> None:
    jobs = with_jobs(migrate={"manual": True}, rotate={"schedule": RARELY}, unused={"manual": False})
    jobs["jobs"]["migrate"]["profiles"] = ["tools"]
    compose(world, top=jobs, web="")
    await world.must("up -d")

    advice = "migrate is a job without a schedule; run it with: swarmtui run migrate"
    for command in ("up -d", "start", "stop", "restart", "logs", "ps", "explain", "rm -f"):
        assert advice in await world.must_fail(f"{command} migrate"), command
    for line in ("exec migrate true", "scale migrate=1", "up -d --scale migrate=1"):
        assert advice in await world.must_fail(line), line
    assert advice in await world.must_fail("up --exit-code-from migrate", code=2)
    for command in ("up -d", "start"):
        assert "unused is a job with manual: false and no schedule" in await world.must_fail(f"{command} unused")

    assert "did you mean rotate?" in await world.must_fail("start rotat")
    assert "no such node: migrate" in await world.must_fail("node inspect migrate")
    world.write("compose.yaml", "services: [")
    assert "no such node, task or service: migrate" in await world.must_fail("start migrate")


@simulated
async def test_up_does_not_advise_running_a_job_that_forbids_it(world: World) -> None:
    compose(world, top=with_jobs(backup={"schedule": RARELY}, rotate={"schedule": RARELY, "manual": False}), web="")
    notes = await warnings_of(world, "up -d")
    assert "swarmtui start backup" in notes
    assert "rotate runs next at" in notes
    assert "swarmtui start rotate" not in notes


@simulated
async def test_a_service_that_has_become_a_manual_job_is_not_called_missing_from_the_file(world: World) -> None:
    compose(world, web="", seed="")
    await world.must("up -d")
    compose(world, top=with_jobs(seed={"manual": True}), web="")
    note = "seed is now a job without a schedule, but its service keeps running; remove it with: swarmtui service rm"
    assert note in await warnings_of(world, "up -d")
