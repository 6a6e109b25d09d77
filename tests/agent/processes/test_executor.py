"""Tasks as real processes, from the spec to the exit, with a real launcher and shell scripts."""

import errno
import os
import shutil
import signal
import stat
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import attrs
import pytest
import trio

from swarmtui.agent.agent import Agent
from swarmtui.agent.launcher.client import LauncherLink, start_launcher
from swarmtui.agent.processes.executor import ProcessExecutor
from swarmtui.agent.task.executor import Exit, TaskAction, TaskFailed, TaskRejected
from swarmtui.objects.health import CheckKind
from swarmtui.objects.specs import ContainerSpec, HealthConfig, PortConfig, TaskSpec
from swarmtui.objects.states import TaskState
from tests.agent.fakes import NODE, EventLog, FakeConnector, FakeSession, make_task
from tests.agent.helpers import Sleepers, running_launcher
from tests.agent.processes.helpers import executor, shell, stored_output, task_environment
from tests.support.tiers import linux_only
from tests.support.waiting import FOREVER_S, PATIENCE_S, until

pytestmark = [pytest.mark.cluster, pytest.mark.slow, pytest.mark.any_user]


async def test_a_task_runs_in_the_project_directory_and_has_a_private_one(tmp_path: Path) -> None:
    program = 'pwd > "$SWARMTUI_TASK_DIR/pwd"; echo "$PORT" > "$SWARMTUI_TASK_DIR/port"'
    async with executor(tmp_path) as runner:
        workload = await runner.prepare(shell(program), {})
        assert await workload.start() > 0
        assert await workload.wait() == Exit(0)
        private = tmp_path / ".swarmtui/nodes/n1/tasks/t1/private"
        assert stat.S_IMODE(private.stat().st_mode) == 0o700
        assert stat.S_IMODE(private.parent.stat().st_mode) == 0o700
        assert (private / "pwd").read_text().strip() == str(tmp_path)
        assert int((private / "port").read_text()) == workload.port
        await runner.remove("t1")
        assert not private.parent.exists()


async def test_a_task_gets_a_free_port_unless_all_its_target_ports_are_fixed(tmp_path: Path) -> None:
    fixed = (PortConfig(8080, 80), PortConfig(9090, 90))
    async with executor(tmp_path) as runner:
        assert (await runner.prepare(attrs.evolve(shell("true"), ports=fixed), {})).port == 80
        mixed = await runner.prepare(attrs.evolve(shell("true"), ports=(*fixed, PortConfig(7070))), {})
    first, last = task_environment(tmp_path).manifest.task_ports
    assert first <= mixed.port <= last


async def test_a_stop_signal_that_this_machine_does_not_know_rejects_the_task(tmp_path: Path) -> None:
    task = shell("true")
    container = attrs.evolve(task.spec.container_spec, stop_signal="SIGNOTHING")
    async with executor(tmp_path) as runner:
        with pytest.raises(TaskRejected, match="unknown signal 'SIGNOTHING'"):
            await runner.prepare(attrs.evolve(task, spec=attrs.evolve(task.spec, container_spec=container)), {})


@linux_only("the setsid command")
async def test_stop_sends_the_stop_signal_and_kills_after_the_grace_period(tmp_path: Path, sleepers: Sleepers) -> None:
    async with executor(tmp_path) as runner:
        polite = await runner.prepare(shell("trap 'exit 0' TERM; echo up; while :; do sleep 0.01; done"), {})
        await polite.start()
        await until(lambda: "up" in stored_output(tmp_path), "it to listen for the signal")
        await polite.stop()
        assert (await polite.wait()).code == 0
        ignores_stop = await runner.prepare(
            shell(f"trap '' TERM; setsid {sleepers.sleeper()} & {sleepers.sleeper()}", "t2", grace_s=0.1), {}
        )
        await ignores_stop.start()
        await until(lambda: len(sleepers.pids()) == 2, "both to run")
        with trio.fail_after(PATIENCE_S):
            await ignores_stop.stop()
        assert (await ignores_stop.wait()).code == 128 + signal.SIGKILL
        assert sleepers.pids() == []


