"""Containers reach processes. 127.0.0.2/31 stands in for the bridge and its network, so nothing leaves loopback."""

import sys
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest
import trio

from swarmtui.datadir.markers.moved_ports import write_port_table
from swarmtui.engine.hosts_file import BRIDGE_NAME, NAMES_NAME, HostsFile, format_names, wait_for_bridge_listener
from swarmtui.engine.virtual_machine import local_bridge_address
from swarmtui.host.events import EventRing
from swarmtui.host.feed import ManagerView
from swarmtui.host.network.guard import PortGuard
from swarmtui.host.network.task_network import TaskNetwork
from swarmtui.host.ports.bridge import BridgePorts, process_ports
from swarmtui.host.ports.listening.watch import ListenerWatch
from swarmtui.host.ports.published import PublishedPorts
from swarmtui.inspection.container_usage import read_usage
from swarmtui.objects.moved_ports.table import MovedPort, PortTable
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.specs import EndpointSpec, PortConfig, ServiceSpec, TaskSpec
from swarmtui.objects.states import Runtime, TaskState
from tests.support.ports import free_port
from tests.support.waiting import until

BRIDGE, CONTAINER, STRANGER = "127.0.0.2", "127.0.0.3", "127.0.0.4"


def view_of(web: PortConfig) -> ManagerView:
    db = TaskSpec(runtime=Runtime.CONTAINER)
    specs = (
        ServiceSpec(name="web", endpoint_spec=EndpointSpec((web,))),
        ServiceSpec(name="db", task_template=db, endpoint_spec=EndpointSpec((PortConfig(5432, 5432),))),
    )
    return ManagerView(services={spec.name: Service(id=spec.name, spec=spec) for spec in specs})


@pytest.mark.skipif(sys.platform != "linux", reason="bridges are Linux's")
@pytest.mark.parametrize("is_moved", [False, True])
async def test_a_bridge_port_opens_once_its_program_listens_and_only_to_its_network(
    tmp_path: Path, nursery, is_moved: bool
) -> None:
    port = free_port()
    called_port = free_port() if is_moved else port
    if is_moved:
        write_port_table(tmp_path, "bridge", PortTable(changes=(MovedPort("web", called_port, port),)))
    view = view_of(PortConfig(port, port))

    async def answer(caller: str) -> bytes | None:
        try:
            async with await trio.open_tcp_stream(BRIDGE, called_port, local_address=caller) as stream:
                return await stream.receive_some()
        except OSError, trio.BrokenResourceError:
            return None

    (tmp_path / BRIDGE_NAME).write_text(f"{BRIDGE}/31")
    proxy = TaskNetwork(tmp_path, "bridge", lambda: view, set, EventRing()).proxy
    listeners = ListenerWatch(tmp_path, lambda: view, lambda node_id: None)
    ports = PublishedPorts(
        lambda: view, lambda node_id: None, EventRing(), proxy, PortGuard("bridge", tmp_path, EventRing()), listeners
    )
    nursery.start_soon(
        BridgePorts(tmp_path, "bridge", lambda: view, trio.Event, lambda write: write(), ports, proxy).run
    )
    await until((tmp_path / NAMES_NAME).exists, "the names")
    assert (tmp_path / NAMES_NAME).read_text() == f"{BRIDGE} web"
    assert await answer(CONTAINER) is None
    program = await trio.open_tcp_listeners(port, host="127.0.0.1")
    nursery.start_soon(trio.serve_listeners, lambda stream: stream.send_all(b"hello"), program)
    while await answer(CONTAINER) != b"hello":
        await trio.sleep(0.02)
    assert await answer(STRANGER) == b""
    del view.services["web"]
    while await answer(CONTAINER) is not None:
        await trio.sleep(0.02)


def test_a_target_port_is_not_bridged_while_its_task_is_stopping() -> None:
    view = view_of(PortConfig(8080, 80))
    assert process_ports(view) == {8080, 80}
    running = TaskStatus(state=TaskState.RUNNING)
    view.tasks["t"] = Task(
        id="t", service_id="web", service_name="web", spec=TaskSpec(), status=running, desired_state=TaskState.SHUTDOWN
    )
    assert process_ports(view) == {8080}


@pytest.mark.parametrize(("interface", "bridge"), [("br-0123456789ab", "172.18.0.1/16"), ("wlan0", "")])
def test_a_gateway_address_counts_as_a_bridge_only_on_the_networks_interface(
    monkeypatch, interface: str, bridge: str
) -> None:
    monkeypatch.setattr(psutil, "net_if_addrs", lambda: {interface: [SimpleNamespace(address="172.18.0.1")]})
    config = [{"Subnet": "fd00::/64"}, {"Subnet": "172.18.0.0/16", "Gateway": "172.18.0.1"}]
    assert local_bridge_address({"Id": "0123456789abcdef", "IPAM": {"Config": config}}) == bridge


@pytest.mark.parametrize(
    ("gateways", "names", "has_containers", "waits"),
    [
        ([], [], False, True),
        ([], [], True, False),
        ([], ["web"], True, True),
        (["10.9.9.1"], ["web"], True, True),
        (["10.9.9.1", BRIDGE], ["web"], True, False),
    ],
)
async def test_a_container_waits_for_the_host_unless_there_is_no_process_to_reach(
    tmp_path, autojump_clock, gateways, names, has_containers, waits
):
    (tmp_path / NAMES_NAME).write_text(format_names(gateways, names, has_containers=has_containers))
    await wait_for_bridge_listener(tmp_path, BRIDGE, "")
    assert (trio.current_time() > 0) == waits


def test_the_hosts_file_is_updated_in_place_and_keeps_the_containers_lines(tmp_path: Path) -> None:
    hosts = HostsFile(tmp_path / "hosts", tmp_path, BRIDGE)
    (tmp_path / NAMES_NAME).write_text(f"{BRIDGE} api web")
    hosts.make()
    with hosts.path.open("a+") as mounted:
        print("127.0.0.9 mine", file=mounted, flush=True)
        (tmp_path / NAMES_NAME).write_text(f"{BRIDGE} new")
        hosts.update()
        mounted.seek(0)
        assert [line.split()[1] for line in mounted] == ["localhost", "localhost", "mine", "new"]


def test_the_hosts_file_has_the_containers_current_addresses_under_its_full_name(tmp_path: Path) -> None:
    hosts = HostsFile(tmp_path / "hosts", tmp_path, BRIDGE, own_name="mail.example.test")
    (tmp_path / NAMES_NAME).write_text(BRIDGE)
    hosts.make()
    for addresses in (["172.18.0.2", "fd00::2"], ["172.18.0.3"], []):
        hosts.set_own_addresses(addresses)
        entries = [line.partition("#")[0].split() for line in hosts.path.read_text().splitlines()[2:]]
        assert entries == [[address, "mail.example.test", "mail"] for address in addresses]


@pytest.mark.parametrize("cached", [{"inactive_file": 30}, {"total_inactive_file": 30, "inactive_file": 1}])
def test_a_containers_memory_is_counted_without_cached_files(cached: dict[str, int]) -> None:
    assert read_usage({"memory_stats": {"usage": 100, "stats": cached}}, at=0).memory_bytes == 70
