"""Sequences of polls that are hard to provoke on a real swarm."""

from __future__ import annotations

import pytest

from swarmtui.commands.docker_swarm.deploy.health import STEADY_MAX_S, STUCK_S, ServiceHealth, TaskReport
from swarmtui.commands.docker_swarm.deploy.wait import StackWatch
from swarmtui.commands.framework.errors import TryLater
from swarmtui.commands.framework.output import CollectedOutput, Note
from swarmtui.docker_swarm.errors import NoSwarmLeader
from swarmtui.health.slot_progress import SlotMark

WEB = {"Spec": {"Mode": {"Replicated": {"Replicas": 1}}, "TaskTemplate": {}}}
GLOBAL = {"Spec": {"Mode": {"Global": {}}, "TaskTemplate": {}}}
JOB = {
    "Spec": {"Mode": {"ReplicatedJob": {"TotalCompletions": 1}}, "TaskTemplate": {}},
    "JobStatus": {"JobIteration": {"Index": 1}},
}


def task(name, state="running", desired="running", *, slot="1", error="", iteration=0, is_current=True):
    return TaskReport(name, slot, state, desired, error, iteration, is_current)


CRASHES = [task(name, "failed", "shutdown", error="exit 1") for name in "abc"]
UNPLACED = task("new", "pending", error="no suitable node")


@pytest.mark.parametrize(
    ("service", "tasks", "mark"),
    [
        (WEB, [task("a")], SlotMark.RUNNING),
        (WEB, [task("a", is_current=False)], SlotMark.MOVING),
        (WEB, [task("a"), task("surplus", slot="2")], SlotMark.MOVING),
        (WEB, [*CRASHES, task("d")], SlotMark.RUNNING),
        (WEB, CRASHES[:1], SlotMark.FAILED),
        (WEB, [task("old", is_current=False), UNPLACED], SlotMark.FAILED),
        (WEB, [task("old", desired="shutdown", is_current=False), UNPLACED], SlotMark.MOVING),
        (WEB | {"UpdateStatus": {"State": "updating"}}, [task("a")], SlotMark.MOVING),
        (WEB | {"UpdateStatus": {"State": "rollback_started"}}, [task("a")], SlotMark.MOVING),
        (WEB | {"UpdateStatus": {"State": "rollback_completed"}}, [task("a")], SlotMark.FAILED),
        (GLOBAL | {"UpdateStatus": {"State": "rollback_started"}}, [task("a")], SlotMark.FAILED),
        (JOB, [task("earlier", "complete", "complete")], SlotMark.MOVING),
        (JOB, [task("a", "running", "complete", iteration=1)], SlotMark.MOVING),
        (JOB, [task("a", "complete", "complete", iteration=1)], SlotMark.RUNNING),
    ],
)
def test_an_unchanging_service_is_judged_after_the_timeout(service, tasks, mark):
    health = ServiceHealth("web", ())
    assert health.observe(service, tasks, 0).mark is not SlotMark.RUNNING
    assert health.observe(service, tasks, STUCK_S).mark is mark


def test_a_restart_between_two_polls_is_not_stable():
    health = ServiceHealth("web", ())
    health.observe(WEB, [task("a")], 0)
    assert health.observe(WEB, [CRASHES[0], task("b")], STEADY_MAX_S).mark is SlotMark.MOVING


def test_crashes_before_the_deploy_or_before_the_database_was_up_are_no_crash_loop():
    tasks, health = [*CRASHES, task("next", "ready", "ready")], ServiceHealth("web", ())
    assert ServiceHealth("web", {"a"}).observe(WEB, tasks, 0).mark is SlotMark.MOVING
    assert health.observe(WEB, tasks, 0).mark is SlotMark.FAILED
    assert health.observe(WEB, tasks, 2, others_healthy_at=1).mark is SlotMark.MOVING
    again = [task("d", "failed", "shutdown"), *tasks]
    assert health.observe(WEB, again, 3, others_healthy_at=1).mark is SlotMark.FAILED


async def test_a_lasting_outage_is_reported_once_and_ends_the_wait(autojump_clock):
    class Leaderless:
        async def get(self, *_):
            raise NoSwarmLeader("no leader")

    out = CollectedOutput()
    with pytest.raises(TryLater, match="its state is unknown: no leader"):
        await StackWatch(Leaderless(), "shop", out, quiet=False).wait(["shop_web"], float("inf"))
    assert out.items == [Note("no leader; still waiting")]


def test_a_rejected_task_that_docker_is_about_to_replace_is_part_of_a_crash_loop():
    """Docker waits for the restart delay before it replaces a task that was rejected while it was being prepared."""
    health = ServiceHealth("web", ())
    for attempt in range(3):
        state = health.observe(WEB, [task(str(attempt), "rejected", "ready", error="No such image")], 5.0 * attempt)
    assert (state.mark, state.text) == (SlotMark.FAILED, "0/1 running; keeps failing: No such image")


@pytest.mark.parametrize(("is_other_updated", "mark"), [(True, SlotMark.FAILED), (False, SlotMark.MOVING)])
def test_a_paused_node_is_named_once_the_other_nodes_are_updated(is_other_updated, mark):
    service, health = {"Spec": {"Mode": {"Global": {}}, "TaskTemplate": {}}}, ServiceHealth("agent", ())
    old = {"ID": "b", "NodeID": "id2", "Status": {"State": "running"}, "DesiredState": "running"}
    tasks = [task("a", is_current=is_other_updated), TaskReport.read(old, service, False, {"id2": "n2"})]
    health.observe(service, tasks, 0)
    state = health.observe(service, tasks, STUCK_S)
    assert state.mark is mark
    assert ("n2 keeps its old task while its availability is pause" in state.text) is is_other_updated
