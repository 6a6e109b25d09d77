"""Which tasks get the connections of a published port, and at which of their ports."""

import attrs
import pytest

from swarmtui.host.ports.targets import select_targets, select_unhealthy_targets
from swarmtui.objects.health import UNHEALTHY
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, PortConfig, TaskSpec
from swarmtui.objects.stacks import STACK_LABEL
from swarmtui.objects.states import TaskCause, TaskState
from tests.host.published import COMPOSE, CONTAINER

WEB = PortConfig(8080, 80)


def container(slot: int, state: TaskState, spec: TaskSpec = COMPOSE, error: str = "") -> Task:
    status = TaskStatus(state, error=error, port=20000 + slot, ports=(PortConfig(20000 + slot, 80),))
    return Task(id=f"t{slot}", service_id="web", service_name="web", slot=slot, spec=spec, ports=(WEB,), status=status)


def ports(config: PortConfig, *tasks: Task) -> list[int]:
    return [target.port for target in select_targets(tasks, config)]


@pytest.mark.parametrize(
    ("config", "port"),
    [
        pytest.param(WEB, 80, id="first"),
        pytest.param(PortConfig(9090, 90), 90, id="second"),
        pytest.param(PortConfig(7070), 20001, id="auto"),
        pytest.param(PortConfig(8080, 81), 80, id="target changed by an update"),
    ],
)
def test_each_port_of_a_process_leads_to_its_own_target(config: PortConfig, port: int) -> None:
    task = Task(
        id="t1",
        service_id="web",
        service_name="web",
        ports=(WEB, PortConfig(9090, 90), PortConfig(7070)),
        status=TaskStatus(TaskState.RUNNING, port=20001),
    )
    assert ports(config, task) == [port]


def test_a_port_added_by_an_update_does_not_lead_to_another_port_of_an_old_container() -> None:
    assert ports(PortConfig(9090, 90), container(1, TaskState.RUNNING)) == []


def test_a_starting_compose_container_gets_connections_while_no_replica_is_healthy() -> None:
    starting = container(1, TaskState.STARTING)
    assert ports(WEB, starting, container(2, TaskState.READY)) == [20001]
    assert ports(WEB, starting, container(2, TaskState.RUNNING)) == [20002]


def test_other_starting_containers_get_no_connections() -> None:
    assert ports(WEB, container(1, TaskState.STARTING, CONTAINER)) == []
    assert ports(WEB, container(1, TaskState.STARTING, error=f"{UNHEALTHY}the engine is unreachable")) == []


def test_unhealthy_targets_exclude_a_stacks_containers_and_stopping_tasks() -> None:
    stack = attrs.evolve(CONTAINER, container_spec=ContainerSpec(labels={STACK_LABEL: "shop"}))
    tasks = [container(1, TaskState.STARTING, CONTAINER), container(2, TaskState.STARTING, stack)]
    tasks.append(attrs.evolve(container(3, TaskState.STARTING, CONTAINER), desired_state=TaskState.SHUTDOWN))
    assert [target.port for target in select_unhealthy_targets(tasks, WEB)] == [20001]


def test_a_replacement_that_has_turned_unhealthy_is_open_to_all_callers() -> None:
    starting = container(1, TaskState.STARTING, CONTAINER)
    running = container(2, TaskState.RUNNING, CONTAINER)
    unhealthy = attrs.evolve(running, status=attrs.evolve(running.status, cause=TaskCause.CHECK_FAILED.value))
    tasks = [attrs.evolve(task, replaces_healthy=True) for task in (starting, unhealthy)]
    assert [target.is_for_tasks_only for target in select_unhealthy_targets(tasks, WEB)] == [True, False]
