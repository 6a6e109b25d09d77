"""The console reports the same trouble as `status`, and a recording opens on what the console showed."""

import attrs
import pytest

from swarmtui.console.model.observations import HostSeen, MarkSeen
from swarmtui.console.panes.bars.badge import health_badge
from swarmtui.objects.states import TaskState
from swarmtui.wire.host_calls import PublishedPort
from tests.console.support.recordings import loaded_replay, record
from tests.console.support.timelines import folded, stream_of


@pytest.mark.parametrize(
    ("state", "error", "word"),
    [
        (TaskState.RUNNING, "unhealthy: exit 1", "UNHEALTHY"),
        (TaskState.FAILED, "task: non-zero exit (1)", "FAILED"),
    ],
)
def test_a_task_that_is_not_replaced_is_in_the_badge(observed, state, error: str, word: str) -> None:
    cluster = observed.cluster
    task = next(task for task in cluster.tasks.values() if task.service_name == "ticker")
    status = attrs.evolve(task.status, state=state, error=error)
    cluster.tasks[task.id] = attrs.evolve(task, status=status)
    if state.is_terminal:
        cluster.end_without_restart("ticker", state, error)
    cluster.emit_records()
    assert health_badge(observed.snapshot()) == (f" ✗ ticker {word} ", "bad-fill")
    assert "exit 1" in observed.snapshot().service("ticker").text


def test_a_port_that_is_taken_is_in_the_badge(observed) -> None:
    port = PublishedPort(port=8080, service="web", listening=False, trouble="Address already in use")
    observed.model.apply_observation(
        HostSeen(attrs.evolve(observed.model.host.report, published=(port,))), observed.now
    )
    assert health_badge(observed.snapshot()) == (" ✗ web UNREACHABLE ", "bad-fill")


@pytest.mark.parametrize("role", ["pre-candidate", "candidate"])
def test_there_is_no_election_until_a_manager_asks_for_votes(observed, role: str) -> None:
    for name, now_is, word in (("n1", "follower", "NO LEADER"), ("n2", role, "ELECTING")):
        mark = attrs.evolve(observed.model.nodes[name].mark, raft_role=now_is, holds_quorum=False)
        observed.model.apply_observation(MarkSeen(name, mark), observed.now)
        assert word in health_badge(observed.snapshot())[0]


@pytest.mark.parametrize(
    "acts",
    [
        [("kill", "n1", 3.0)],
        [("kill", "n1", 3.0), ("start", "n1", 20.0)],
        [("pause", "n2", 9.0), ("partition", "n1", 3.0)],
        [("kill", "n4", 3.0), ("kill", "n5", 3.0), ("kill", "n1", 9.0)],
    ],
)
def test_a_recording_opens_on_the_state_that_the_console_showed(tmp_path, acts) -> None:
    stream = [(sent + 0.002, seen) for sent, seen in stream_of(acts)]  # on a real network nothing arrives at once
    now = stream[-1][0] + 0.05
    stream.append((now, HostSeen(folded(stream).host.report)))
    live = folded(stream).snapshot(now)
    shown = loaded_replay(record(tmp_path / "a.rec", stream, len(stream) - 1)).hold().snapshot
    for field in ("now", "quorum", "leadership", "services", "tasks", "faults", "banner"):
        assert getattr(shown, field) == getattr(live, field), field
    assert shown.nodes == live.nodes
