"""Jobs and schedules: each slot succeeds once per run, across leader changes and clock jumps."""

import attrs
import pytest

from swarmtui.manager.orchestrator.timetable import POLL_INTERVAL_S
from swarmtui.objects.jobs import job_status_of
from swarmtui.objects.operations import Remove
from swarmtui.objects.records import Node
from swarmtui.objects.slots.account import account_for_slots
from swarmtui.objects.slots.crash_loops import list_exits
from swarmtui.objects.specs import (
    Dependency,
    GlobalJobMode,
    ReplicatedJobMode,
    RestartPolicy,
)
from swarmtui.objects.states import DependencyCondition, RestartCondition
from swarmtui.objects.updates import apply_rollback, apply_start, apply_stop
from tests.manager.job_cluster import DAY_S, HOUR_S, NIGHTLY, OFTEN, THREE, Jobs
from tests.manager.minicluster import Program, make_spec

OTHER_TASKS = make_spec("job", 1, args=("other",)).task_template


@pytest.mark.parametrize(("max_concurrent", "most"), [(1, 1), (2, 2), (0, 5), (9, 5)])
def test_each_slot_runs_once_and_no_more_at_a_time_than_allowed(max_concurrent, most):
    jobs = Jobs(ReplicatedJobMode(5, max_concurrent))
    jobs.run(10)
    assert sorted(jobs.begun) == [(1, slot) for slot in range(1, 6)]
    assert jobs.most == most
    assert [text for text in jobs.logged if ": run " in text or "restart" in text] == [
        "job job: run 1 started",
        "job job: run 1 finished: 5/5 completed",
    ]
    assert list_exits(account_for_slots(jobs.job, jobs.tasks("job"))) == []  # otherwise it would count as a crash loop


@pytest.mark.slow
def test_a_job_with_more_slots_than_fit_one_transaction_completes():
    jobs = Jobs(ReplicatedJobMode(250))
    jobs.run(3)
    assert (len(jobs.begun), jobs.most, jobs.progress.is_complete) == (250, 250, True)


@pytest.mark.parametrize("history", [0, 5])
def test_every_new_leader_goes_on_with_the_run(history):
    jobs = Jobs(ReplicatedJobMode(6, 2))
    jobs.edit_cluster(task_history_limit=history)
    for _ in range(20):
        jobs.run(0.35)
        jobs.lead()
    assert sorted(jobs.begun) == [(1, slot) for slot in range(1, 7)]
    assert (jobs.most, jobs.progress.is_complete) == (2, True)


def test_only_unfinished_slots_of_a_lost_node_run_again():
    jobs = Jobs(ReplicatedJobMode(9, 3))
    jobs.run(1.5)
    (lost,) = jobs.on("n2", "job")
    jobs.kill("n2")
    jobs.run(0.5)
    jobs.apply(Remove(Node.TABLE, "n2"))
    jobs.run(10)
    assert sorted(slot for _, slot in jobs.begun) == sorted([*range(1, 10), lost.slot])
    assert jobs.progress.is_complete


@pytest.mark.parametrize("mode", [ReplicatedJobMode(3, 1), GlobalJobMode()])
@pytest.mark.parametrize(
    ("policy", "tries"), [(RestartPolicy(RestartCondition.NONE), 1), (RestartPolicy(max_attempts=2), 3)]
)
def test_failed_tasks_are_retried_by_the_restart_policy_in_each_run(mode, policy, tries):
    jobs = Jobs(mode, Program(ends=0.1, code=1), restart=policy)
    for run in (1, 2):
        jobs.run(10)
        assert len(jobs.begun) == 3 * tries * run
        assert (str(jobs.progress), jobs.progress.is_over) == ("0/3 completed, 3 failed", True)
        jobs.force()


def test_a_new_run_begins_when_the_tasks_of_the_old_one_have_stopped():
    jobs = Jobs(ReplicatedJobMode(3, 1), Program(ends=2.0, stop_s=1.0))
    jobs.run(2.5)
    jobs.force()
    assert str(jobs.progress) == "0/3 completed"  # before the leader has seen it
    jobs.run(10)
    assert (jobs.begun, jobs.most) == ([(1, 1), (1, 2), (2, 1), (2, 2), (2, 3)], 1)


@pytest.mark.parametrize(
    ("change", "runs", "slots"),
    [
        ({"labels": {"a": "b"}}, 1, {1, 2}),
        ({"mode": ReplicatedJobMode(2, 1)}, 1, {1, 2}),
        ({"mode": ReplicatedJobMode(1)}, 2, {1}),
        ({"task_template": OTHER_TASKS}, 2, {1, 2}),
    ],
)
def test_a_job_runs_again_only_if_its_template_or_size_changes(change, runs, slots):
    jobs = Jobs(ReplicatedJobMode(2))
    jobs.run(2)
    jobs.edit(**change)
    jobs.run(3)
    assert (jobs.runs, {task.slot for task in jobs.tasks("job")}, jobs.progress.is_complete) == (runs, slots, True)


