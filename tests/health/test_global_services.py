"""A global service that no node may run is a problem if it publishes a port, and otherwise only turned off."""

import pytest

from tests.system.virtual.world import simulated

pytestmark = pytest.mark.slow

PROJECT = """
services:
  agent: &on_edge
    command: sleep infinity
    deploy: {mode: global, placement: {constraints: [node.labels.edge == yes]}}
  proxy: {<<: *on_edge, ports: ["8091:auto"]}
"""
NO_TASKS = "has no tasks: no node meets the constraint node.labels.edge == yes"


async def headline(world):
    (status,) = await world.rows("status")
    return status["headline"]


@simulated
async def test_up_and_status_name_the_service_with_a_port_but_do_not_fail(world):
    world.write("compose.yaml", PROJECT)
    for line in ("up -d", "status"):
        result = await world.run(line)
        said = result.out + result.error
        assert result.code == 0
        assert "proxy STUCK" in said
        assert said.count(f"proxy {NO_TASKS}") == 1
        assert said.count(f"agent {NO_TASKS}") == 1
    await world.must("stop proxy")
    assert await headline(world) == "HEALTHY"


@pytest.mark.parametrize("loss", ["node update --label-rm edge n1", "drain n1"])
@simulated
async def test_the_problem_begins_when_the_last_node_is_lost(world, loss):
    world.write("compose.yaml", PROJECT)
    await world.must("up -d")
    await world.must("node update --label-add edge=yes n1")
    await world.until(lambda: world.running("proxy"), 30, "the task to start")
    assert await headline(world) != "proxy STUCK"
    await world.must(loss)
    await world.until(lambda: not world.running(), 30, "the tasks to stop")
    assert await headline(world) == "proxy STUCK"
