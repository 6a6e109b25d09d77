"""Health checks: the state machine, the task runner with a fake workload, and the probes against real servers."""

import os
from collections.abc import Awaitable, Callable
from pathlib import Path

import attrs
import pytest
import trio
from msgspec.structs import replace

from swarmtui.agent.check_requests import NOT_CHECKED
from swarmtui.agent.health import HealthState, TaskHealth
from swarmtui.agent.processes.listeners import TaskListeners
from swarmtui.agent.processes.probes import ProcessPorts, make_builtin_probe
from swarmtui.agent.task.executor import Exit, TaskAction
from swarmtui.agent.task_runner import TaskRunner
from swarmtui.objects.health import HealthTiming, enabled_health_check, health_timing
from swarmtui.objects.specs import ContainerSpec, HealthConfig, RestartPolicy, TaskSpec
from swarmtui.objects.states import RestartCondition, TaskState
from tests.agent.health_checks import FAILURE, RunnerHarness, server, wait_until_healthy, with_check
from tests.agent.helpers import Sleepers
from tests.agent.processes.helpers import executor, shell
from tests.support.waiting import until

PACE = HealthTiming(interval_s=10, timeout_s=5, retries=3, start_period_s=0, start_interval_s=1)


def feed(health: TaskHealth, now: float, failure: str, took_s: float = 0.0) -> HealthState:
    health.record_probe(now - took_s, now, failure)
    return health.state


# ---- the state machine ----


def test_probes_of_a_starting_task_back_off_to_the_start_interval() -> None:
    health, probe_times = TaskHealth(PACE, 0.0), []
    while len(probe_times) < 6:
        probe_times.append(round(health.next_probe_at, 1))
        feed(health, health.next_probe_at, FAILURE)
    assert probe_times == [0.0, 0.1, 0.3, 0.7, 1.5, 2.5]


def test_a_task_has_the_start_period_plus_its_retries_to_become_healthy() -> None:
    health = TaskHealth(replace(PACE, start_period_s=60), 0.0)
    assert feed(health, 89.0, FAILURE) is HealthState.STARTING  # 60 s plus three intervals
    assert feed(health, 90.0, FAILURE) is HealthState.UNHEALTHY
    assert health.failure == FAILURE


@pytest.mark.parametrize("took_s", [0.5, 3.0, 5.0])
def test_a_slow_check_leaves_a_starting_task_as_much_time_as_in_docker(took_s: float) -> None:
    timing = replace(PACE, interval_s=1, retries=5, start_period_s=2)
    health, ended_at = TaskHealth(timing, 0.0), []
    while health.state is HealthState.STARTING:
        ended_at.append(health.next_probe_at + took_s)
        feed(health, ended_at[-1], FAILURE, took_s)
    assert len(ended_at) >= timing.retries
    assert ended_at[-2] < 2 + 5 * (1 + took_s) <= ended_at[-1]


def test_only_consecutive_failures_make_a_task_unhealthy() -> None:
    health = TaskHealth(PACE, 0.0)
    assert feed(health, 1.0, "") is HealthState.HEALTHY
    assert [
        feed(health, now, failure)
        for now, failure in ((11, FAILURE), (21, FAILURE), (31, ""), (41, FAILURE), (51, FAILURE))
    ] == [HealthState.HEALTHY] * 5
    assert health.next_probe_at == 61
    assert feed(health, 61, FAILURE) is HealthState.UNHEALTHY


def test_a_probe_that_spans_a_suspend_is_ignored() -> None:
    """The machine was suspended, or the node was paused."""
    health = TaskHealth(replace(PACE, retries=1), 0.0)
    assert feed(health, 3600.0, FAILURE, took_s=3600.0) is HealthState.STARTING
    assert feed(health, 3601.0, "") is HealthState.HEALTHY
    assert feed(health, 7200.0, FAILURE, took_s=3500.0) is HealthState.HEALTHY
    assert feed(health, 7200.0, FAILURE) is HealthState.UNHEALTHY


