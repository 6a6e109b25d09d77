"""What `down` makes of a service that the user has stopped."""

import attrs
import pytest

from swarmtui.host.shutdown import without_stop
from swarmtui.objects.jobs import is_run_requested, job_spec_digest
from swarmtui.objects.records import JobStatus, Service, Task, TaskStatus
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ReplicatedJobMode, RestartPolicy, ServiceSpec, TaskSpec
from swarmtui.objects.states import RestartCondition, TaskState


def ended_task(state: TaskState) -> Task:
    return Task(id="t", service_id="s", service_name="once", slot=1, status=TaskStatus(state))


@pytest.mark.parametrize(("completed", "failed", "runs_again"), [(2, 0, False), (1, 1, False), (1, 0, True)])
def test_a_job_runs_again_only_if_the_stop_interrupted_it(completed: int, failed: int, runs_again: bool) -> None:
    spec = ServiceSpec("once", mode=ReplicatedJobMode(2))
    run = JobStatus(iteration=1, work=job_spec_digest(spec), ended_at=1, total=2, completed=completed, failed=failed)
    stopped = Service(id="s", spec=spec, job_status=run, run_state=RunState.STOPPED, spec_version=1)
    for tasks in ([], [ended_task(TaskState.COMPLETE)]):  # A task is deleted with its node.
        job = without_stop(stopped, tasks)
        assert (job.run_state, is_run_requested(job)) == (RunState.RUNNING, runs_again)


@pytest.mark.parametrize("state", [TaskState.COMPLETE, TaskState.FAILED, TaskState.SHUTDOWN])
@pytest.mark.parametrize("condition", [RestartCondition.NONE, RestartCondition.ANY])
def test_a_service_that_ran_once_stays_finished(state: TaskState, condition: RestartCondition) -> None:
    spec = ServiceSpec("once", task_template=TaskSpec(restart_policy=RestartPolicy(condition=condition)))
    running = Service(id="s", spec=spec)
    after = without_stop(attrs.evolve(running, run_state=RunState.STOPPED), [ended_task(state)])
    assert after.run_state is RunState.RUNNING
    assert (after == running) == (condition is RestartCondition.NONE and state is not TaskState.SHUTDOWN)