async def test_a_health_check_command_does_not_need_the_output_directory(tmp_path: Path) -> None:
    check = HealthConfig((CheckKind.COMMAND, "sh", "-c", "echo not ready >&2; test -e ready"))
    container = ContainerSpec(args=("sleep", "600"), healthcheck=check)
    lost = []
    async with running_launcher() as link:
        link.on_output_lost = lambda task_id, reason: lost.append(task_id)
        runner = ProcessExecutor(task_environment(tmp_path), link)
        workload = await runner.prepare(make_task("t1", spec=TaskSpec(container_spec=container)), {})
        await workload.start()
        shutil.rmtree(tmp_path / ".swarmtui/nodes/n1/tasks")
        assert await workload.probe() == "not ready"
        (tmp_path / "ready").touch()
        assert await workload.probe() == ""
    assert lost == []


async def test_a_paused_task_can_be_stopped(tmp_path: Path) -> None:
    async with executor(tmp_path) as runner:
        workload = await runner.prepare(shell("echo up; exec sleep 600", grace_s=FOREVER_S), {})
        await workload.start()
        await until(lambda: "up" in stored_output(tmp_path), "it to run")
        await workload.apply_action(TaskAction.PAUSE)
        with trio.fail_after(PATIENCE_S):
            await workload.stop()
        assert (await workload.wait()).code == 128 + signal.SIGTERM
        with pytest.raises(TaskFailed, match="is not running"):
            await workload.apply_action(TaskAction.PAUSE)


async def test_a_rejected_task_releases_its_port(tmp_path: Path) -> None:
    async with executor(tmp_path) as runner:
        bad = make_task("t1", spec=TaskSpec(container_spec=ContainerSpec(args=("nope",))), ports=(PortConfig(8080),))
        with pytest.raises(TaskRejected, match="executable file not found"):
            await runner.prepare(bad, {})
        assert not runner._ports._taken
        with pytest.raises(TaskRejected, match="invalid task id"):
            await runner.prepare(shell("true", "../../etc"), {})


async def test_a_node_without_descriptors_rejects_a_task_with_a_clear_error(tmp_path: Path, monkeypatch) -> None:
    def refuse(*_: object) -> None:
        raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))

    async with executor(tmp_path) as runner:
        monkeypatch.setattr("swarmtui.platforms.ports.socket.socket", refuse)
        with pytest.raises(TaskRejected, match=r"^cannot prepare the task: Too many open files$"):
            await runner.prepare(shell("true"), {})


async def test_a_fixed_target_port_is_the_tasks_port(tmp_path: Path) -> None:
    async with executor(tmp_path) as runner:
        container = ContainerSpec(args=("true",))
        task = make_task("t1", spec=TaskSpec(container_spec=container), ports=(PortConfig(8080, 3000),))
        assert (await runner.prepare(task, {})).port == 3000


@asynccontextmanager
async def node(root: Path) -> AsyncIterator[tuple[Agent, LauncherLink, FakeSession]]:
    """Run an agent with a real launcher. The test plays the leader."""
    task_env, connector = task_environment(root), FakeConnector()
    link = start_launcher("test")
    agent = Agent(
        node=NODE,
        cluster_id=task_env.manifest.id,
        directory=task_env.directory,
        executor=ProcessExecutor(task_env, link),
        connect=connector,
        narrate=EventLog(),
        launcher=link,
    )
    async with trio.open_nursery() as nursery:
        await nursery.start(agent.run)
        session = await connector.opened.receive()
        await session.accept()
        yield agent, link, session
        nursery.cancel_scope.cancel()


