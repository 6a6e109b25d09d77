"""Which changes between two polls show that a service's steps were ended."""

import attrs
import pytest

from swarmtui.health.stopped_steps import StoppedSteps
from swarmtui.objects.image_label import with_container
from swarmtui.objects.records import Service, Task, TaskStatus, UpdateStatus
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ContainerSpec, Hook, ReplicatedMode
from swarmtui.objects.states import TaskCause, TaskState, UpdateState
from tests.health import records


def version(image: str) -> Service:
    container = ContainerSpec(image, pre_start=(Hook(("migrate",)),))
    return attrs.evolve(records.WEB, spec=with_container(records.WEB.spec, container))


WEB = version("v1")
CHANGED = version("v2")
STOPPED = attrs.evolve(WEB, run_state=RunState.STOPPED)
SCALED = attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, mode=ReplicatedMode(0)))


def task(slot: int, state: TaskState, **status: object) -> Task:
    return records.task(slot, state, spec=WEB.spec.task_template, status=TaskStatus(state, **status))


WAITING = task(1, TaskState.READY)
IN_STEP = task(1, TaskState.STARTING, cause=TaskCause.RUNS_STEP)
SERVING = task(2, TaskState.RUNNING, container_id="c")


def troubles(*polls: tuple[Service | None, list[Task]]) -> list[str]:
    steps = StoppedSteps()
    found = [steps.observe(filter(None, [service]), tasks) for service, tasks in polls]
    return [trouble.text for poll in found for trouble in poll]


@pytest.mark.parametrize("before", [[WAITING], [IN_STEP], [IN_STEP, SERVING]])
@pytest.mark.parametrize(
    ("after", "event"),
    [(None, "removed"), (STOPPED, "stopped"), (SCALED, "scaled to 0"), (CHANGED, "changed by another command")],
)
def test_steps_that_were_due_must_finish(before: list[Task], after: Service | None, event: str) -> None:
    assert troubles((WEB, before), (after, before)) == [f"web was {event} before its pre_start steps had finished"]


@pytest.mark.parametrize("after", [None, STOPPED, SCALED, CHANGED])
@pytest.mark.parametrize("started", [SERVING, task(2, TaskState.STARTING, cause=TaskCause.RUNS_HOOK)])
def test_a_service_may_go_once_any_replica_is_past_the_steps(after: Service | None, started: Task) -> None:
    assert troubles((WEB, [IN_STEP]), (WEB, [WAITING, started]), (after, [])) == []


def test_steps_that_are_repeated_are_still_due() -> None:
    lost = attrs.evolve(IN_STEP, desired_state=TaskState.SHUTDOWN)
    assert troubles((WEB, [IN_STEP]), (WEB, [lost]), (WEB, [lost, WAITING])) == []
    assert troubles((WEB, [IN_STEP]), (WEB, [lost]), (STOPPED, [lost])) != []


def test_steps_that_the_command_itself_has_ended_are_no_trouble() -> None:
    for service in (STOPPED, SCALED, CHANGED):
        assert troubles((service, [IN_STEP]), (service, [])) == []


def test_a_failure_is_left_to_the_verdict() -> None:
    failed = task(1, TaskState.FAILED, cause=TaskCause.STEP_FAILED)
    assert troubles((WEB, [IN_STEP]), (CHANGED, [failed])) == []
    rolled_back = attrs.evolve(CHANGED, update_status=UpdateStatus(UpdateState.ROLLBACK_STARTED, failure="it crashed"))
    assert troubles((WEB, [IN_STEP]), (rolled_back, [])) == []
