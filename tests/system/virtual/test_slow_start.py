"""`up` on a machine that starts nodes slowly, as a small one does with a hundred of them."""

import math

import pytest
import trio

from swarmtui.host.node_control import NodeControl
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