async def test_an_agent_runs_a_real_task_streams_its_output_and_stops_it(tmp_path: Path) -> None:
    async with node(tmp_path) as (agent, _, session):
        await session.assign(shell("for i in 1 2 3; do echo line $i; done; exec sleep 600"), complete=True)
        status = await session.until_state("t1", TaskState.RUNNING)
        assert agent.pids() == {"t1": status.pid}
        assert 20_000 <= status.port <= 29_999
        lines: list[str] = []
        with trio.fail_after(PATIENCE_S):
            async for chunk in agent.output("t1", follow=True):
                lines += [line.text for line in chunk.lines]
                if len(lines) == 3 and session.statuses["t1"].state is TaskState.RUNNING:
                    await session.assign(shell("", desired=TaskState.SHUTDOWN), index=2)
                    await session.until_state("t1", TaskState.SHUTDOWN)
        assert lines == ["line 1", "line 2", "line 3"]
        with pytest.raises(ProcessLookupError):
            os.kill(status.pid, 0)


async def test_a_failed_tasks_error_includes_its_last_line_of_stderr(tmp_path: Path) -> None:
    async with node(tmp_path) as (_, _, session):
        await session.assign(shell("echo 'cannot reach the database' >&2; exit 3"))
        status = await session.until_state("t1", TaskState.FAILED)
        assert status.error == "task: non-zero exit (3): cannot reach the database"
        assert status.exit_code == 3


async def test_lost_output_is_reported_once(tmp_path: Path) -> None:
    async with node(tmp_path) as (agent, _, session):
        events = agent._narrate
        output = tmp_path / ".swarmtui/nodes/n1/tasks/t1/output.jsonl"
        (output / "in the way").mkdir(parents=True)
        await session.assign(shell("for i in 1 2 3; do echo $i; sleep 0.05; done; touch printed; exec sleep 600"))
        await session.until_state("t1", TaskState.RUNNING)
        await until(lambda: [text for text in events.of("task") if "lost" in text], "the event")
        await until((tmp_path / "printed").exists, "the other lines")
        messages = [text for text in events.of("task") if "lost" in text]
        assert messages == ["output of web.1 is lost on n1: Is a directory"]
        *_, last = [answer async for answer in agent.output("t1")]
        assert (last.missing, last.is_loss) == ("some output could not be stored: Is a directory", True)


@pytest.mark.parametrize("text", ["line\\n", "no newline"])
async def test_lost_output_is_reported_to_a_follower_and_after_the_exit(tmp_path: Path, text: str) -> None:
    note = ["some output could not be stored: Is a directory"]
    os.mkfifo(tmp_path / "go")
    async with node(tmp_path) as (agent, _, session):
        (tmp_path / ".swarmtui/nodes/n1/tasks/t1/output.jsonl/in the way").mkdir(parents=True)
        await session.assign(shell(f"read word < go; printf '{text}'"))
        await session.until_state("t1", TaskState.RUNNING)
        follower = agent.output("t1", follow=True)
        with trio.fail_after(PATIENCE_S):
            assert (await anext(follower)).caught_up
            await trio.Path(tmp_path / "go").write_text("go\n")
            assert [answer.missing async for answer in follower if answer.is_loss] == note
        assert [answer.missing async for answer in agent.output("t1") if answer.is_loss] == note


@linux_only("the setsid command")
async def test_a_killed_launcher_fails_the_tasks_and_the_next_ones_start(tmp_path: Path, sleepers: Sleepers) -> None:
    async with node(tmp_path) as (_, link, session):
        await session.assign(shell(f"setsid {sleepers.sleeper()} & exec sleep 600"))
        await session.until_state("t1", TaskState.RUNNING)
        await until(sleepers.pids, "its child to run")
        os.kill(link.pid, signal.SIGKILL)
        status = await session.until_state("t1", TaskState.FAILED)
        assert "launcher of its node was killed" in status.error
        assert sleepers.pids() == []
        await session.assign(shell("exec sleep 600", "t2"), index=2)
        await session.until_state("t2", TaskState.RUNNING)
