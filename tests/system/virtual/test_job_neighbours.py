"""Compose's `jobs` change the result of no command that does not run them."""

import pytest
import trio

from tests.system.virtual.projects import compose, running, warnings_of
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

RARELY = {"schedule": ["0 0 29 2 *"]}
EVERY_MINUTE = {"schedule": ["* * * * *"]}

# It lacks everything that a job can lack on a developer's machine.
DEPLOY = {
    "command": "sleep infinity",
    "env_file": ".env.production",
    "secrets": ["key"],
    "depends_on": ["mail"],
    "triggers": {"manual": True},
}
FOR_ALL_SERVICES = (
    *("up -d", "up -d --wait", "up -d --force-recreate", "up -d --remove-orphans", "up -d --no-deps", "up -d --build"),
    *("up -d --scale web=1", "up -d --free-ports", "up -d web", "stack deploy", "config", "config --services"),
    *("ps", "status", "logs", "service ls", "restart", "restart web", "stop", "start", "stop", "restart", "kill"),
    *("up -d", "stop", "rm -f", "up -d", "build", "pull", "push", "images", "down web", "up -d"),
    *("down --remove-orphans --timeout 1", "up -d", "down --volumes --yes --rmi local"),
)


@simulated
async def test_no_command_for_all_services_runs_a_job_or_fails_because_of_one(world: World) -> None:
    nightly = {"command": "sleep infinity", "depends_on": {"web": {"restart": True}}, "triggers": RARELY}
    top = {"jobs": {"deploy": DEPLOY, "nightly": nightly}, "secrets": {"key": {"file": "production.key"}}}
    compose(world, top=top, web="", mail={"profiles": ["tools"]})
    for line in FOR_ALL_SERVICES:
        await world.must(line)
        assert set(running(world)) <= {"web"}, line


@simulated
async def test_config_warns_of_a_job_that_cannot_run_and_up_does_not(world: World) -> None:
    deploy = {"command": "true", "env_file": ".env.production", "triggers": {"manual": True}}
    compose(world, top={"jobs": {"deploy": deploy}}, web="")
    assert "deploy cannot run: compose.yaml: line 1: jobs.deploy.env_file" in await warnings_of(world, "config -q")
    assert ".env.production" in await world.must("config")
    assert "deploy" not in await warnings_of(world, "up -d")


@pytest.mark.parametrize("command", ["stop", "down"])
@simulated
async def test_stop_and_down_end_a_scheduled_run(world: World, command: str) -> None:
    compose(world, top={"jobs": {"sweep": {"command": "sleep infinity", "triggers": EVERY_MINUTE}}}, web="")
    await world.must("up -d")
    await world.until(lambda: world.running("sweep"), 70, "the scheduled run")
    await world.must(command)
    assert running(world) == []


@pytest.mark.parametrize(("command", "code", "last_exit"), [("true", 0, "tests.1"), ("false", 1, "sweep.1")])
@simulated
async def test_only_a_failed_scheduled_run_ends_the_tests(
    world: World, command: str, code: int, last_exit: str
) -> None:
    jobs = {"sweep": {"command": command, "triggers": EVERY_MINUTE}}
    compose(world, top={"jobs": jobs}, tests={"command": "sleep 70"})
    result = await world.start("up --abort-on-container-exit").wait()
    exits = [line.split()[0] for line in result.out.splitlines() if " exited with code " in line]
    assert (result.code, exits[0], exits[-1]) == (code, "sweep.1", last_exit)


@simulated
async def test_up_warns_that_a_scheduled_run_starts_no_other_job(world: World) -> None:
    dump = {"command": "true", "triggers": {"manual": True}}
    upload = {"command": "true", "depends_on": ["dump"], "triggers": RARELY}
    compose(world, top={"jobs": {"dump": dump, "upload": upload}}, web="")
    assert "upload depends on dump, but a scheduled run starts no other job" in await warnings_of(world, "up -d")
    assert "dump" not in await warnings_of(world, "up -d web")


@simulated
async def test_a_scheduled_run_waits_for_its_services(world: World) -> None:
    depends_on = {"migrate": {"condition": "service_completed_successfully"}}
    sweep = {"command": "sleep infinity", "depends_on": depends_on, "triggers": EVERY_MINUTE}
    compose(world, top={"jobs": {"sweep": sweep}}, migrate={"command": "sleep 70"})
    await world.must("up -d")
    await trio.sleep(65)
    assert running(world) == ["migrate"]
    await world.until(lambda: running(world) == ["sweep"], 10, "the run that has waited")
