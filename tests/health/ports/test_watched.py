"""Which of the project's ports may lead to another program."""

import attrs
import pytest

from swarmtui.health.ports.watched import WatchedPort, find_watched_ports, ports_of_failed_tasks
from swarmtui.objects.file_labels import FILE_LABEL
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS, MovedPort, PortTable
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ContainerSpec, EndpointSpec, PortConfig, ReplicatedMode, ServiceSpec, TaskSpec
from swarmtui.objects.states import PublishMode, Runtime, TaskState

MOVED = PortTable(changes=(MovedPort("db", 5432, 14231), MovedPort("db", 53, 14232, "udp")))
TAKEN = [(5432, "db")]
DB = Service(id="db", spec=ServiceSpec("db", labels={FILE_LABEL: "digest"}))
PROCFILE_LINE = TaskSpec(ContainerSpec(env=("PORT={{add 5431 .Task.Slot}}",)))
CONTAINER = TaskSpec(ContainerSpec(), runtime=Runtime.CONTAINER)


def db_with(**fields) -> Service:
    return attrs.evolve(DB, spec=attrs.evolve(DB.spec, **fields))


def task(state: TaskState, spec: TaskSpec = PROCFILE_LINE, *ports: PortConfig, slot: int = 1) -> Task:
    status = TaskStatus(state)
    return Task(id=state.name, service_id="db", service_name="db", slot=slot, spec=spec, status=status, ports=ports)


@pytest.mark.parametrize(
    ("services", "if_moved", "if_taken"),
    [
        ([DB], WatchedPort("db", 14231, is_served=True), WatchedPort("db")),
        ([], WatchedPort("db", 14231), None),
        ([attrs.evolve(DB, run_state=RunState.LEFT_OUT)], WatchedPort("db", 14231), None),
        ([attrs.evolve(DB, run_state=RunState.STOPPED)], WatchedPort("db", 14231, is_served=True), None),
        ([attrs.evolve(DB, run_state=RunState.STOPPED, stopped_by_name=True)], None, None),
        ([db_with(mode=ReplicatedMode(0))], None, None),
    ],
    ids=["running", "not created", "left out", "stopped with the project", "stopped by name", "scaled to 0"],
)
def test_a_port_is_lost_unless_the_user_does_without_its_service(services, if_moved, if_taken):
    assert find_watched_ports(services, [], MOVED, []) == ({5432: if_moved} if if_moved else {})
    assert find_watched_ports(services, [], NO_MOVED_PORTS, TAKEN) == ({5432: if_taken} if if_taken else {})
    assert find_watched_ports(services, [], NO_MOVED_PORTS, []) == {}


def test_a_service_that_was_created_by_hand_has_no_port_of_the_file():
    assert find_watched_ports([db_with(labels={})], [], NO_MOVED_PORTS, TAKEN) == {}


def test_a_taken_port_that_the_program_binds_itself_cannot_move():
    service = db_with(endpoint_spec=EndpointSpec((PortConfig(5432, target_port=5432),)))
    assert find_watched_ports([service], [], NO_MOVED_PORTS, TAKEN) == {5432: WatchedPort("db", can_move=False)}


def test_a_running_container_on_the_hosts_network_keeps_its_old_port():
    spec = attrs.evolve(CONTAINER, container_spec=ContainerSpec(network_mode="host"))
    services = [db_with(task_template=spec)]
    assert find_watched_ports(services, [task(TaskState.RUNNING, spec)], MOVED, []) == {}
    assert list(find_watched_ports(services, [task(TaskState.FAILED, spec)], MOVED, [])) == [5432]


def test_the_port_of_a_failed_server_may_be_taken_until_its_slot_runs_again():
    failed = task(TaskState.FAILED)
    assert ports_of_failed_tasks([failed, task(TaskState.READY)]) == {5432: "db"}
    assert ports_of_failed_tasks([failed, task(TaskState.RUNNING, slot=2)]) == {5432: "db"}
    assert ports_of_failed_tasks([failed, task(TaskState.RUNNING)]) == {}
    assert ports_of_failed_tasks([task(TaskState.COMPLETE), task(TaskState.SHUTDOWN)]) == {}


def test_a_port_that_the_engine_publishes_is_suspected_only_while_no_container_has_it():
    by_engine = PortConfig(5432, target_port=5432, publish_mode=PublishMode.HOST)
    forwarded = PortConfig(8000, target_port=80, publish_mode=PublishMode.INGRESS)
    rejected = task(TaskState.REJECTED, CONTAINER, by_engine, forwarded)
    assert ports_of_failed_tasks([rejected]) == {5432: "db"}
    assert ports_of_failed_tasks([rejected, task(TaskState.STARTING, CONTAINER, by_engine)]) == {}
