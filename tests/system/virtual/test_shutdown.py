"""The host makes its own writes through the managers that work, and cleans up while the nodes exit."""

import pytest
import trio

from swarmtui.host.shutdown import NETWORK_REMOVAL_LIMIT_S
from tests.system.virtual.world import simulated

pytestmark = pytest.mark.slow

PROJECT = """
services:
  db: {command: sleep infinity, deploy: {placement: {constraints: [node.role == worker]}}}
  web:
    command: sleep infinity
    depends_on: [db]
    stop_grace_period: 2s
    deploy: {placement: {constraints: [node.role == worker]}}
"""


@pytest.mark.parametrize("fault", ["partition n1 n2", "cut --one-way n1 n5"])
@simulated
async def test_down_stops_dependents_first_beside_managers_that_are_cut_off(world, fault):
    world.write("compose.yaml", PROJECT)
    await world.must("up -d --managers 5 --workers 1 --timing classroom")
    await world.lead("n5")
    db, web = world.running()
    web.ignores_signals = True
    await world.must(fault)
    await world.must("down")
    assert web.ended_at < db.ended_at


@pytest.mark.parametrize("engine_takes_s", [1.5, 3600])
@simulated
async def test_networks_are_removed_between_the_last_exit_and_that_of_its_node(world, monkeypatch, engine_takes_s):
    steps = []

    async def remove_containers(*_arguments) -> bool:
        await trio.sleep(0.5)
        steps.append("containers are removed")
        return True

    async def remove_networks(*_arguments) -> None:
        steps.append(f"removing networks, with {len(world.running())} tasks running")
        await trio.sleep(engine_takes_s)
        steps.append("networks are removed")

    world.write("compose.yaml", "services: {db: {command: sleep 1000, stop_grace_period: 2s}}")
    await world.must("up -d --managers 1 --workers 0")
    world.running()[0].ignores_signals = True
    monkeypatch.setattr("swarmtui.agent.agent.remove_node_containers", remove_containers)
    monkeypatch.setattr("swarmtui.host.shutdown.remove_unused_networks", remove_networks)
    with trio.fail_after(10):
        await world.must("down")
    assert steps[:2] == ["removing networks, with 0 tasks running", "containers are removed"]
    assert ("networks are removed" in steps) == (engine_takes_s < NETWORK_REMOVAL_LIMIT_S)
