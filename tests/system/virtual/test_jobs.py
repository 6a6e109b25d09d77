"""Jobs continue across a leader failure and across `down`."""

import json

import pytest
import trio

from swarmtui.objects.records import Service
from tests.system.virtual.tasks import TaskProcess
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

FILE = """
[cluster]
managers = 3
workers = 1

[services.batch]
command = ["sh", "batch.sh", "{{.Task.Slot}}"]
max_concurrent = 2
deploy = { mode = "replicated-job", replicas = 5, placement.constraints = ["node.role == worker"] }

[services.tick]
command = ["true"]
schedule = "* * * * * *"
"""
RARELY = FILE.replace("* * * * * *", "0 0 29 2 *")


async def batch(task: TaskProcess) -> int:
    while not (task.directory / "go").exists():
        await trio.sleep(0.05)
    return 0


async def up(world: World, file: str) -> str:
    world.programs["batch.sh"] = batch
    world.write("cluster.toml", file)
    result = await world.run("up -d")
    assert result.code == 0, result.error
    return result.error


def started(world: World, service: str) -> list[TaskProcess]:
    return [task for task in world.tasks if task.service == service]


def begun_slots(world: World) -> list[str]:
    return sorted(task.argv[1] for task in started(world, "batch"))


def job_status(world: World, name: str):
    return world.store.by_name(Service, name).job_status


async def replicas(world: World, name: str) -> str:
    return next(row["Replicas"] for row in await world.rows("service ls") if row["Name"] == name)


@simulated
async def test_the_next_leader_finishes_the_run_and_keeps_the_schedule(world):
    assert "tick runs next at" in await up(world, FILE)
    await world.until(lambda: begun_slots(world) == ["1", "2"], 30, "the first two")
    await world.must("kill -y leader")
    runs = job_status(world, "tick").iteration
    world.write("go", "")
    await world.until(lambda: job_status(world, "batch").ended_at, 30, "the end of the run")
    assert begun_slots(world) == ["1", "2", "3", "4", "5"]
    assert await replicas(world, "batch") == "0/2 (5/5 completed)"
    await world.until(lambda: job_status(world, "tick").iteration > runs, 30, "a run under the next leader")


@simulated
async def test_a_job_that_up_has_left_out_runs_at_the_next_up_and_a_scheduled_one_at_its_time(world):
    await up(world, RARELY)
    await world.until(lambda: begun_slots(world) == ["1", "2"], 30, "the first two")
    await world.must("down")
    world.write("go", "")
    await world.must("up -d tick")
    assert begun_slots(world) == ["1", "2"]
    await world.must("down")
    await world.must("up -d batch")
    await world.until(lambda: job_status(world, "batch").ended_at, 30, "the end of the run")
    assert await replicas(world, "batch") == "0/2 (5/5 completed)"
    await world.must("up -d")
    assert await replicas(world, "tick") != "stopped"
    assert started(world, "tick") == []


@simulated
async def test_a_run_goes_on_after_down_and_commands_wait_for_its_end(world):
    await up(world, RARELY)
    await world.until(lambda: len(world.running("batch")) == 2, 30, "the first two")
    assert await replicas(world, "batch") == "2/2 (0/5 completed)"
    await world.must("down")
    world.write("go", "")
    await world.must("up -d")
    await world.until(lambda: job_status(world, "batch").ended_at, 30, "the end of the run")
    assert (begun_slots(world), started(world, "tick")) == (["1", "1", "2", "2", "3", "4", "5"], [])

    await world.must("start tick")
    await world.must("stop tick")
    await world.must("start tick")
    await world.must("service update --env-add A=b tick")
    await world.must("up -d")
    assert len(started(world, "tick")) == 1
    assert json.loads(await world.must("service inspect batch"))[0]["JobStatus"]["JobIteration"] == {"Index": 2}

    create = "service create --mode global-job"
    await world.must(f"{create} --name all -- true")
    assert sorted(task.node for task in started(world, "all")) == ["n1", "n2", "n3", "n4"]
    failed = await world.must_fail(f"{create} --name bad --restart-max-attempts 1 -- false")
    assert "bad: 0/4 completed, 4 failed" in failed
    assert "bad FAILED" in await world.must("status")
    assert "is crashing" in await world.must_fail(f"{create} --restart-delay 0s -- false")
    failed = await world.must_fail(f"{create} --constraint node.labels.a==b -- true")
    assert "no suitable node, so no task ran" in failed
