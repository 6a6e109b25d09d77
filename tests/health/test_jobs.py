"""Whether the wait for a job goes on, and whether the job has failed."""

import attrs
import pytest

from swarmtui.health.jobs import JobState, find_job_failure, judge_job, may_be_stalled
from swarmtui.objects.jobs import JobRun, job_spec_digest
from swarmtui.objects.records import JobStatus, Service, TaskStatus
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ReplicatedJobMode, ServiceSpec
from swarmtui.objects.states import TaskCause, TaskState
from tests.health.records import task

UNDER_WAY = JobRun(1)
COMPLETE = JobRun(1, completed=1, is_over=True)
FAILED = JobRun(1, failed=1, error="exit 1", is_over=True)


def job(schedule: str = "", **status) -> Service:
    """Return a job whose latest spec the leader has seen, and whose first run the user has started."""
    spec = ServiceSpec("web", mode=ReplicatedJobMode(schedule=schedule))
    current = JobStatus(iteration=1, ordered_by=7, started_at=1.0, spec_version=7, work=job_spec_digest(spec))
    return Service(id="w", spec=spec, spec_version=7, job_status=attrs.evolve(current, **status))


STOPPED = attrs.evolve(job(), run_state=RunState.STOPPED)


@pytest.mark.parametrize(
    ("service", "run", "was_stopped", "state"),
    [
        (job(), UNDER_WAY, False, JobState.UNFINISHED),
        (job(), COMPLETE, False, JobState.DONE),
        (job(), FAILED, False, JobState.DONE),
        (job(spec_version=6), COMPLETE, False, JobState.UNFINISHED),
        (job(iteration=0), COMPLETE, False, JobState.UNFINISHED),
        (STOPPED, UNDER_WAY, False, JobState.INTERRUPTED),
        (STOPPED, UNDER_WAY, True, JobState.STOPPED),
        (STOPPED, COMPLETE, False, JobState.STOPPED),
        (job("@daily", next_at=9.0, ordered_by=0), UNDER_WAY, False, JobState.SCHEDULED),
        (job("@daily", next_at=9.0), UNDER_WAY, False, JobState.UNFINISHED),
        (job("@daily", next_at=9.0), COMPLETE, False, JobState.DONE),
        (job("@daily"), COMPLETE, False, JobState.UNFINISHED),
    ],
)
def test_only_a_run_of_the_latest_spec_ends_the_wait(service, run, was_stopped, state):
    assert judge_job(service, run, [], was_stopped=was_stopped) is state


@pytest.mark.parametrize(
    ("successor", "state"), [(TaskState.ASSIGNED, JobState.UNFINISHED), (TaskState.RUNNING, JobState.SCHEDULED)]
)
def test_a_scheduled_run_that_has_waited_for_a_port_is_awaited_until_it_starts(successor, state):
    status = TaskStatus(TaskState.SHUTDOWN, cause=TaskCause.WITHDRAWN)
    tasks = [task(1, TaskState.SHUTDOWN, status=status, job_iteration=1), task(1, successor, job_iteration=1)]
    assert judge_job(job("@daily", next_at=9.0, ordered_by=0), UNDER_WAY, tasks, was_stopped=False) is state


@pytest.mark.parametrize(
    ("run", "is_done", "problem"),
    [
        (COMPLETE, True, None),
        (FAILED, False, None),
        (FAILED, True, "web: 0/1 completed, 1 failed: exit 1"),
        (JobRun(0, is_over=True), True, "web: no suitable node, so no task ran"),
    ],
)
def test_a_finished_run_fails_if_a_task_has_failed_or_none_ran(run, is_done, problem):
    failure = find_job_failure(job(), run, [], 0.0, is_done=is_done)
    assert (failure and failure.problem) == problem


@pytest.mark.parametrize(
    ("state", "is_stale", "may_stall"),
    [(TaskState.PENDING, False, True), (TaskState.STARTING, False, False), (TaskState.RUNNING, True, True)],
)
def test_a_task_that_is_known_to_have_started_has_no_time_limit(state, is_stale, may_stall):
    assert may_be_stalled(JobRun(1, active=(task(1, state),)), is_snapshot_stale=is_stale) == may_stall