def test_unset_timings_get_their_defaults() -> None:
    assert health_timing(HealthConfig(("CMD", "true"))) == HealthTiming(30, 30, 3, 0, 1)
    assert health_timing(HealthConfig(("CMD", "true"), interval_ns=200_000_000)).start_interval_s == 0.2
    assert enabled_health_check(ContainerSpec(healthcheck=HealthConfig(("NONE",)))) is None


# ---- the runner ----


async def test_a_task_is_starting_until_it_is_healthy(autojump_clock: trio.testing.MockClock) -> None:
    harness = RunnerHarness()
    harness.executor.probe_failure = FAILURE
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.runner.run)
        await trio.sleep(3)
        assert (harness.state, harness.reports[-1].pid) == (TaskState.STARTING, 4242)
        harness.executor.probe_failure = ""
        await trio.sleep(2)
        assert (harness.state, harness.reports[-1].message) == (TaskState.RUNNING, "is healthy")
        harness.runner.set_desired_state(TaskState.SHUTDOWN)
    assert harness.state is TaskState.SHUTDOWN


async def test_a_task_that_becomes_unhealthy_is_stopped_and_fails(autojump_clock: trio.testing.MockClock) -> None:
    harness = RunnerHarness(interval_ns=1_000_000_000, retries=2)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.runner.run)
        await trio.sleep(0.5)
        assert harness.state is TaskState.RUNNING
        harness.executor.probe_failure = FAILURE
    assert harness.executor.workloads["t1"].actions[-1] == "stop"
    assert (harness.state, harness.reports[-1].error) == (TaskState.FAILED, "unhealthy: nothing listens")
    assert harness.reports[-1].healthy_s == 0.0  # Only the first probe passed.


async def test_an_unhealthy_task_fails_even_if_a_rollback_stops_it_meanwhile(
    autojump_clock: trio.testing.MockClock,
) -> None:
    harness = RunnerHarness(interval_ns=1_000_000_000, retries=2)
    harness.executor.probe_failure, harness.executor.ignores_stop = FAILURE, True
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.runner.run)
        await trio.sleep(10)
        assert harness.executor.workloads["t1"].actions[-1] == "stop"
        harness.runner.set_desired_state(TaskState.SHUTDOWN)
        harness.executor.workloads["t1"].end(Exit(137))
    assert (harness.state, harness.reports[-1].error) == (TaskState.FAILED, "unhealthy: nothing listens")


async def test_how_long_a_task_had_been_healthy_is_known_when_it_ends(autojump_clock: trio.testing.MockClock) -> None:
    harness = RunnerHarness()
    plain = attrs.evolve(harness.task, spec=TaskSpec())
    harness.runner = TaskRunner(
        plain, harness.executor, dict, lambda _, status: harness.reports.append(status), harness._persist, print
    )
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.runner.run)
        await trio.sleep(5)
        harness.executor.workloads["t1"].end(Exit(1))
    assert harness.reports[-1].healthy_s == 4.0  # The first second does not count.


@pytest.mark.parametrize(
    ("restarts", "window_ns", "state"), [(1, 0, TaskState.FAILED), (2, 0, TaskState.STARTING), (2, 1, TaskState.FAILED)]
)
async def test_an_unhealthy_task_is_stopped_only_if_an_attempt_may_be_left(
    autojump_clock: trio.testing.MockClock, restarts: int, window_ns: int, state: TaskState
) -> None:
    harness = RunnerHarness(interval_ns=1_000_000_000, retries=2)
    spec = attrs.evolve(harness.task.spec, restart_policy=RestartPolicy(max_attempts=2, window_ns=window_ns))
    harness.change_task(spec=spec, restarts=restarts)
    harness.executor.probe_failure = FAILURE
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.runner.run)
        await trio.sleep(10)
        assert harness.state is state
        harness.runner.set_desired_state(TaskState.SHUTDOWN)


