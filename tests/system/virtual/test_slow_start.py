"""`up` on a slow machine, as a small one is with a hundred nodes or services."""

import math

import pytest
import trio

from swarmtui.client.cluster import Cluster
from swarmtui.host.node_control import NodeControl
from swarmtui.objects.records import Service
from tests.system.virtual.machine import VirtualHost
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow
UP = "up -d --managers 1 --workers 4 --wait-timeout 4s"


def delay_workers(monkeypatch: pytest.MonkeyPatch, **seconds: float) -> None:
    spawn = VirtualHost._spawn

    async def spawn_late(host, directory, log):
        await trio.sleep(seconds.get(directory.name, 0))
        return await spawn(host, directory, log)

    monkeypatch.setattr(VirtualHost, "_spawn", spawn_late)


@simulated
async def test_each_node_that_starts_is_progress(world: World, monkeypatch: pytest.MonkeyPatch):
    delay_workers(monkeypatch, n5=2, n4=4, n3=6, n2=8)
    await world.must(UP)
    assert len(world.nodes) == 5


@simulated
async def test_a_node_that_never_starts_ends_the_wait(world: World, monkeypatch: pytest.MonkeyPatch):
    delay_workers(monkeypatch, n3=math.inf)
    assert "not healthy after 4 s: 4 of 5 nodes have started" in await world.must_fail(UP)


@simulated
async def test_up_does_not_wait_for_a_busy_host_to_start_running_nodes(world: World, monkeypatch: pytest.MonkeyPatch):
    set_power = NodeControl.set_power

    async def set_power_late(control, call):
        await trio.sleep(2)
        return await set_power(control, call)

    monkeypatch.setattr(NodeControl, "set_power", set_power_late)
    delay_workers(monkeypatch, n2=1, n3=1, n4=1, n5=1)
    await world.must(UP)
    assert len(world.nodes) == 5


@simulated
async def test_the_time_limit_never_leaves_a_file_half_applied(world: World, monkeypatch: pytest.MonkeyPatch):
    world.write("compose.yaml", "services: {api: {command: sleep 1000}}")
    await world.must("up -d")
    transact = Cluster.transact

    async def transact_late(cluster, *arguments, **options):
        await trio.sleep(6)
        return await transact(cluster, *arguments, **options)

    monkeypatch.setattr(Cluster, "transact", transact_late)
    world.write("compose.yaml", "services: {api: {command: sleep infinity}, web: {command: sleep infinity}}")
    await world.must("up -d --wait-timeout 4s")
    assert sorted(task.service for task in world.running()) == ["api", "web"]


@simulated
async def test_services_without_ports_are_written_in_one_transaction(world: World):
    world.write("compose.yaml", "services: {api: {command: sleep infinity}, web: {command: sleep infinity}}")
    await world.must("up -d")
    assert len({service.created_at for service in world.store.all(Service)}) == 1