def test_a_global_job_runs_once_on_every_node_that_fits_now_or_later():
    jobs = Jobs(GlobalJobMode(), constraints=("node.labels.zone != c",))
    jobs.run(0.5)
    jobs.drain("n2")
    jobs.run(2)
    assert (str(jobs.progress), jobs.progress.is_over) == ("1/1 completed", True)
    jobs.drain("n1")
    jobs.run(1)
    jobs.activate("n1")
    jobs.activate("n2")
    jobs.add_node("n4")
    jobs.run(3)
    assert sorted(node for _, node in jobs.begun) == ["n1", "n2", "n2", "n4"]
    assert (str(jobs.progress), jobs.runs) == ("3/3 completed", 1)


def test_tasks_that_wait_for_room_get_it_in_turn():
    jobs = Jobs(ReplicatedJobMode(7), max_per_node=1)
    jobs.run(0.5)
    assert jobs.progress.scheduling_errors == ()
    jobs.run(5)
    assert (jobs.most, jobs.progress.is_complete) == (3, True)


def test_a_dependent_waits_for_the_whole_job():
    jobs = Jobs(ReplicatedJobMode(3, 1))
    jobs.service("web", depends_on=(Dependency("job", DependencyCondition.COMPLETED),))
    jobs.run(2.5)
    assert not jobs.running("web")
    jobs.run(1)
    assert jobs.running("web")


# ---- schedules


def test_a_scheduled_job_runs_on_time_and_its_history_is_pruned():
    jobs = Jobs(OFTEN)
    jobs.run(4.9)
    assert (jobs.begun, job_status_of(jobs.job).next_at) == ([], THREE)
    jobs.run(73)
    assert jobs.begun == [(run, 1) for run in range(1, 9)]
    assert len(jobs.tasks("job")) == 5


def test_a_scheduled_time_during_a_run_is_skipped():
    jobs = Jobs(OFTEN, Program(ends=12.0))
    jobs.run(26)
    assert (jobs.runs, jobs.most) == (2, 1)
    assert job_status_of(jobs.job).started_at == pytest.approx(THREE + 20, abs=0.1)
    assert "job job: scheduled run skipped: run 1 has not finished" in jobs.logged


@pytest.mark.parametrize("rounds", range(4))
def test_a_leader_change_at_the_scheduled_time_causes_exactly_one_run(rounds):
    jobs = Jobs(NIGHTLY)
    jobs.run(4.99)
    jobs.now += 0.02
    for _ in range(rounds):
        jobs.round()
    jobs.set_clock(THREE - 4)
    jobs.lead()
    jobs.run(10)
    assert jobs.begun == [(1, 1)]


@pytest.mark.parametrize(
    ("mode", "jump_s", "runs", "next_at"),
    [
        (NIGHTLY, 30.5 * DAY_S, 2, THREE + 31 * DAY_S),
        (NIGHTLY, -HOUR_S, 1, THREE + DAY_S),
        (NIGHTLY, -365.5 * DAY_S, 1, THREE - 365 * DAY_S),
        (OFTEN, -30.0, 1, THREE + 10),
        (OFTEN, -HOUR_S + 1, 1, THREE - HOUR_S + 20),
    ],
)
def test_a_clock_jump_causes_at_most_one_run_and_keeps_a_valid_schedule(mode, jump_s, runs, next_at):
    jobs = Jobs(mode)
    jobs.run(7)
    jobs.ahead_s += jump_s
    jobs.run(POLL_INTERVAL_S + 2)
    assert (len(jobs.begun), job_status_of(jobs.job).next_at) == (runs, next_at)


def test_a_scheduled_job_is_run_by_force_but_not_by_a_spec_change():
    jobs = Jobs(NIGHTLY)
    jobs.run(5.5)
    jobs.edit(task_template=OTHER_TASKS, mode=attrs.evolve(NIGHTLY, schedule="0 4 * * *"))
    jobs.run(2)
    assert (jobs.begun, jobs.progress.is_complete) == ([(1, 1)], True)
    jobs.force()
    for _ in range(2):
        jobs.run(2)
        jobs.order(lambda job: apply_rollback(job, 0.0))
    jobs.run(2)
    assert (jobs.runs, jobs.tasks("job")[-1].spec.container_spec.args) == (2, ("other",))
    assert (job_status_of(jobs.job).next_at, jobs.job.update_status) == (THREE + HOUR_S, None)


def test_times_missed_while_the_job_is_stopped_are_skipped():
    jobs = Jobs(OFTEN, Program(ends=3.0))
    jobs.run(6)
    jobs.order(apply_stop)
    jobs.run(20)
    jobs.order(apply_start)
    jobs.run(5)
    assert (jobs.begun, str(jobs.progress)) == ([(1, 1)], "0/1 completed")
    jobs.run(8)
    assert (jobs.runs, jobs.progress.is_complete) == (2, True)


def test_a_new_node_waits_for_the_next_scheduled_run():
    jobs = Jobs(GlobalJobMode(schedule=OFTEN.schedule))
    jobs.run(7)
    jobs.add_node("n4")
    jobs.run(10)
    assert [run for run, node in jobs.begun if node == "n4"] == [2]