async def test_an_unhealthy_task_without_a_restart_policy_keeps_running(
    autojump_clock: trio.testing.MockClock,
) -> None:
    """Otherwise a brief failure would end a task without a restart policy for good."""
    harness = RunnerHarness(interval_ns=1_000_000_000, retries=2)
    never = attrs.evolve(harness.task.spec, restart_policy=RestartPolicy(RestartCondition.NONE))
    harness.change_task(spec=never)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.runner.run)
        await trio.sleep(0.5)
        harness.executor.probe_failure = FAILURE
        await trio.sleep(10)
        assert (harness.state, harness.reports[-1].error) == (TaskState.RUNNING, "unhealthy: nothing listens")
        harness.executor.probe_failure = ""
        await trio.sleep(2)
        assert (harness.state, harness.reports[-1].error) == (TaskState.RUNNING, "")
        assert len([status for status in harness.reports if status.state is TaskState.RUNNING]) == 3
        harness.runner.set_desired_state(TaskState.SHUTDOWN)


@pytest.mark.parametrize(("probe_failure", "error"), [(FAILURE, "unhealthy: nothing listens"), ("", "")])
async def test_a_stopped_task_keeps_its_health_check_error(
    autojump_clock: trio.testing.MockClock, probe_failure: str, error: str
) -> None:
    """After a rollback, `service ps` has to show which task failed."""
    harness = RunnerHarness(interval_ns=1_000_000_000, retries=2)
    never = attrs.evolve(harness.task.spec, restart_policy=RestartPolicy(RestartCondition.NONE))
    harness.change_task(spec=never)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.runner.run)
        await trio.sleep(0.5)
        harness.executor.probe_failure = probe_failure
        await trio.sleep(10)
        harness.runner.set_desired_state(TaskState.SHUTDOWN)
    assert (harness.state, harness.reports[-1].error) == (TaskState.SHUTDOWN, error)


async def test_an_unhealthy_task_keeps_running_without_a_leader(autojump_clock: trio.testing.MockClock) -> None:
    """Without a leader, the task would not be replaced."""
    harness = RunnerHarness(interval_ns=1_000_000_000, retries=2)
    leaders: list[str] = []
    harness.runner = TaskRunner(
        harness.task,
        harness.executor,
        dict,
        lambda _, status: harness.reports.append(status),
        harness._persist,
        print,
        lambda: bool(leaders),
    )
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.runner.run)
        await trio.sleep(0.5)
        harness.executor.probe_failure = FAILURE
        await trio.sleep(60)
        assert (harness.state, harness.reports[-1].error) == (TaskState.RUNNING, "unhealthy: nothing listens")
        leaders.append("n2")
    assert harness.state is TaskState.FAILED


async def test_a_requested_check_reports_its_failure_without_counting_it(
    autojump_clock: trio.testing.MockClock,
) -> None:
    harness = RunnerHarness(interval_ns=60_000_000_000, retries=1)
    assert await harness.runner.check_health() == NOT_CHECKED
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.runner.run)
        await trio.sleep(1)
        harness.executor.probe_failure = FAILURE
        for _ in range(50):
            assert await harness.runner.check_health() == FAILURE
            await trio.sleep(1)
        assert (harness.state, harness.reports[-1].health) == (TaskState.RUNNING, "healthy")
    assert harness.state is TaskState.FAILED  # the check that was due has counted
    assert trio.current_time() < 62
    assert await harness.runner.check_health() == NOT_CHECKED


async def test_a_paused_task_is_not_probed(autojump_clock: trio.testing.MockClock) -> None:
    harness = RunnerHarness(interval_ns=1_000_000_000, retries=1)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.runner.run)
        await trio.sleep(0.5)
        await harness.runner.apply_action(TaskAction.PAUSE)
        harness.executor.probe_failure, before = FAILURE, harness.probes
        await trio.sleep(3600)
        assert (harness.state, harness.probes) == (TaskState.RUNNING, before)
        await harness.runner.apply_action(TaskAction.RESUME)
        harness.executor.probe_failure = ""
        await trio.sleep(3)
        assert harness.state is TaskState.RUNNING
        assert harness.probes > before
        harness.runner.set_desired_state(TaskState.SHUTDOWN)


# ---- the probes ----


def probe(test: tuple[str, ...], port: int = 0, directory: Path = Path()) -> Callable[[], Awaitable[str]]:
    """Return a probe that treats this process as the task."""
    return make_builtin_probe(
        test, ProcessPorts(port, (), TaskListeners(os.getpid(), "c/n/t1")).connect, directory, None
    )


