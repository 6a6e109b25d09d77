"""Sequences of polls that are hard to provoke on a real swarm."""

import pytest

from swarmtui.commands.docker_swarm.deploy.exits import KnownValues
from swarmtui.commands.docker_swarm.deploy.wait import StackWatch
from swarmtui.commands.framework.errors import TryLater
from swarmtui.commands.framework.output import CollectedOutput, Line, Note
from swarmtui.docker_swarm.errors import NoSwarmLeader
from swarmtui.health.slot_progress import SlotMark
from swarmtui.health.swarm_deploy import STEADY_MAX_S, STUCK_S, DeployedService
from swarmtui.health.troubles import TroubleKind
from swarmtui.objects.quantities import SECOND_NS
from tests.docker_swarm.listed_objects import JUST_STARTED, ON_FAILURE, PORTS, service_json, task, verdict

CHECKED = {"Healthcheck": {"Test": ["CMD", "true"], "Interval": 5 * SECOND_NS}}
WEB = service_json()
ONE_SHOT = service_json(RestartPolicy={"Condition": "none"})
SERVER = service_json(ports=PORTS, RestartPolicy=ON_FAILURE, ContainerSpec=CHECKED)
GLOBAL = service_json({"Global": {}})
JOB = service_json({"ReplicatedJob": {"TotalCompletions": 1}}) | {"JobStatus": {"JobIteration": {"Index": 1}}}
COMPLETE = task("a", "complete", "shutdown")
CRASHES = [task(name, "failed", "shutdown", error="exit 1") for name in "abc"]
UNPLACED = task("new", "pending", error="no suitable node")


