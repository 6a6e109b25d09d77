"""While a `post_start` hook runs, its container is watched like any other. Uses a private engine."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
import trio

from swarmtui.agent.task.executor import TaskAction, TaskFailed, ignore_progress
from swarmtui.agent.task_runner import TaskRunner
from swarmtui.objects.health import CheckKind
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.specs import HealthConfig, Hook
from swarmtui.objects.states import TaskState
from tests.agent.containers.helpers import container, executor, stored_lines
from tests.support.real_engine.container_engine import OwnEngine, why_unavailable
from tests.support.waiting import until

pytestmark = [
    pytest.mark.slow,
    pytest.mark.cluster,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

SERVE = "trap 'echo stopped; exit 7' TERM; echo up; touch /tmp/up; sleep 300 & wait"
UNTIL_UP = "until [ -e /tmp/up ]; do sleep 0.05; done"


@asynccontextmanager
async def running(root: Path, engine: OwnEngine, program: str, hook: str, **more: object) -> AsyncIterator[TaskRunner]:
    """Run a task, and wait for its end when the block is left."""

    async def persist(*_: object) -> None:
        pass

    task = container(program, post_start=(Hook(("sh", "-c", hook)),), **more)
    async with executor(root, engine) as containers:
        runner = TaskRunner(task, containers, dict, lambda *_: None, persist, print)
        with trio.fail_after(30):
            async with trio.open_nursery() as nursery:
                nursery.start_soon(runner.run)
                yield runner


@pytest.mark.parametrize(
    ("code", "error"), [(3, "task: non-zero exit (3): FATAL"), (0, "task: post_start hook sh exited with code 137")]
)
async def test_an_exit_during_the_hook_keeps_the_output(
    tmp_path: Path, engine: OwnEngine, code: int, error: str
) -> None:
    program = f"echo FATAL >&2; {UNTIL_UP}; exit {code}"
    async with running(tmp_path, engine, program, "touch /tmp/up; sleep 300") as runner:
        pass
    assert (runner.status.state, runner.status.error) == (TaskState.FAILED, error)
    assert stored_lines(tmp_path) == [("stderr", "FATAL")]


async def test_a_failed_hook_stops_the_container_with_its_stop_signal(tmp_path: Path, engine: OwnEngine) -> None:
    async with running(tmp_path, engine, SERVE, f"{UNTIL_UP}; echo broken; exit 3") as runner:
        pass
    assert runner.status.error == "task: post_start hook sh exited with code 3: broken"
    *earlier_lines, last_line = stored_lines(tmp_path)
    assert sorted(earlier_lines) == [("stdout", "broken"), ("stdout", "up")]
    assert last_line == ("stdout", "stopped")


@pytest.mark.parametrize(
    ("is_killed", "state", "code"), [(False, TaskState.SHUTDOWN, 7), (True, TaskState.FAILED, 137)]
)
async def test_a_container_can_be_read_and_ended_during_the_hook(
    tmp_path: Path, engine: OwnEngine, is_killed: bool, state: TaskState, code: int
) -> None:
    async with running(tmp_path, engine, SERVE, "sleep 300") as runner:
        await until(lambda: "post_start" in runner.status.message and bool(stored_lines(tmp_path)))
        with pytest.raises(TaskFailed, match="it is starting"):
            await runner.apply_action(TaskAction.PAUSE)
        if is_killed:
            await runner.apply_action(TaskAction.KILL)
        else:
            runner.set_desired_state(TaskState.SHUTDOWN)
    assert (runner.status.state, runner.status.exit_code) == (state, code)


async def test_the_whole_output_of_hooks_is_stored_in_whole_lines(tmp_path: Path, engine: OwnEngine) -> None:
    program = "trap 'exit 7' TERM; printf prompt; touch /tmp/up; sleep 300 & wait"
    hook = f"{UNTIL_UP}; seq 300; printf half >&2; echo out; printf ' line' >&2"
    pre_stop = (Hook(("sh", "-c", "printf leaving; sleep 300")),)
    async with running(tmp_path, engine, program, hook, pre_stop=pre_stop, stop_grace_period_ns=SECOND_NS) as runner:
        await until(lambda: runner.status.state is TaskState.RUNNING)
        runner.set_desired_state(TaskState.SHUTDOWN)
    texts = [text for _, text in stored_lines(tmp_path) if text not in ("prompt", "")]
    assert texts == [*map(str, range(1, 301)), "out", "half line", "leaving"]


async def test_an_exit_does_not_quote_a_hook(tmp_path: Path, engine: OwnEngine) -> None:
    async with running(tmp_path, engine, f"{UNTIL_UP}; exit 3", "printf noise >&2; touch /tmp/up; sleep 300") as runner:
        pass
    assert runner.status.error == "task: non-zero exit (3)"
    assert stored_lines(tmp_path) == [("stdout", "noise")]


@pytest.mark.parametrize(("word", "failure"), [("loading", "it has not printed 'ready' yet"), ("ready", "")])
async def test_only_the_program_passes_an_output_check(
    tmp_path: Path, engine: OwnEngine, word: str, failure: str
) -> None:
    hook = Hook(("sh", "-c", "echo not ready yet; touch /tmp/up; sleep 300"))
    check = HealthConfig((CheckKind.OUTPUT, "ready"))
    task = container(f"echo {word} >&2; {UNTIL_UP}", post_start=(hook,), healthcheck=check)
    async with executor(tmp_path, engine) as containers:
        workload = await containers.prepare(task, {}, ignore_progress)
        await workload.start()
        await workload.wait()
        assert ("stdout", "not ready yet") in stored_lines(tmp_path)
        assert await workload.probe() == failure
