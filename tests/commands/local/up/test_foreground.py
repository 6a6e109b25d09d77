"""`up --foreground` and `up --exit-code-from`: how task exits are reported, and the command's own exit code."""

import signal

import attrs
import pytest
import trio

from swarmtui.client.errors import NoHost
from swarmtui.commands.cluster.logs import merging, task_output
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.output import Document, Failure, Line, Note
from swarmtui.objects.operations import Advance, Remove
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.wire.task_calls import OutputLine, OutputLines
from tests.commands.fake_answers import NOW
from tests.commands.fake_host import FakeHost
from tests.commands.fakes import FakeCluster

FILE = """
[services.db]
command = "sleep 100"
restart = "no"
[services.tests]
command = "pytest"
restart = "no"
"""


@pytest.fixture
def project(machine, tmp_path):
    machine.cluster = None
    (tmp_path / "cluster.toml").write_text(FILE)
    return machine


def exits_with(service: str, code: int | None, state: TaskState = TaskState.FAILED, error: str = ""):
    """Return an `after_connect` hook that makes the service's tasks exit as soon as they run."""

    def play(cluster) -> None:
        cluster.run_services()
        for task in cluster.store.all(Task):
            if task.service_name == service and task.status.state is TaskState.RUNNING:
                status = attrs.evolve(task.status, state=state, exit_code=code, error=error, timestamp=NOW)
                cluster.write(Advance(task.id, status, TaskState.SHUTDOWN))

    return lambda cluster: setattr(cluster, "play", play)


def shown_texts(run_command) -> list[str]:
    return [item.text for item in run_command.out.items if isinstance(item, (Line, Note, Failure, Document))]


async def run_for_exit_code(run_command, line: str) -> int:
    with trio.fail_after(30):
        try:
            await run_command(line)
        except CommandFailed as error:
            return error.exit_code
    return 0


@pytest.mark.parametrize(("code", "state"), [(7, TaskState.FAILED), (0, TaskState.COMPLETE)])
async def test_exit_code_from_stops_the_cluster_and_returns_the_services_code(
    run_command, project, autojump_clock, code, state
):
    project.after_connect = exits_with("tests", code, state)
    assert await run_for_exit_code(run_command, "up --exit-code-from tests") == code
    assert f"tests.1 exited with code {code}" in shown_texts(run_command)
    assert shown_texts(run_command)[-1].endswith(" is down")
    assert not project.cluster.running


async def test_exit_code_from_enables_the_profile_of_its_service(run_command, project, tmp_path, autojump_clock):
    (tmp_path / "cluster.toml").write_text(f'{FILE}profiles = ["test"]')
    project.after_connect = exits_with("tests", 7)
    with pytest.raises(WrongUsage, match="tests is not among the services to start"):
        await run_command("up --exit-code-from tests db")
    assert await run_for_exit_code(run_command, "up --exit-code-from tests") == 7
    assert {task.service_name for task in project.cluster.store.all(Task)} == {"db", "tests"}


async def test_exit_code_from_ignores_an_exit_from_an_earlier_run(run_command, project, autojump_clock):
    project.after_connect = exits_with("tests", 7)
    assert await run_for_exit_code(run_command, "up --exit-code-from tests") == 7
    run_command.wall = lambda: NOW + 60
    project.after_connect = lambda cluster: None
    project.cluster.play = type(project.cluster).run_services
    with trio.move_on_after(20) as waiting:
        await run_command("up --exit-code-from tests")
    assert waiting.cancelled_caught


async def test_exit_code_from_sees_an_exit_after_the_clock_has_gone_back(run_command, project, autojump_clock):
    async def exit_later() -> None:
        await trio.sleep(5)
        exits_with("tests", 7)(project.cluster)
        project.cluster.play(project.cluster)

    run_command.wall = lambda: NOW + 600  # the exit is stamped with NOW
    async with trio.open_nursery() as nursery:
        nursery.start_soon(exit_later)
        with trio.fail_after(20):
            assert await run_for_exit_code(run_command, "up --exit-code-from tests") == 7


async def test_exit_code_from_fails_if_the_program_is_missing(run_command, project, autojump_clock):
    project.after_connect = exits_with("tests", None, TaskState.REJECTED, "no such program")
    assert await run_for_exit_code(run_command, "up --exit-code-from tests") == 1
    assert "tests.1 stopped: no such program" in shown_texts(run_command)


