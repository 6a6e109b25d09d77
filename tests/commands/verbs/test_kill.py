"""`kill` on the virtual cluster."""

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


@simulated
async def test_kill_without_a_target_stops_the_services_of_the_commands_files(world):
    world.write("compose.yaml", "services: {web: {command: sleep infinity, restart: always}}")
    world.write("test.yaml", "services: {mock: {command: sleep infinity, restart: always}}")
    await world.must("kill")
    await world.must("up -d")
    await world.must("-f test.yaml kill")
    assert world.running("web")
    await world.must("-f test.yaml up -d")
    await world.must_fail("kill --for 1s", 2)
    await world.must("-f test.yaml kill")
    assert [row["Replicas"] for row in await world.rows("service ls")] == ["0/1 (stopped)", "1/1"]
    await world.must("kill")
    assert not world.running()
    await world.must("up -d")
    assert world.running("web")
    await world.must("down")
    await world.must("kill")
    await world.must_fail("kill web", 4)


@simulated
async def test_kill_needs_a_target_outside_a_compose_project(world):
    world.write("Procfile", "web: sleep infinity")
    await world.must("up -d")
    assert "needs a TARGET" in await world.must_fail("kill", 2)
    assert world.running("web")
