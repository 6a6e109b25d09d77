"""`kill SERVICE` on the virtual cluster, while the managers' records lag behind the nodes."""

import pytest

from tests.virtual.world import simulated

pytestmark = pytest.mark.slow

PROJECT = """
services:
  web:
    command: sleep infinity
    deploy: {replicas: 2, placement: {constraints: [node.role == worker]}}
"""


@simulated
async def test_kill_succeeds_if_a_stopping_task_has_ended_but_its_node_has_not_reported_that(world):
    world.write("compose.yaml", PROJECT)
    await world.must("up -d --workers 2 --timing docker")
    stopping, staying = world.running()
    await world.must(f"cut --one-way {stopping.node} n1")
    await world.must(f"node update --availability drain {stopping.node}")
    await stopping.process.wait()
    await world.must("kill web")
    assert not staying.process.is_alive
