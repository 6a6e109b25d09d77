"""Which port of the cluster's range a task gets."""

import socket

import pytest

from swarmtui.agent.task.executor import TaskRejected
from swarmtui.agent.task.ports import Ports
from swarmtui.platforms.free_ports import is_free
from swarmtui.platforms.ports import is_unclaimed
from tests.support.ports import free_ports


def leave_in_time_wait(port: int) -> None:
    """Do what an HTTP server does that answers one request and exits."""
    with socket.create_server(("127.0.0.1", port)) as server, socket.create_connection(("127.0.0.1", port)):
        server.accept()[0].close()


def two_unused_ports() -> int:
    """Return the first of two consecutive ports on which no earlier test has left a connection."""
    while True:
        first = free_ports(2)
        if is_unclaimed("127.0.0.1", first) and is_unclaimed("127.0.0.1", first + 1):
            return first


def test_the_slots_last_port_is_taken_again_if_it_is_free() -> None:
    busy = free_ports(2)
    with socket.create_server(("127.0.0.1", busy)):
        assert not is_free(busy)
        ports = Ports(busy, busy + 1)
        assert ports.allocate("t1", busy) == busy + 1
        with pytest.raises(TaskRejected, match="no free port in"):
            ports.allocate("t2", busy + 1)  # The port is allocated, though not yet bound.
        ports.release(busy + 1)
        assert ports.allocate("t2", 0) == busy + 1
    first = Ports(20_000, 29_999).allocate("t1", 0)
    assert Ports(20_000, 29_999).allocate("t2", first) == first


@pytest.mark.parametrize("used", [0, 1])
def test_a_program_without_so_reuseaddr_can_bind_its_port_after_another_server_has_exited(used: int) -> None:
    first = two_unused_ports()
    leave_in_time_wait(first + used)
    port = Ports(first, first + 1).allocate("t1", 0)
    with socket.socket() as server:
        server.bind(("127.0.0.1", port))


def test_a_slot_keeps_its_port_although_its_last_task_has_left_connections() -> None:
    first = two_unused_ports()
    leave_in_time_wait(first)
    assert Ports(first, first + 1).allocate("t1", first) == first


def test_a_port_in_time_wait_is_better_than_none() -> None:
    port = free_ports(1)
    leave_in_time_wait(port)
    assert Ports(port, port).allocate("t1", 0) == port
