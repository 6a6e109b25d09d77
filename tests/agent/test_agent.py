"""The agent: task states, stale leaders, lost sessions and restarts, with a fake executor and a fake dispatcher."""

import contextlib
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import attrs
import pytest
import trio
import trio.testing

from swarmtui.agent.agent import Agent
from swarmtui.agent.assignment_fence import AssignmentFence, DamagedState
from swarmtui.agent.reports import REPORTS_IN_FLIGHT_MAX, RESEND_S
from swarmtui.agent.task.executor import Exit, TaskFailed, TaskRejected
from swarmtui.objects import older_wording
from swarmtui.objects.dispatch import Assignment, Beat, ReportReceived, SessionEnded, StatusReport
from swarmtui.objects.records import NODE_WAS_RESTARTED
from swarmtui.objects.states import TaskCause, TaskState
from tests.agent.fakes import NODE, EventLog, FakeConnector, FakeExecutor, FakeSession, make_task
from tests.support.waiting import PATIENCE_S, until


@attrs.define
class AgentHarness:
    agent: Agent
    executor: FakeExecutor
    connector: FakeConnector
    events: EventLog
    session: FakeSession


@asynccontextmanager
async def running_agent(directory: Path, *, accept: bool = True) -> AsyncIterator[AgentHarness]:
    executor, connector, events = FakeExecutor(), FakeConnector(), EventLog()
    agent = Agent(node=NODE, cluster_id="c1", directory=directory, executor=executor, connect=connector, narrate=events)
    async with trio.open_nursery() as nursery:
        await nursery.start(agent.run)
        with trio.fail_after(PATIENCE_S):
            session = await connector.opened.receive()
        if accept:
            await session.accept()
        yield AgentHarness(agent, executor, connector, events, session)
        nursery.cancel_scope.cancel()


