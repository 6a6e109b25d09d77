"""Which exit ends `up --exit-code-from`."""

import attrs
import pytest

from swarmtui.commands.cluster.query.views import TableSnapshot
from swarmtui.commands.cluster.waiting.task_exits import awaited_exit_code
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.objects.jobs import job_spec_digest
from swarmtui.objects.records import JobStatus, Service, Task, TaskStatus
from swarmtui.objects.specs import ReplicatedJobMode, ReplicatedMode, ServiceSpec
from swarmtui.objects.states import TaskState

JOB = ServiceSpec("tests", mode=ReplicatedJobMode(replicas=3))
RUNNING = JobStatus(iteration=1, started_at=1.0, total=3, work=job_spec_digest(JOB))


def ended(*codes: int) -> list[Task]:
    states = [TaskStatus(TaskState.FAILED if code else TaskState.COMPLETE, exit_code=code) for code in codes]
    return [
        Task(id=f"t{slot}", service_id="s", service_name="tests", slot=slot, job_iteration=1, status=status)
        for slot, status in enumerate(states, 1)
    ]


@pytest.mark.parametrize(
    ("codes", "is_over", "expected"),
    [
        ((), False, None),
        ((0,), False, None),
        ((0, 7), False, 7),
        ((0, 7, 0), True, 7),
        ((0, 0, 0), True, 0),
        ((0, 0), True, 1),  # a slot was lost with its node
    ],
)
def test_a_job_succeeds_only_when_all_its_slots_have_completed(codes, is_over: bool, expected) -> None:
    status = attrs.evolve(RUNNING, ended_at=2.0, completed=codes.count(0)) if is_over else RUNNING
    job = Service(id="s", spec=JOB, job_status=status)
    tables = TableSnapshot(1, False, services=(job,), tasks=tuple(ended(*codes)))
    assert awaited_exit_code(UpOptions(exit_code_from="tests"), tables.tasks, tables) == expected


def test_the_first_replica_to_exit_gives_the_exit_code_unless_the_service_is_a_job() -> None:
    service = Service(id="s", spec=ServiceSpec("tests", mode=ReplicatedMode(3)))
    tables = TableSnapshot(1, False, services=(service,), tasks=tuple(ended(0, 7)))
    assert awaited_exit_code(UpOptions(exit_code_from="tests"), tables.tasks, tables) == 0


@pytest.mark.parametrize(
    ("options", "after_success", "after_failure"),
    [
        (UpOptions(abort_on_container_exit=True), None, 7),
        (UpOptions(abort_on_container_exit=True, names=("web",), attach=("web",)), None, 7),
        (UpOptions(abort_on_container_exit=True, names=("web", "tests")), 0, 7),
        (UpOptions(abort_on_container_exit=True, attach=("tests",)), 0, 7),
        (UpOptions(abort_on_container_failure=True, names=("tests",)), None, 7),
        (UpOptions(exit_code_from="tests"), 0, 7),
        (UpOptions(exit_code_from="web"), None, None),
        (UpOptions(foreground=True, names=("tests",)), None, None),
    ],
)
def test_a_scheduled_run_that_succeeds_ends_up_only_if_the_command_names_the_job(
    options: UpOptions, after_success: int | None, after_failure: int | None
) -> None:
    spec = ServiceSpec("tests", mode=ReplicatedJobMode(schedule="* * * * *"))
    for code, expected in ((0, after_success), (7, after_failure)):
        status = JobStatus(iteration=1, started_at=1.0, ended_at=2.0, total=1, completed=int(code == 0))
        job = Service(id="s", spec=spec, job_status=attrs.evolve(status, work=job_spec_digest(spec)))
        tables = TableSnapshot(1, False, services=(job,), tasks=tuple(ended(code)))
        assert awaited_exit_code(options, tables.tasks, tables) == expected