async def test_exit_code_from_fails_if_its_service_cannot_start(run_command, project, autojump_clock):

    def play(cluster) -> None:
        ending_db = cluster.play

        def without_tests(cluster) -> None:
            ending_db(cluster)
            for task in cluster.store.all(Task):
                if task.service_name == "tests":
                    cluster.write(Remove("task", task.id))

        cluster.play = without_tests

    def after_connect(cluster) -> None:
        exits_with("db", 3)(cluster)
        play(cluster)

    project.after_connect = after_connect
    assert await run_for_exit_code(run_command, "up --exit-code-from tests") == 1
    assert "tests cannot start" in shown_texts(run_command)


async def test_each_task_exit_is_reported_once(run_command, project, autojump_clock):
    project.after_connect = exits_with("db", 3)
    with trio.move_on_after(20):
        await run_command("up --foreground")
    assert shown_texts(run_command).count("db.1 exited with code 3") == 1


async def test_a_service_that_went_into_the_background_is_reported(run_command, project, autojump_clock):
    """Its exit code is 0, so without the note it would seem to have finished its work."""
    why = "task: process 7 went into the background and ended with it; run it in the foreground"
    project.after_connect = exits_with("db", 0, TaskState.COMPLETE, why)
    await run_command("up -d")
    assert f"db.1 exited: {why}" in shown_texts(run_command)
    with trio.move_on_after(20):
        await run_command("up --foreground")
    assert f"db.1 exited with code 0: {why}" in shown_texts(run_command)


async def test_task_output_is_shown_during_shutdown(run_command, project, monkeypatch, autojump_clock):
    stopping = trio.Event()

    async def stream(self, node, call):
        yield OutputLines(call.task_id, (), caught_up=True)
        await stopping.wait()
        yield OutputLines(call.task_id, (OutputLine(NOW, "stdout", "saved"),))
        await trio.sleep_forever()

    async def shut_down(self) -> str:
        stopping.set()
        await trio.sleep(1)
        self._cluster.running = False
        return ""

    monkeypatch.setattr(FakeCluster, "stream", stream)
    monkeypatch.setattr(FakeHost, "shut_down", shut_down)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(run_command, "up --foreground")
        await trio.sleep(20)
        signal.raise_signal(signal.SIGINT)
    name = project.cluster.manifest.name
    stopping_line, *last_words, down = shown_texts(run_command)[-4:]
    assert (stopping_line, down) == (f"stopping {name} …", f"{name} is down")
    assert sorted(last_words) == ["db.1@n1    | saved", "tests.1@n1    | saved"]


@pytest.mark.parametrize("stopped_by", ["Ctrl-C", "down"])
async def test_lines_that_wait_for_their_order_come_before_the_result(
    run_command, project, monkeypatch, autojump_clock, stopped_by
):
    async def stream(self, node, call):
        yield OutputLines(call.task_id, (), caught_up=True)
        await trio.sleep(5)
        yield OutputLines(call.task_id, (OutputLine(NOW, "stdout", "saved"),))
        await trio.sleep_forever()

    monkeypatch.setattr(FakeCluster, "stream", stream)
    monkeypatch.setattr(merging, "REORDER_WINDOW_S", 1000)
    monkeypatch.setattr(task_output, "NEW_TASKS_POLL_S", 1000)  # a poll that finds the cluster gone ends the wait
    async with trio.open_nursery() as nursery:
        nursery.start_soon(run_command, "up --foreground")
        await trio.sleep(20)
        if stopped_by == "down":
            project.cluster.running = False
        else:
            signal.raise_signal(signal.SIGINT)
    *last_words, result = shown_texts(run_command)[-3:]
    assert result == f"{project.cluster.manifest.name} is down"
    assert sorted(last_words) == ["db.1@n1    | saved", "tests.1@n1    | saved"]


@pytest.mark.parametrize(("number", "code"), [(signal.SIGINT, 130), (signal.SIGTERM, 143)])
async def test_a_signal_makes_exit_code_from_fail(run_command, project, autojump_clock, number, code):
    async def cancel() -> None:
        await trio.sleep(5)
        signal.raise_signal(number)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(cancel)
        assert await run_for_exit_code(run_command, "up --exit-code-from tests") == code
    assert not project.cluster.running