@pytest.mark.parametrize(
    ("service", "tasks", "mark"),
    [
        (WEB, [task("a")], SlotMark.RUNNING),
        (WEB, [task("a", is_current=False)], SlotMark.MOVING),
        (WEB, [task("a"), task("surplus", slot=2)], SlotMark.MOVING),
        (WEB, [*CRASHES, task("d")], SlotMark.RUNNING),
        (ONE_SHOT, CRASHES[:1], SlotMark.FAILED),
        (service_json(RestartPolicy={"MaxAttempts": 1}), CRASHES[:2], SlotMark.FAILED),
        (ONE_SHOT | {"UpdateStatus": {"State": "paused"}}, [COMPLETE], SlotMark.RUNNING),
        (WEB | {"UpdateStatus": {"State": "paused"}}, [task("a") | JUST_STARTED], SlotMark.FAILED),
        (WEB | {"UpdateStatus": {"State": "paused"}}, [task("a")], SlotMark.RUNNING),
        (SERVER, [COMPLETE], SlotMark.FAILED),
        (service_json(ports=PORTS, RestartPolicy=ON_FAILURE), [COMPLETE], SlotMark.RUNNING),
        (service_json(RestartPolicy=ON_FAILURE, ContainerSpec=CHECKED), [COMPLETE], SlotMark.RUNNING),
        (service_json({"Replicated": {"Replicas": 0}}), [], SlotMark.RUNNING),
        (GLOBAL, [], SlotMark.FAILED),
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
    health = DeployedService("web", ())
    assert health.observe(verdict(service, tasks), 0).mark is not SlotMark.RUNNING
    assert health.observe(verdict(service, tasks), STUCK_S).mark is mark


def test_a_restart_between_two_polls_is_not_stable():
    health = DeployedService("web", ())
    health.observe(verdict(WEB, [task("a")]), 0)
    assert health.observe(verdict(WEB, [CRASHES[0], task("b")]), STEADY_MAX_S).mark is SlotMark.MOVING


def test_crashes_before_the_deploy_or_before_the_database_was_up_are_no_crash_loop():
    tasks, health = [*CRASHES, task("next", "ready", "ready")], DeployedService("web", ())
    assert DeployedService("web", {"a"}).observe(verdict(WEB, tasks), 0).mark is SlotMark.MOVING
    assert health.observe(verdict(WEB, tasks), 0).mark is SlotMark.FAILED
    assert health.observe(verdict(WEB, tasks), 2, others_healthy_at=1).mark is SlotMark.MOVING
    again = [task("d", "failed", "shutdown"), *tasks]
    assert health.observe(verdict(WEB, again), 3, others_healthy_at=1).mark is SlotMark.FAILED


async def test_a_lasting_outage_is_reported_once_and_ends_the_wait(autojump_clock):
    class Leaderless:
        name = "prod"

        async def read_nodes(self, *_):
            raise NoSwarmLeader("no leader")

    out = CollectedOutput()
    with pytest.raises(TryLater, match="its state is unknown: no leader"):
        await StackWatch(Leaderless(), "shop", out, KnownValues(), quiet=False).wait(["shop_web"], float("inf"))
    assert out.items == [Note("no leader; still waiting"), Line("stack shop is not healthy (NO LEADER)")]
    assert out.items[-1].more_fields["Healthy"] is False


def test_a_rejected_task_that_docker_is_about_to_replace_is_part_of_a_crash_loop():
    """Docker waits for the restart delay before it replaces a task that was rejected while it was being prepared."""
    health = DeployedService("web", ())
    for attempt in range(3):
        state = health.observe(
            verdict(WEB, [task(str(attempt), "rejected", "ready", error="No such image")]), 5.0 * attempt
        )
    assert (state.mark, state.text) == (SlotMark.FAILED, "0/1 running; keeps failing: No such image")


@pytest.mark.parametrize(("is_other_updated", "mark"), [(True, SlotMark.FAILED), (False, SlotMark.MOVING)])
def test_a_paused_node_is_named_once_the_other_nodes_are_updated(is_other_updated, mark):
    service, health = GLOBAL, DeployedService("agent", ())
    tasks = [task("a", is_current=is_other_updated), task("b", node="n2", is_current=False)]
    health.observe(verdict(service, tasks), 0)
    state = health.observe(verdict(service, tasks), STUCK_S)
    assert state.mark is mark
    assert ("n2 keeps its old task while its availability is pause" in state.text) is is_other_updated


@pytest.mark.parametrize(("running_polls", "mark"), [(1, SlotMark.FAILED), (2, SlotMark.RUNNING)])
def test_a_server_that_was_healthy_may_exit(running_polls, mark):
    health = DeployedService("web", ())
    for _ in range(running_polls):
        health.observe(verdict(SERVER, [task("a")]), 0)
    health.observe(verdict(SERVER, [COMPLETE]), 1)
    assert health.observe(verdict(SERVER, [COMPLETE]), STUCK_S).mark is mark


@pytest.mark.parametrize(("day", "mark"), [(1, SlotMark.FAILED), (2, SlotMark.RUNNING)])
def test_a_server_that_ended_before_the_deploy_was_healthy_if_it_outlived_its_check(day, mark):
    health = DeployedService("web", {"a"})
    ended = verdict(SERVER, [task("a", "complete", "shutdown", day=day)])
    health.observe(ended, 0)
    assert health.observe(ended, STUCK_S).mark is mark


def final_mark(health, ended, at=0):
    health.observe(ended, at)
    return health.observe(ended, at + STUCK_S).mark


@pytest.mark.parametrize("earlier_exit_ids", [(), ("a",)])
@pytest.mark.parametrize(
    ("timing", "mark"),
    [
        ({}, SlotMark.RUNNING),
        ({"Interval": 11 * SECOND_NS}, SlotMark.RUNNING),
        ({"Interval": 10 * SECOND_NS}, SlotMark.FAILED),
        ({"Interval": 11 * SECOND_NS, "Retries": 2}, SlotMark.FAILED),
        ({"Interval": SECOND_NS, "StartPeriod": 29 * SECOND_NS}, SlotMark.RUNNING),
        ({"Interval": SECOND_NS, "StartPeriod": 28 * SECOND_NS}, SlotMark.FAILED),
    ],
)
def test_a_task_that_ran_for_30_s_has_completed_if_its_check_cannot_fail_so_soon(timing, mark, earlier_exit_ids):
    container = {"Healthcheck": {"Test": ["CMD", "true"]} | timing}
    service = service_json(ports=PORTS, RestartPolicy=ON_FAILURE, ContainerSpec=container)
    assert final_mark(DeployedService("web", earlier_exit_ids), verdict(service, [COMPLETE])) is mark


@pytest.mark.parametrize(("state", "mark"), [("preparing", SlotMark.RUNNING), ("starting", SlotMark.FAILED)])
def test_no_check_can_fail_while_the_image_is_pulled(state, mark):
    health = DeployedService("web", ())
    for now in (0, 28):
        health.observe(verdict(SERVER, [task("a", state)]), now)
    assert final_mark(health, verdict(SERVER, [COMPLETE]), at=30) is mark


@pytest.mark.parametrize(
    ("container", "check_failures", "mark"),
    [
        (CHECKED, {"a": False}, SlotMark.RUNNING),
        (CHECKED, {}, SlotMark.FAILED),
        ({}, {"a": True}, SlotMark.FAILED),  # the check is the image's
        ({}, {}, SlotMark.RUNNING),
    ],
)
def test_a_container_that_can_be_read_decides_for_both_replicas(container, check_failures, mark):
    service = service_json({"Replicated": {"Replicas": 2}}, PORTS, RestartPolicy=ON_FAILURE, ContainerSpec=container)
    ended = verdict(service, [COMPLETE, task("b", "complete", "shutdown", slot=2)])
    health = DeployedService("web", ())
    tasks = health.tasks_to_inspect(ended)
    assert len(tasks) == 2
    health.record_inspection(tasks, check_failures)
    assert not health.tasks_to_inspect(ended)
    assert final_mark(health, ended) is mark


RETRIED = service_json(RestartPolicy=ON_FAILURE)


@pytest.mark.parametrize(
    ("service", "tasks", "mark"),
    [
        (ONE_SHOT, [task("a")], SlotMark.MOVING),
        (ONE_SHOT, [COMPLETE], SlotMark.RUNNING),
        (ONE_SHOT, CRASHES[:1], SlotMark.FAILED),
        (RETRIED, [CRASHES[0], task("next")], SlotMark.MOVING),
        (RETRIED, [CRASHES[0], task("next", "complete", "shutdown")], SlotMark.RUNNING),
        (RETRIED, [*CRASHES, task("next", "ready", "ready")], SlotMark.FAILED),
        (service_json(RestartPolicy=ON_FAILURE | {"MaxAttempts": 1}), CRASHES[:2], SlotMark.FAILED),
        (ONE_SHOT, [task("earlier", "shutdown", "shutdown", is_current=False), task("a")], SlotMark.MOVING),
    ],
)
def test_a_migration_is_awaited_until_it_completes_or_will_not_recover(service, tasks, mark):
    health = DeployedService("web", (), {"earlier"}, is_migration=True)
    for now in (0, STUCK_S):
        assert health.observe(verdict(service, tasks), now).mark is mark


def test_an_earlier_run_of_a_migration_and_its_retry_are_awaited_too():
    health = DeployedService("web", (), {"a"}, is_migration=True)
    assert final_mark(health, verdict(RETRIED, [task("a")])) is SlotMark.MOVING
    assert final_mark(health, verdict(RETRIED, [task("retry")]), at=100) is SlotMark.MOVING
    assert final_mark(health, verdict(RETRIED, [task("retry", "complete", "shutdown")]), at=200) is SlotMark.RUNNING


@pytest.mark.parametrize(
    ("service", "tasks"), [(JOB, [task("a", "running", "complete", iteration=1)]), (ONE_SHOT, [UNPLACED])]
)
def test_a_job_and_a_migration_without_a_node_still_fail_at_the_timeout(service, tasks):
    health = DeployedService("web", (), is_migration=True)
    assert health.observe(verdict(service, tasks), 0).mark is not SlotMark.RUNNING


WAITING_RETRY = task("next", "ready", "ready")


@pytest.mark.parametrize(
    ("service", "tasks", "kind"),
    [
        (WEB, [task("a")], None),
        (WEB, [task("a", "starting")], None),
        (WEB, [*CRASHES, WAITING_RETRY], TroubleKind.CRASHING),
        (WEB, [task(name, "rejected", "shutdown") for name in "abc"], TroubleKind.NOT_STARTING),
        (WEB, [UNPLACED], TroubleKind.STUCK),
        (GLOBAL, [], TroubleKind.STUCK),
        (ONE_SHOT, CRASHES[:1], TroubleKind.FAILED),
        (SERVER, [COMPLETE], TroubleKind.EXITED),
        (WEB | {"UpdateStatus": {"State": "paused"}}, [task("a") | JUST_STARTED], TroubleKind.PAUSED),
        (WEB | {"UpdateStatus": {"State": "rollback_paused"}}, [task("a") | JUST_STARTED], TroubleKind.PAUSED),
        (WEB | {"UpdateStatus": {"State": "rollback_completed"}}, [task("a")], TroubleKind.ROLLED_BACK),
    ],
)
def test_each_failure_has_its_status_word(service, tasks, kind):
    health = DeployedService("web", ())
    assert (final_mark(health, verdict(service, tasks)) is SlotMark.FAILED) is (kind is not None)
    assert (health.trouble and health.trouble.kind) is kind


@pytest.mark.parametrize(
    ("polls", "has_failed"),
    [
        ([[CRASHES[0]]], True),
        ([[CRASHES[0], WAITING_RETRY]], True),
        ([[CRASHES[0]], [WAITING_RETRY]], True),  # Docker has deleted the failed task
        ([[task("a", "rejected", "ready", error="No such image")]], True),
        ([[CRASHES[0], task("next", "preparing")]], False),
        ([[CRASHES[0], task("next")]], False),
        ([[task("old", "failed", "shutdown"), WAITING_RETRY]], False),
    ],
)
def test_a_migration_is_merely_unfinished_unless_its_own_run_has_failed_and_none_is_under_way(polls, has_failed):
    health = DeployedService("web", {"old"}, is_migration=True)
    for now, tasks in enumerate(polls):
        assert health.observe(verdict(RETRIED, tasks), now).mark is SlotMark.MOVING
    assert (health.trouble and health.trouble.kind) is (TroubleKind.FAILED if has_failed else None)
