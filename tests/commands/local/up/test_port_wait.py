"""Which ports `up` and `wait_healthy` wait for. The virtual cluster tests the waits themselves."""

import attrs
import pytest
import trio

from swarmtui.client.task_ports import find_closed_ports
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.health.ports.troubles import silent_port_trouble
from swarmtui.inspection.port_holder import PortHolder
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.specs import PortConfig
from swarmtui.objects.states import TaskState
from swarmtui.wire.host_calls import HostReport, TaskPorts
from tests.support.ports import free_port, needs_ipv6

OLDER_HOST = HostReport("shop", "id", 1, (), (), {}, (), "")
HOST = attrs.evolve(OLDER_HOST, task_ports=())


def make_task(port, **fields):
    status = TaskStatus(TaskState.RUNNING, port=port)
    return Task(id="t", service_id="s", service_name="web", slot=1, status=status, ports=(PortConfig(8080),), **fields)


async def test_a_new_task_is_awaited_until_the_host_has_polled_it() -> None:
    task = make_task(20001)
    closed_ports = await find_closed_ports(HOST, [task], now=1)
    text = "nothing is listening on $PORT (20001) of web.1: the program must listen there; see: swarmtui logs web"
    assert str(silent_port_trouble(closed_ports["t"])) == text
    assert not await find_closed_ports(HOST, [task], now=11)
    unreadable = attrs.evolve(HOST, task_ports=(TaskPorts("t", is_known=False),))
    assert not await find_closed_ports(unreadable, [task], now=1)


@pytest.mark.parametrize("address", ["127.0.0.1", pytest.param("::1", marks=needs_ipv6)])
async def test_a_new_task_of_an_older_host_is_awaited_until_it_listens(address: str) -> None:
    task = make_task(free_port())
    assert await find_closed_ports(OLDER_HOST, [task], now=1)
    (listener,) = await trio.open_tcp_listeners(task.status.port, host=address)
    async with listener:
        assert not await find_closed_ports(OLDER_HOST, [task], now=1)


async def test_a_stopping_task_need_not_listen() -> None:
    assert not await find_closed_ports(HOST, [make_task(1, desired_state=TaskState.SHUTDOWN)], now=1)


async def test_nothing_starts_while_another_cluster_holds_a_dependencys_port(run_command, machine, tmp_path) -> None:
    """Otherwise a second checkout would migrate the first one's database."""
    machine.cluster = None
    services = "{db: {command: x, ports: ['5432:auto']}, migrate: {command: x, depends_on: [db]}}"
    (tmp_path / "compose.yaml").write_text(f"services: {services}")
    machine.holders[5432] = PortHolder(cluster=tmp_path / "first" / ".swarmtui")
    with pytest.raises(CommandFailed, match=r"port 5432 of db is taken by the cluster in .*first, and migrate would"):
        await run_command("up -d")
    assert not machine.created