async def test_a_ctrl_c_that_arrives_twice_still_stops_the_cluster(run_command, project, monkeypatch, autojump_clock):
    """npm passes on the signal that the terminal has already sent."""

    async def ensure_host_slowly(*arguments) -> None:
        signal.raise_signal(signal.SIGINT)
        await trio.sleep(1)
        signal.raise_signal(signal.SIGINT)
        await trio.sleep(1)

    async def interrupt() -> None:
        await trio.sleep(5)
        monkeypatch.setattr(project, "ensure_host", ensure_host_slowly)  # the step before the shutdown request
        signal.raise_signal(signal.SIGINT)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(interrupt)
        assert await run_for_exit_code(run_command, "up --exit-code-from tests") == 130
    assert not project.cluster.running


async def test_output_is_shown_before_the_project_is_healthy(
    run_command, project, tmp_path, monkeypatch, autojump_clock
):
    async def stream(self, node, call):
        yield OutputLines(call.task_id, (OutputLine(NOW, "stdout", "loading"),), caught_up=True)
        await trio.sleep_forever()

    monkeypatch.setattr(FakeCluster, "stream", stream)
    (tmp_path / "cluster.toml").write_text(f"[cluster]\nmanagers = 1\nworkers = 1\n{FILE}")
    project.after_connect = lambda cluster: cluster.states.update(n2="unknown")
    with trio.move_on_after(10):
        await run_command("up --foreground")
    assert "db.1@n1    | loading" in shown_texts(run_command)
    assert not any("is up" in text for text in shown_texts(run_command))


async def test_exit_code_from_rejects_an_unknown_service_and_detach(run_command, project):
    with pytest.raises(WrongUsage, match="no such service: test; did you mean tests"):
        await run_command("up --exit-code-from test")
    with pytest.raises(WrongUsage, match="--detach cannot be combined with --exit-code-from"):
        await run_command("up -d --exit-code-from tests")


async def test_the_output_of_an_earlier_run_is_not_shown(run_command, project, monkeypatch, autojump_clock):
    async def stream(self, node, call):
        lines = (OutputLine(NOW, "stdout", "old"), OutputLine(NOW + 61, "stdout", "new"))
        yield OutputLines(call.task_id, lines, caught_up=True)
        await trio.sleep_forever()

    monkeypatch.setattr(FakeCluster, "stream", stream)
    await run_command("up -d")
    run_command.wall = lambda: NOW + 60
    with trio.move_on_after(5):
        await run_command("up --foreground")
    assert {text.split()[-1] for text in shown_texts(run_command) if " | " in text} == {"new"}


async def test_a_connection_that_fails_as_the_cluster_ends_does_not_change_the_exit_code(
    run_command, project, autojump_clock, monkeypatch
):
    """The error then arrives in one exception group with the cancellation."""

    async def show_logs(*_: object) -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(trio.sleep_forever)
            try:
                await trio.sleep_forever()
            finally:
                raise NoHost("the cluster is not running")

    monkeypatch.setattr("swarmtui.commands.local.up.foreground.show_logs", show_logs)
    project.after_connect = exits_with("tests", 7)
    assert await run_for_exit_code(run_command, "up --exit-code-from tests") == 7


async def test_attach_succeeds_once_its_service_has_exited_with_any_code(run_command, project, autojump_clock):
    project.after_connect = exits_with("tests", 7)
    assert await run_for_exit_code(run_command, "up --attach tests") == 0
    assert "tests.1 exited with code 7" in shown_texts(run_command)
    assert project.cluster.running


@pytest.mark.parametrize("line", ["up --attach db", "up --attach tests tests db"])
async def test_attach_stays_while_an_awaited_service_runs(run_command, project, autojump_clock, line):
    project.after_connect = exits_with("tests", 7)
    with trio.move_on_after(20) as waiting:
        await run_command(line)
    assert waiting.cancelled_caught


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ("--attach bd", "--attach: no such service: bd"),
        ("--attach tests db", "tests is not among the services to start"),
        ("--attach db -d", "--detach cannot be combined with --attach"),
    ],
)
async def test_attach_is_checked_before_anything_starts(run_command, project, options, problem):
    with pytest.raises(WrongUsage, match=problem):
        await run_command(f"up {options}")
    assert project.cluster is None