@pytest.mark.parametrize(
    ("answer", "found"),
    [
        (b"HTTP/1.1 200 OK\r\n\r\n", ""),
        (b"HTTP/1.0 302 Found\r\n\r\n", ""),
        (b"HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\nHTTP/1.1 204 No Content\r\n\r\n", ""),
        (b"HTTP/1.1 503 Service Unavailable\r\n\r\n", "/health returned 503"),
        (b"+PONG\r\n", "port {port} does not speak HTTP"),
        (b"", "port {port} does not speak HTTP"),
    ],
)
async def test_http_is_healthy_below_400(answer: bytes, found: str) -> None:
    async with server(answer) as port:
        assert await probe(("HTTP", "/health"), port)() == found.format(port=port)
        assert await probe(("HTTP", f"http://127.0.0.1:{port}/health"))() == found.format(port=port)
        assert await probe(("TCP",), port)() == await probe(("TCP", str(port)))() == ""
    assert await probe(("TCP",), port)() == await probe(("HTTP", "/"), port)() == f"nothing listens on port {port}"


@pytest.mark.slow
@pytest.mark.any_user
@pytest.mark.cluster
async def test_an_output_check_passes_once_the_text_is_printed(tmp_path: Path) -> None:
    async with executor(tmp_path) as runner:
        task = with_check(
            shell("echo begins; read line < go; echo it is ready now; exec sleep 60"), ("OUTPUT", "ready")
        )
        os.mkfifo(tmp_path / "go")
        workload = await runner.prepare(task, {})
        await workload.start()
        assert await workload.probe() == "it has not printed 'ready' yet"
        (tmp_path / "go").write_text("on\n")
        await wait_until_healthy(workload.probe)
        await workload.apply_action(TaskAction.KILL)
        await workload.wait()


@pytest.mark.slow
@pytest.mark.any_user
@pytest.mark.cluster
async def test_an_output_check_passes_even_if_the_output_cannot_be_stored(tmp_path: Path) -> None:
    async with executor(tmp_path) as runner:
        task = with_check(shell("echo begins; read line < go; echo ready; exec sleep 60"), ("OUTPUT", "ready"))
        os.mkfifo(tmp_path / "go")
        workload = await runner.prepare(task, {})
        (workload._output / "output.jsonl").unlink()
        (workload._output / "output.jsonl").mkdir()
        await workload.start()
        with trio.fail_after(20):
            while not (await workload.probe()).endswith("could not be stored: Is a directory"):
                await trio.sleep(0.01)
        (tmp_path / "go").write_text("on\n")
        await wait_until_healthy(workload.probe)
        await workload.apply_action(TaskAction.KILL)
        await workload.wait()


@pytest.mark.slow
@pytest.mark.any_user
@pytest.mark.cluster
async def test_a_check_command_has_the_tasks_environment_and_is_killed_on_cancel(
    tmp_path: Path, sleepers: Sleepers
) -> None:
    async with executor(tmp_path) as runner:
        probe_failure = with_check(shell("exec sleep 60"), ("CMD-SHELL", 'echo "port $PORT is sick" >&2; exit 3'))
        workload = await runner.prepare(probe_failure, {})
        await workload.start()
        assert await workload.probe() == f"port {workload.port} is sick"
        assert await workload.probe() == f"port {workload.port} is sick"
        hanging = with_check(
            shell("exec sleep 60", id="t2"), ("CMD-SHELL", f"{sleepers.sleeper()} & {sleepers.sleeper()}")
        )
        other = await runner.prepare(hanging, {})
        await other.start()
        with trio.move_on_after(20):
            async with trio.open_nursery() as nursery:
                nursery.start_soon(other.probe)
                await until(lambda: len(sleepers.pids()) == 2, "both to run")
                nursery.cancel_scope.cancel()
        assert sleepers.pids() == []
        for each in (workload, other):  # The tasks themselves are still running.
            await each.apply_action(TaskAction.KILL)
            assert (await each.wait()).code == 137
