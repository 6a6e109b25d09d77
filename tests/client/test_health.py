"""When `wait_healthy` considers a service healthy."""

from collections.abc import Collection

import attrs
import pytest

from swarmtui.client.health import Snapshot, why_unhealthy
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, GlobalMode, HealthConfig, ReplicatedMode, ServiceSpec, TaskSpec
from swarmtui.objects.states import TaskState

NOW = 1000.0
WEB = Service(id="web", spec=ServiceSpec("web", mode=ReplicatedMode(2)), spec_version=5)


def task(slot: int, state: TaskState = TaskState.RUNNING, *, age_s: float = 5, error: str = "", **fields) -> Task:
    status = TaskStatus(state=state, timestamp=NOW - age_s, error=error)
    usual = Task(id=f"t{slot}", service_id="web", service_name="web", slot=slot, node_id=f"n{slot}", status=status)
    return attrs.evolve(usual, **{"service_spec_version": 5, **fields})


def why(*tasks: Task, service: Service = WEB, off: Collection[str] = ()) -> str:
    return why_unhealthy(service, Snapshot({}, tasks, off, NOW))


@pytest.mark.parametrize(
    "second",
    [
        task(2),
        task(2, TaskState.COMPLETE, desired_state=TaskState.SHUTDOWN),
        task(2, age_s=0, spec=TaskSpec(ContainerSpec(healthcheck=HealthConfig(("TCP",))))),
    ],
    ids=["runs", "has completed", "has just passed its check"],
)
def test_a_service_is_healthy_when_every_replica_is(second: Task) -> None:
    assert why(task(1), second) == ""


@pytest.mark.parametrize(
    "second",
    [
        task(2, TaskState.STARTING),
        task(2, age_s=0.5),
        task(2, desired_state=TaskState.SHUTDOWN),
        task(2, service_spec_version=4, spec=TaskSpec(ContainerSpec(args=("old",)))),
    ],
    ids=["starts", "has just started without a check", "is stopping", "is outdated"],
)
def test_one_unhealthy_replica_makes_the_service_unhealthy(second: Task) -> None:
    assert why(task(1), second) == "web has 1 of 2 healthy tasks"


def test_the_reason_includes_the_failed_checks_error() -> None:
    assert why(task(1), task(2, error="unhealthy: 503")) == "web has 1 of 2 healthy tasks: unhealthy: 503"


def test_a_task_on_a_stopped_node_is_ignored() -> None:
    assert why(task(1), task(2), off=["n2"]) == "web has 1 of 2 healthy tasks"
    surplus = task(3, desired_state=TaskState.SHUTDOWN)
    assert why(task(1), task(2), surplus) == "web has tasks that are still stopping"
    assert why(task(1), task(2), surplus, off=["n3"]) == ""


def test_a_global_service_needs_all_its_tasks_and_at_least_one() -> None:
    service = attrs.evolve(WEB, spec=ServiceSpec("web", mode=GlobalMode()))
    assert why(service=service) == "web has 0 of 1 healthy tasks"
    assert why(task(1), task(2, TaskState.STARTING), service=service) == "web has 1 of 2 healthy tasks"
    assert why(task(1), task(2), service=service) == ""