async def test_a_task_runs_through_to_running_with_pid_and_port(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1"), complete=True)
        status = await w.session.until_state("t1", TaskState.RUNNING)
        assert (status.pid, status.port, status.message) == (4242, 20_000, "started")
        assert w.agent.pids() == {"t1": 4242}
        assert w.executor.addresses == {"web": "127.0.0.1:8080"}
        assert w.events.of("task") == ["web.1 started on n1 (pid 4242, port 20000)"]


async def test_a_new_task_gets_no_address_once_no_service_is_published(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(complete=True)
        w.session.deliver(Assignment(w.session.name, 1, 2, False, (make_task("t1"),), (), {}))
        await w.session.until_state("t1", TaskState.RUNNING)
        assert w.executor.addresses == {}


async def test_a_global_task_is_logged_with_its_nodes_name(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1", slot=0, service_name="agent"), complete=True)
        await w.session.until_state("t1", TaskState.RUNNING)
        assert w.events.of("task") == ["agent.n1 started on n1 (pid 4242, port 20000)"]


async def test_a_warning_shared_by_several_tasks_is_logged_once(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        w.executor.notes = (".env: line 3 has no =",)
        await w.session.assign(make_task("t1"), make_task("t2"), complete=True)
        await w.session.until_state("t1", TaskState.RUNNING)
        await w.session.until_state("t2", TaskState.RUNNING)
        assert [text for text in w.events.of("task") if ".env" in text] == ["web.1 on n1: .env: line 3 has no ="]


async def test_rapid_state_changes_are_batched_into_few_reports(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1"), make_task("t2"), complete=True)
        await w.session.until_state("t1", TaskState.RUNNING)
        await w.session.until_state("t2", TaskState.RUNNING)
        assert len([message for message in w.session.log if isinstance(message, StatusReport)]) <= 3


async def test_a_ready_task_starts_only_when_its_desired_state_is_running(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1", desired=TaskState.READY))
        await w.session.until_state("t1", TaskState.READY)
        assert w.executor.workloads["t1"].actions == []
        await w.session.assign(make_task("t1", TaskState.READY), index=2)
        await w.session.until_state("t1", TaskState.RUNNING)


@pytest.mark.parametrize("desired", [TaskState.SHUTDOWN, TaskState.REMOVE])
async def test_a_running_task_is_stopped_when_no_longer_wanted(tmp_path: Path, desired: TaskState) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1"))
        await w.session.until_state("t1", TaskState.RUNNING)
        await w.session.assign(make_task("t1", TaskState.RUNNING, desired), index=2)
        status = await w.session.until_state("t1", TaskState.SHUTDOWN)
        assert (status.exit_code, status.error) == (143, "")
        assert w.executor.workloads["t1"].actions == ["start", "stop"]
        assert w.executor.workloads["t1"].released
        assert w.executor.removed == []  # The output is kept until the leader removes the task.
        await w.session.assign(index=3, removed=("t1",))
        await until(lambda: w.executor.removed, "its files to be deleted")
        assert w.agent.statuses == {}


async def test_an_earlier_desired_state_is_ignored(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        w.executor.ignores_stop = True
        await w.session.assign(make_task("t1"))
        await w.session.until_state("t1", TaskState.RUNNING)
        await w.session.assign(make_task("t1", desired=TaskState.SHUTDOWN), index=2)
        await w.session.assign(make_task("t1", desired=TaskState.RUNNING), index=3)
        await trio.testing.wait_all_tasks_blocked()
        w.executor.workloads["t1"].end(Exit(0))
        await w.session.until_state("t1", TaskState.SHUTDOWN)


async def test_a_task_that_is_held_or_prepared_can_be_shut_down(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1", desired=TaskState.READY))
        await w.session.until_state("t1", TaskState.READY)
        await w.session.assign(make_task("t1", desired=TaskState.SHUTDOWN), index=2)
        await w.session.until_state("t1", TaskState.SHUTDOWN)
        w.executor.gate = trio.Event()  # Preparing never finishes.
        await w.session.assign(make_task("t2"), index=3)
        await w.session.until_state("t2", TaskState.PREPARING)
        await w.session.assign(make_task("t2", desired=TaskState.SHUTDOWN), index=4)
        await w.session.until_state("t2", TaskState.SHUTDOWN)
        await w.session.assign(make_task("t3", desired=TaskState.SHUTDOWN), index=5)
        await w.session.until_state("t3", TaskState.SHUTDOWN)
        assert list(w.executor.workloads) == ["t1"]


@pytest.mark.parametrize(
    ("ended", "state", "error"),
    [
        (Exit(0), TaskState.COMPLETE, ""),
        (Exit(1, "no such table"), TaskState.FAILED, "task: non-zero exit (1): no such table"),
        (Exit(3), TaskState.FAILED, "task: non-zero exit (3)"),
        (Exit(137, "GET / 200"), TaskState.FAILED, "task: non-zero exit (137): killed by SIGKILL"),
        (Exit(143, "GET / 200"), TaskState.FAILED, "task: non-zero exit (143): killed by SIGTERM"),
        (Exit(134, "p != 0"), TaskState.FAILED, "task: non-zero exit (134): killed by SIGABRT; last output: p != 0"),
        (Exit(129, "usage: git"), TaskState.FAILED, "task: non-zero exit (129): usage: git"),
        (Exit(137, "GET /", cause="out of memory"), TaskState.FAILED, "task: non-zero exit (137): out of memory"),
        (Exit(137), TaskState.FAILED, "task: non-zero exit (137): killed by SIGKILL"),
        (Exit(137, lost=True), TaskState.FAILED, "task: the launcher of its node was killed, and the task with it"),
    ],
)
async def test_an_exit_is_reported_with_its_state_code_and_error(
    tmp_path: Path, ended: Exit, state: TaskState, error: str
) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1"))
        await w.session.until_state("t1", TaskState.RUNNING)
        w.executor.workloads["t1"].end(ended)
        status = await w.session.until_state("t1", state)
        assert status.error == error
        assert (status.cause, status.detail) == older_wording.task_cause(status.message, error)
        assert status.exit_code == (None if ended.lost else ended.code)
        assert w.agent.pids() == {}


async def test_a_prepare_error_rejects_the_task_and_a_start_error_fails_it(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        w.executor.prepare_error = TaskRejected("no such program")
        await w.session.assign(make_task("t1"))
        assert (await w.session.until_state("t1", TaskState.REJECTED)).error == "no such program"
        w.executor.prepare_error = None
        w.executor.start_error = TaskFailed("out of processes")
        await w.session.assign(make_task("t2"), index=2)
        assert (await w.session.until_state("t2", TaskState.FAILED)).error == "out of processes"
        assert w.executor.workloads["t2"].released


async def test_a_defect_of_the_executor_fails_the_task_and_not_the_node(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        w.executor.prepare_error = ZeroDivisionError("defect")
        await w.session.assign(make_task("t1"))
        assert "defect" in (await w.session.until_state("t1", TaskState.FAILED)).error
        w.executor.prepare_error = None
        await w.session.assign(make_task("t2"), index=2)
        await w.session.until_state("t2", TaskState.RUNNING)


async def test_a_complete_assignment_stops_unlisted_tasks(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1"), make_task("t2"), complete=True)
        await w.session.until_state("t1", TaskState.RUNNING)
        await w.session.until_state("t2", TaskState.RUNNING)
        await w.session.assign(make_task("t2", TaskState.RUNNING), index=2)  # an incremental assignment
        await trio.testing.wait_all_tasks_blocked()
        assert set(w.agent.pids()) == {"t1", "t2"}
        await w.session.assign(make_task("t2", TaskState.RUNNING), index=3, complete=True)
        await until(lambda: w.executor.removed == ["t1"], "its files to be deleted")
        assert set(w.agent.pids()) == {"t2"}
        assert set(w.agent.statuses) == {"t2"}


async def test_assignments_of_a_deposed_leader_are_ignored(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1"), term=5, index=100, complete=True)
        await w.session.until_state("t1", TaskState.RUNNING)
        await w.session.assign(term=4, index=900, complete=True)
        await w.session.assign(make_task("t2"), term=5, index=99)
        await w.session.assign(make_task("t3"), term=5, index=100)
        await w.session.until_state("t3", TaskState.RUNNING)
        assert set(w.agent.pids()) == {"t1", "t3"}
        assert w.events.of("refused") == [
            "ignored stale assignment (term 4 index 900): already applied term 5 index 100",
            "ignored stale assignment (term 5 index 99): already applied term 5 index 100",
        ]


async def test_the_assignment_fence_survives_a_restart(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1"), term=5, index=100, complete=True)
        await w.session.until_state("t1", TaskState.RUNNING)
    async with running_agent(tmp_path) as w:
        assert w.agent.last_applied == (5, 100)
        await w.session.assign(make_task("t2"), term=4, index=500)
        await w.session.assign(make_task("t3"), term=6, index=3)
        await w.session.until_state("t3", TaskState.RUNNING)
        assert set(w.agent.pids()) == {"t3"}


async def test_an_assignment_of_another_session_is_ignored(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        w.session.deliver(Assignment("another session", 9, 9, False, (make_task("t1"),)))
        await w.session.assign(make_task("t2"))
        await w.session.until_state("t2", TaskState.RUNNING)
        assert set(w.agent.pids()) == {"t2"}


async def test_tasks_keep_running_without_a_leader_and_are_reported_on_reconnecting(
    tmp_path: Path, virtual_time
) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1"), make_task("t2"))
        await w.session.until_state("t1", TaskState.RUNNING)
        await w.session.until_state("t2", TaskState.RUNNING)
        w.connector.refuse = "no manager answers"
        w.session.disconnect()
        await until(lambda: w.connector.attempts >= 3, "it to try again")
        w.executor.workloads["t2"].end(Exit(0))
        assert w.agent.pids() == {"t1": 4242, "t2": 4242}
        w.connector.refuse = ""
        with trio.fail_after(5):
            session = await w.connector.opened.receive()
        await session.accept(term=2)
        await session.until_state("t1", TaskState.RUNNING)
        await session.until_state("t2", TaskState.COMPLETE)
        assert len(session.log) == 1, "the statuses come before the first heartbeat"
        assert w.executor.workloads["t1"].actions == ["start"]
        lost = [text for text in w.events.of("node") if "no session" in text]
        assert lost == [
            "n1 has no session with a leader: the connection closed; its tasks keep running"
        ]  # once, not per attempt


async def test_the_next_session_is_opened_within_a_quarter_of_a_second(tmp_path: Path, virtual_time) -> None:
    async with running_agent(tmp_path) as w:
        waited_s = []
        for reason in ("the leader changed", *["again"] * 4):
            w.session.deliver(SessionEnded(w.session.name, reason))
            began = trio.current_time()
            with trio.fail_after(10):
                w.session = await w.connector.opened.receive()
            waited_s.append(trio.current_time() - began)
            await w.session.accept()
        assert max(waited_s) <= 0.25
        assert len(w.session.name) > 20


async def test_an_unanswered_registration_times_out_and_is_retried(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, virtual_time
) -> None:
    monkeypatch.setattr("swarmtui.agent.leader_session.REGISTER_LIMIT_S", 0.05)
    async with running_agent(tmp_path, accept=False) as w:
        with trio.fail_after(5):
            session = await w.connector.opened.receive()
        monkeypatch.undo()
        await session.accept()
        await session.assign(make_task("t1"))
        await session.until_state("t1", TaskState.RUNNING)
        assert "registration timed out" in w.events.of("node")[0]


async def test_an_unacknowledged_report_is_sent_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("swarmtui.agent.reports.RESEND_S", 0.05)
    async with running_agent(tmp_path) as w:
        w.session.acknowledging = False
        await w.session.assign(make_task("t1"))
        await w.session.until_state("t1", TaskState.RUNNING)
        w.session.statuses.clear()
        await w.session.until_state("t1", TaskState.RUNNING)


async def test_an_acknowledgement_releases_the_next_report_at_once(tmp_path: Path, virtual_time) -> None:
    """Otherwise tasks would appear to be starting for two seconds, until the earlier reports time out."""
    async with running_agent(tmp_path) as w:
        w.session.acknowledging = False
        for number in range(REPORTS_IN_FLIGHT_MAX):
            await w.session.assign(make_task(f"t{number}"), index=number + 1)
            await w.session.until_state(f"t{number}", TaskState.RUNNING)
        serials = [message.serial for message in w.session.log if isinstance(message, StatusReport)]
        await w.session.assign(make_task("last"), index=9)
        await until(lambda: "last" in w.agent.pids(), "it to run")
        for serial in serials:
            w.session.deliver(ReportReceived(w.session.name, serial))
        with trio.fail_after(RESEND_S / 2):
            await w.session.until_state("last", TaskState.RUNNING)


async def test_the_agent_reconnects_when_the_leader_stops_echoing_heartbeats(tmp_path: Path, virtual_time) -> None:
    async with running_agent(tmp_path, accept=False) as w:
        await w.session.accept(node_timeout_s=0.5)
        with trio.fail_after(5):
            while not isinstance(await w.session.receive(), Beat):
                continue
            w.session.deliver(Beat(w.session.name))
            await w.connector.opened.receive()
        assert any("silent" in text for text in w.events.of("node"))


async def test_a_silent_session_is_dropped_before_the_node_timeout(tmp_path: Path, virtual_time) -> None:
    """Otherwise a worker that connects through a partitioned manager would be marked down, with all its tasks."""
    async with running_agent(tmp_path, accept=False) as w:
        await w.session.accept(node_timeout_s=0.5)
        beats = 0
        with trio.fail_after(10), contextlib.suppress(trio.EndOfChannel):
            while True:
                if isinstance(await w.session.receive(), Beat):
                    beats += 1
                    if beats == 1:
                        w.session.deliver(Beat(w.session.name))
        assert beats - 1 <= 3, "five beats make the node's timeout"


async def test_assignments_do_not_keep_a_session_open_whose_heartbeats_are_never_echoed(
    tmp_path: Path, virtual_time
) -> None:
    async with running_agent(tmp_path, accept=False) as w:
        await w.session.accept(node_timeout_s=0.5)
        with trio.fail_after(5):
            async for _ in w.session.sent:
                await w.session.assign()
            await w.connector.opened.receive()
        assert any("silent" in text for text in w.events.of("node"))


async def test_the_leaders_timeout_restarts_after_the_node_was_suspended(tmp_path: Path, virtual_time) -> None:
    async with running_agent(tmp_path, accept=False) as w:
        await w.session.accept(node_timeout_s=0.5)
        with trio.fail_after(5):
            beats = 0
            while beats < 9:
                if isinstance(await w.session.receive(), Beat):
                    beats += 1
                    if beats == 1:
                        w.session.deliver(Beat(w.session.name))
                    w.agent.on_gap()
        assert w.connector.attempts == 1


async def test_after_a_restart_of_the_node_its_tasks_have_failed_unless_they_had_ended(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1"), make_task("t2"), make_task("t3"))
        for id in ("t1", "t2", "t3"):
            await w.session.until_state(id, TaskState.RUNNING)
        w.executor.workloads["t2"].end(Exit(0))
        await w.session.until_state("t2", TaskState.COMPLETE)
    async with running_agent(tmp_path) as w:
        status = await w.session.until_state("t1", TaskState.FAILED)
        assert status.error == NODE_WAS_RESTARTED
        assert (await w.session.until_state("t2", TaskState.COMPLETE)).exit_code == 0
        # The leader's first assignment still lists them as running, but none is started again.
        running = [make_task(id, TaskState.RUNNING) for id in ("t1", "t2", "t3")]
        await w.session.assign(*running, index=2, complete=True)
        w.session.statuses.clear()
        await w.session.until_state("t3", TaskState.FAILED)
        assert w.executor.workloads == {}


async def test_a_second_node_restart_keeps_a_tasks_failed_status(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1"))
        await w.session.until_state("t1", TaskState.RUNNING)
    async with running_agent(tmp_path) as w:
        first = await w.session.until_state("t1", TaskState.FAILED)
    async with running_agent(tmp_path) as w:
        assert await w.session.until_state("t1", TaskState.FAILED) == first


async def test_a_running_task_without_a_saved_status_is_reported_as_failed(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1", TaskState.RUNNING), make_task("t2", TaskState.COMPLETE), complete=True)
        assert (await w.session.until_state("t1", TaskState.FAILED)).error == NODE_WAS_RESTARTED
        assert set(w.agent.statuses) == {"t1"}
        assert w.executor.workloads == {}


async def test_directories_of_tasks_that_are_no_longer_assigned_are_deleted(tmp_path: Path) -> None:
    for id in ("stray", "named"):
        (tmp_path / "tasks" / id / "private").mkdir(parents=True)
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("named"), complete=True)
        await w.session.until_state("named", TaskState.RUNNING)
        await until(lambda: w.executor.removed == ["stray"], "the stray to be deleted")


async def test_shutting_down_stops_all_tasks_and_tells_the_leader(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1"), make_task("t2", desired=TaskState.READY))
        await w.session.until_state("t1", TaskState.RUNNING)
        await w.session.until_state("t2", TaskState.READY)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(w.agent.stop)
            await w.session.until_state("t1", TaskState.SHUTDOWN)
            await w.session.until_state("t2", TaskState.SHUTDOWN)
            while not isinstance(message := await w.session.receive(), SessionEnded):
                continue
        assert (message.reason, message.is_stopping) == ("stopping: n1 was stopped gracefully", True)
        assert w.connector.attempts == 1
    async with running_agent(tmp_path) as w:  # The status is the same after the next start.
        await w.session.until_state("t1", TaskState.SHUTDOWN)


async def test_a_node_that_stops_reports_at_once_that_its_running_tasks_will_end(tmp_path: Path) -> None:
    """Otherwise the replacement of a dependent that exits sooner would take them for healthy."""
    async with running_agent(tmp_path) as w:
        w.executor.ignores_stop = True
        await w.session.assign(make_task("t1"))
        await w.session.until_state("t1", TaskState.RUNNING)
        before = w.agent.statuses["t1"]
        async with trio.open_nursery() as nursery:
            nursery.start_soon(w.agent.stop)
            await until(lambda: w.executor.workloads["t1"].actions == ["start", "stop"], "it to be stopped")
            status = w.agent.statuses["t1"]
            assert (status.state, status.cause) == (TaskState.RUNNING, TaskCause.NODE_STOPPING)
            assert status.timestamp > before.timestamp
            w.executor.workloads["t1"].end(Exit(0))
            await w.session.until_state("t1", TaskState.SHUTDOWN)
            assert w.agent.statuses["t1"].cause == TaskCause.NONE


async def test_a_node_that_stops_starts_no_further_task(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        w.executor.ignores_stop = True
        await w.session.assign(make_task("t1"))
        await w.session.until_state("t1", TaskState.RUNNING)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(w.agent.stop)
            await until(lambda: w.executor.workloads["t1"].actions == ["start", "stop"], "it to be stopped")
            await w.session.assign(make_task("t2"), index=2)
            await trio.testing.wait_all_tasks_blocked()
            assert "t2" not in w.executor.workloads
            w.executor.workloads["t1"].end(Exit(0))
            await w.session.until_state("t1", TaskState.SHUTDOWN)


async def test_a_node_stops_without_a_leader_too(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, virtual_time) -> None:
    monkeypatch.setattr("swarmtui.agent.agent.LAST_REPORT_S", 0.05)
    async with running_agent(tmp_path, accept=False) as w:
        with trio.fail_after(5):
            await w.agent.stop()


async def test_signal_task_pauses_resumes_and_kills_a_task(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1"))
        await w.session.until_state("t1", TaskState.RUNNING)
        assert await w.agent.signal_task("t1", "pause") == ""
        assert await w.agent.signal_task("t1", "resume") == ""
        assert "is not running on n1" in await w.agent.signal_task("t9", "kill")
        assert "unknown action 'explode'" in await w.agent.signal_task("t1", "explode")
        assert await w.agent.signal_task("t1", "kill") == ""
        assert w.executor.workloads["t1"].actions == ["start", "pause", "resume", "kill"]
        status = await w.session.until_state("t1", TaskState.FAILED)
        assert status.error == "task: non-zero exit (137): killed by SIGKILL"
        assert status.ended_by_user


def test_a_damaged_fence_file_gives_an_error_with_its_path(tmp_path: Path) -> None:
    (tmp_path / "agent.json").write_text("{")
    with pytest.raises(DamagedState, match=r"agent\.json cannot be read"):
        AssignmentFence(tmp_path / "agent.json")


async def test_a_new_term_is_on_disk_before_its_first_assignment_is_applied(tmp_path: Path) -> None:
    async with running_agent(tmp_path) as w:
        w.executor.gate = trio.Event()
        await w.session.assign(make_task("t1"), term=3, index=7)
        await w.session.until_state("t1", TaskState.PREPARING)
        assert AssignmentFence(tmp_path / "agent.json").term == 3


async def test_an_assignment_is_not_applied_if_its_term_cannot_be_saved(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, virtual_time
) -> None:
    def full(*_: object) -> None:
        raise DamagedState("agent.json cannot be written: No space left on device")

    async with running_agent(tmp_path) as w:
        await w.session.assign(make_task("t1"), term=3, index=7)
        await w.session.until_state("t1", TaskState.RUNNING)
        with monkeypatch.context() as patch:
            patch.setattr("swarmtui.agent.assignment_fence._store", full)
            for _ in range(2):  # The retry is not applied either.
                await w.session.assign(term=4, index=8, complete=True)
                with trio.fail_after(5):
                    w.session = await w.connector.opened.receive()
                await w.session.accept(term=4)
            assert w.agent.pids() == {"t1": 4242}
            assert any("No space left" in text for text in w.events.of("node"))
        await w.session.assign(term=4, index=8, complete=True)
        await until(lambda: not w.agent.pids(), "it to be obeyed")


async def test_the_index_of_the_last_assignment_is_saved_in_the_background(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("swarmtui.agent.agent.WRITE_BEHIND_S", 0.01)
    async with running_agent(tmp_path) as w:
        for index in (7, 8, 9):
            await w.session.assign(make_task(f"t{index}"), term=3, index=index)
        await w.session.until_state("t9", TaskState.RUNNING)
        await until(lambda: AssignmentFence(tmp_path / "agent.json").index == 9, "the index to be on disk")
