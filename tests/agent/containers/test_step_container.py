"""A task's `pre_start` steps under failures, stops and outages. Uses a private engine."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import attrs
import pytest
import trio

from swarmtui.agent.containers.executor import ContainerExecutor
from swarmtui.agent.task.executor import TaskAction, TaskRejected, ignore_progress
from swarmtui.agent.task_runner import TaskRunner
from swarmtui.objects.health import CheckKind
from swarmtui.objects.records import Task
from swarmtui.objects.specs import HealthConfig, Hook
from swarmtui.objects.states import TaskCause, TaskState
from tests.agent.containers.helpers import container, executor, stored_lines
from tests.support.real_engine.container_engine import OwnEngine, why_unavailable
from tests.support.waiting import until

pytestmark = [
    pytest.mark.slow,
    pytest.mark.cluster,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

HOLD = "trap 'echo stopped; exit 0' TERM; echo began; until [ -e /tmp/go ]; do sleep 0.1; done"
STEPS = "label=swarmtui.step"


def with_steps(*scripts: str, program: str = "echo served", slot: int = 1, **more: object) -> Task:
    steps = tuple(Hook(("sh", "-c", script)) for script in scripts)
    return attrs.evolve(container(program, id=f"t{slot}", pre_start=steps, **more), slot=slot, spec_version=5)


def printed(root: Path, id: str = "t1") -> list[str]:
    return [text for _, text in stored_lines(root, id)]


def make_runner(task: Task, containers: ContainerExecutor) -> TaskRunner:
    async def persist(*_: object) -> None:
        pass

    return TaskRunner(task, containers, dict, lambda *_: None, persist, print)


@asynccontextmanager
async def in_second_step(root: Path, engine: OwnEngine) -> AsyncIterator[TaskRunner]:
    """Run a task until its second step has begun, and to its end after the block."""
    async with executor(root, engine) as containers, trio.open_nursery() as nursery:
        runner = make_runner(with_steps("echo first", HOLD), containers)
        nursery.start_soon(runner.run)
        await until(lambda: runner.status.message == "runs pre_start[1]" and "began" in printed(root))
        yield runner
    assert engine.names(STEPS) == []


async def test_a_failure_is_shared_and_quotes_no_other_step(tmp_path: Path, engine: OwnEngine) -> None:
    async with executor(tmp_path, engine) as containers:
        runners = [make_runner(with_steps("echo noise >&2", "exit 3", slot=slot), containers) for slot in (1, 2)]
        for runner in runners:
            await runner.run()
    errors = [runner.status.error for runner in runners]
    assert errors == ["pre_start[1] exited with code 3", "pre_start[1] exited with code 3 in web.1"]


async def test_replicas_that_exit_at_once_share_one_run(tmp_path: Path, engine: OwnEngine) -> None:
    async with executor(tmp_path, engine) as containers:
        for slot in (1, 2):
            await make_runner(with_steps("echo step", slot=slot), containers).run()
    assert printed(tmp_path) + printed(tmp_path, "t2") == ["step", "served", "served"]


async def test_the_output_of_a_step_does_not_pass_the_health_check(tmp_path: Path, engine: OwnEngine) -> None:
    task = with_steps("echo ready; sleep 0.1", healthcheck=HealthConfig((CheckKind.OUTPUT, "ready")))
    async with executor(tmp_path, engine) as containers:
        workload = await containers.prepare(task, {}, ignore_progress)
        await workload.start()
        await workload.wait()
        assert await workload.probe() == "it has not printed 'ready' yet"


async def test_a_stop_signals_the_step_and_starts_nothing_else(tmp_path: Path, engine: OwnEngine) -> None:
    async with in_second_step(tmp_path, engine) as runner:
        runner.set_desired_state(TaskState.SHUTDOWN)
    assert runner.status.state is TaskState.SHUTDOWN
    assert printed(tmp_path) == ["first", "began", "stopped"]


@pytest.mark.release
async def test_a_killed_step_has_failed(tmp_path: Path, engine: OwnEngine) -> None:
    async with in_second_step(tmp_path, engine) as runner:
        await runner.apply_action(TaskAction.KILL)
    assert runner.status.cause == TaskCause.STEP_FAILED
    assert printed(tmp_path) == ["first", "began"]


@pytest.mark.release
async def test_a_step_that_exits_with_0_on_docker_stop_has_failed(tmp_path: Path, engine: OwnEngine) -> None:
    async with in_second_step(tmp_path, engine) as runner:
        await trio.to_thread.run_sync(engine.docker, "stop", *engine.names(STEPS))
    assert runner.status.error == "pre_start[1] was stopped by another program"


@pytest.mark.release
@pytest.mark.parametrize("how", ["stop", "kill"])
async def test_an_outage_repeats_only_the_step_that_it_has_ended(tmp_path: Path, engine: OwnEngine, how: str) -> None:
    async with in_second_step(tmp_path, engine) as runner:
        await trio.to_thread.run_sync(getattr(engine, how))
        await trio.to_thread.run_sync(engine.start)
        await until(lambda: printed(tmp_path).count("began") == 2)
        engine.docker("exec", *engine.names(STEPS), "touch", "/tmp/go", check=False)
    assert runner.status.state is TaskState.COMPLETE
    assert printed(tmp_path).count("first") == 1


async def test_a_missing_image_rejects_only_a_task_that_runs_steps(tmp_path: Path, engine: OwnEngine) -> None:
    def replica(slot: int) -> Task:
        steps = (Hook(("echo", "first")), Hook(("true",), image="step-tool:1"))
        task = container("sleep 300", id=f"t{slot}", pre_start=steps, pull_policy="never", stop_signal="SIGKILL")
        return attrs.evolve(task, slot=slot)

    engine.docker("tag", "box:1", "step-tool:1")
    async with executor(tmp_path, engine) as containers:
        async with trio.open_nursery() as nursery:
            runners = [make_runner(replica(slot), containers) for slot in (1, 2)]
            for runner in runners:
                nursery.start_soon(runner.run)
                await until(lambda runner=runner: runner.status.state is TaskState.RUNNING)
                engine.docker("rmi", "step-tool:1", check=False)
            late = await containers.prepare(replica(3), {}, ignore_progress)  # beside replicas, so it pulls nothing yet
            for runner in runners:
                runner.set_desired_state(TaskState.SHUTDOWN)
        with pytest.raises(TaskRejected, match="image step-tool:1 not found"):
            await late.start()
        late.release()
        with pytest.raises(TaskRejected, match="image step-tool:1 not found"):
            await containers.prepare(replica(4), {}, ignore_progress)
    assert printed(tmp_path, "t3") == []
    assert engine.names("label=swarmtui.task=t3") == []
