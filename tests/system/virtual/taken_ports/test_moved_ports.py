"""A process that was held back starts with the addresses of now, however `db` has moved in the meantime."""

import pytest
import trio

from tests.system.virtual.projects import compose
from tests.system.virtual.taken_ports.project import (
    AFTER_MIGRATION,
    ALWAYS,
    MIGRATE,
    NEW_PORT,
    PORT,
    SETTLE_S,
    STYLES,
    WORKER,
    cut_power,
    free_port,
    port_of,
    starts,
    take_port,
    used_ports,
    wait_for_old_port,
    write_project,
)
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize("between", ["", "up -d --no-deps db", "power cut", "kill --yes n1, start n1"])
@simulated
async def test_a_waiting_task_never_uses_the_old_port(world: World, style: str, between: str):
    await wait_for_old_port(world, style)
    write_project(world, NEW_PORT, style)
    if between == "power cut":
        cut_power(world)
    elif between:
        for line in between.split(", "):
            await world.must(line)
        await trio.sleep(SETTLE_S)
    await world.must("up -d")
    await trio.sleep(SETTLE_S)
    assert used_ports(world) == {NEW_PORT}
    assert sorted(starts(world, "migrate", "web", "worker")) == ["migrate", "web", "web", "worker"]


@simulated
async def test_a_restarted_node_remembers_which_ports_a_task_has_waited_for(world: World):
    await wait_for_old_port(world, "file")
    write_project(world, NEW_PORT, "file")
    for line in ("up -d --no-deps db", "kill --yes n1", "start n1"):
        await world.must(line)
    await trio.sleep(SETTLE_S)
    assert used_ports(world) == set()
    said = f"worker waits for the next up or start: db has left port {PORT}; run: swarmtui up"
    assert said in await world.must("status")


@pytest.mark.parametrize("lines", [["kill --yes n1", "start n1"], ["restart n1"]], ids=", ".join)
@simulated
async def test_a_server_starts_by_itself_after_its_node_has_restarted(world: World, lines: list[str]):
    await wait_for_old_port(world, "file")
    for line in lines:
        await world.must(line)
    await trio.sleep(SETTLE_S)
    world.network.foreign_servers.clear()
    await trio.sleep(SETTLE_S)
    assert starts(world, "migrate", "web", "worker") == ["worker"]


@simulated
async def test_a_waiting_scheduled_run_gets_the_new_port(world: World):
    report = MIGRATE | {"x-swarmtui": {"schedule": "* * * * *"}}
    await wait_for_old_port(world, "file", report=report)
    await trio.sleep(70)
    write_project(world, NEW_PORT, "file", report=report)
    await world.must("up -d --no-deps db")
    await trio.sleep(130)
    await world.must("up -d")
    await trio.sleep(70)
    assert used_ports(world) == {NEW_PORT}


@pytest.mark.parametrize("style", STYLES)
@simulated
async def test_a_task_that_waits_for_a_migration_gets_the_new_port(world: World, style: str):
    write_project(world, PORT, style, migrate=MIGRATE | {"command": "false"}, web=AFTER_MIGRATION)
    await world.must_fail("up -d")
    world.tasks[:] = world.running()
    write_project(world, NEW_PORT, style, migrate=MIGRATE, web=AFTER_MIGRATION)
    await world.must("up -d")
    assert used_ports(world) == {NEW_PORT}


@simulated
async def test_the_restart_policy_gives_an_outdated_replica_the_new_port(world: World):
    worker = WORKER | ALWAYS | {"deploy": {"replicas": 3}}
    write_project(world, PORT, "file", worker=worker)
    await world.must("up -d")
    write_project(world, NEW_PORT, "file", worker=worker | {"command": "false"})
    await world.must_fail("up -d")
    outdated = [task for task in world.running("worker") if port_of(task) == PORT]
    assert outdated
    world.tasks[:] = world.running("db")
    for task in outdated:
        task.process.kill()
    await trio.sleep(SETTLE_S)
    assert used_ports(world) == {NEW_PORT}


@pytest.mark.parametrize("is_taken", [True, False])
@simulated
async def test_the_port_of_a_killed_dependency_is_checked_anew(world: World, is_taken: bool):
    compose(world, db={"ports": [f"{PORT}:auto"]}, worker=WORKER | ALWAYS)
    world.network.foreign_servers.update({} if is_taken else {PORT: "postgres"})
    await world.run("up -d")
    await world.must("kill --yes db")
    await trio.sleep(2)
    world.network.foreign_servers = {PORT: "postgres"} if is_taken else {}
    for task in world.running("worker"):
        task.process.kill()
    await trio.sleep(SETTLE_S)
    assert bool(world.running("worker")) is not is_taken
    assert ("is taken" in await world.must("status")) is is_taken


@simulated
async def test_up_does_not_wait_for_a_task_that_found_the_port_free_before_it_was_taken_again(world: World):
    compose(world, db={"ports": [f"{PORT}:auto"]}, migrate=MIGRATE, web=AFTER_MIGRATION | ALWAYS)
    take_port(world)
    await world.must_fail("up -d")
    await world.must("kill --yes db")
    free_port(world)
    await trio.sleep(SETTLE_S)
    take_port(world)
    began = trio.current_time()
    assert "free the port and run: swarmtui up" in await world.must_fail("up -d")
    assert trio.current_time() - began < 10
    assert starts(world, "migrate", "web") == []


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize("line", ["up -d", "up -d --no-deps db"])
@simulated
async def test_a_port_that_moves_before_the_wait_has_begun_starts_nothing_on_the_old_one(
    world: World, style: str, line: str
):
    write_project(world, PORT, style)
    take_port(world)
    world.start("up -d")
    await world.until(lambda: world.running("db"), 5, "db")
    await trio.sleep(0.3)
    assert not any(task.status.error for task in world.store.tasks())
    write_project(world, NEW_PORT, style)
    await world.must(line)
    await trio.sleep(SETTLE_S)
    assert used_ports(world) == ({NEW_PORT} if line == "up -d" else set())
    assert len(starts(world, "migrate")) <= 1


@simulated
async def test_a_process_gets_the_dot_env_of_its_start(world: World):
    compose(world, migrate={"command": "sleep 10"}, web=AFTER_MIGRATION)
    world.write(".env", "COLOUR=red")
    world.start("up -d")
    await trio.sleep(5)
    world.write(".env", "COLOUR=blue")
    await world.until(lambda: world.running("web"), SETTLE_S, "web")
    assert world.running("web")[0].environment["COLOUR"] == "blue"
