"""Waits after all processes of a cluster or a node were killed. `tests/system/sequences` has many more moments."""

import pytest
import trio

from swarmtui.client.cluster import connect_to
from swarmtui.datadir.layout import Layout
from tests.system.virtual.projects import compose, running
from tests.system.virtual.world import World, simulated


@pytest.mark.slow
@pytest.mark.parametrize("lost", ["node", "cluster", "cluster and unsynced files"])
@simulated
async def test_one_up_starts_a_lost_database_that_a_migration_waits_for(world: World, lost: str):
    compose(
        world,
        db={"healthcheck": {"test": ["CMD", "true"]}},
        migrate={"command": "true", "depends_on": {"db": {"condition": "service_healthy"}}},
        web={"depends_on": {"migrate": {"condition": "service_completed_successfully"}}},
    )
    await world.must("up -d")
    if lost == "node":
        await world.must("kill n1")
    else:
        world.hosts[world.cluster_directory].process.kill()
    if lost == "cluster and unsynced files":
        for status in Layout(world.cluster_directory).private.glob("nodes/*/tasks/*/status.json"):
            status.write_text("")
    world.tasks.clear()

    await world.must("up -d")
    assert running(world) == ["db", "web"]
    assert [task.service for task in world.tasks if task.argv != ["true"] or task.service != "db"] == [
        "db",
        "migrate",
        "web",
    ]


@pytest.mark.slow
@pytest.mark.parametrize("slow_to_stop", ["web", "old"])
@simulated
async def test_a_task_that_waited_at_the_cut_does_not_start_before_the_file_is_applied(world: World, slow_to_stop: str):
    database = {"healthcheck": {"test": ["CMD", "true"]}}
    compose(world, old=database, web={"depends_on": {"old": {"condition": "service_healthy"}}})
    await world.must("up -d")
    world.running(slow_to_stop)[0].ignores_signals = True
    restart = world.start("restart")
    await trio.sleep(1)
    restart.process.kill()
    world.hosts[world.cluster_directory].process.kill()
    world.tasks.clear()

    compose(world, db=database, web={"depends_on": {"db": {"condition": "service_healthy"}}})
    await world.must("up -d")
    assert [task.service for task in world.tasks if task.argv != ["true"]] == ["db", "web"]


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["kill", "pause"])
@simulated
async def test_wait_healthy_does_not_count_a_task_that_died_with_a_node_that_is_back(world: World, fault: str):
    await world.must("up -d --managers 1 --workers 1")
    await world.must("service create --name web --constraint node.role==worker -- sleep infinity")
    async with connect_to(world.cluster_directory) as cluster:
        await world.must("partition n2 --for 1s")  # delays the node's report on its tasks
        await world.must("pause --yes n1")  # the leader does not see that the node is gone
        await cluster.host.power("n2", fault)
        await cluster.host.power("n2", "start" if fault == "kill" else "resume")
        await cluster.host.power("n1", "resume")
        await cluster.services.wait_healthy("web")
        assert len(world.running("web")) == 1


async def restart_unnoticed(world: World, fault: str = "kill") -> None:
    """Run `web` on n2, and let that node come back from the fault. For 3 s it cannot report on its tasks."""
    await world.must("up -d --managers 1 --workers 1")
    await world.must("service create --name web --constraint node.role==worker -- sleep infinity")
    async with connect_to(world.cluster_directory) as cluster:
        await world.must("partition n2 --for 3s")
        await world.must("pause --yes n1")  # the leader does not see that the node is gone
        await cluster.host.power("n2", fault)
        await cluster.host.power("n2", "start" if fault == "kill" else "resume")
        await cluster.host.power("n1", "resume")


@pytest.mark.slow
@pytest.mark.parametrize(("fault", "count"), [("kill", 0), ("pause", 1)])
@simulated
async def test_status_counts_only_the_tasks_that_have_outlived_the_fault_of_their_node(world: World, fault, count):
    await restart_unnoticed(world, fault)
    [status] = await world.rows("status")
    [task] = await world.rows("ps")
    assert task["CurrentState"].startswith("Running")  # as recorded
    assert len(world.running("web")) == count
    assert status["services"][0]["running"] == status["tasks"].get("running", 0) == count
    assert any(problem["subject"] == "web" for problem in status["problems"]) == (not count)


@pytest.mark.slow
@pytest.mark.parametrize("line", ["up -d", "scale web=1"])
@simulated
async def test_no_command_succeeds_with_a_task_that_died_with_a_node_that_is_back(world: World, line: str):
    await restart_unnoticed(world)
    await world.must(line)
    assert len(world.running("web")) == 1


@pytest.mark.slow
@simulated
async def test_a_wait_does_not_count_the_task_of_a_dead_node_that_the_leader_has_yet_to_miss(world: World):
    await world.must("up -d --managers 1 --workers 1")
    await world.must("service create --name web --replicas 2 -- sleep infinity")
    await world.must("partition n2")
    await world.must("pause --yes n1")
    await world.must("kill --yes n2")
    await world.must("resume n1")
    await world.must("scale web=2")
    assert len(world.running("web")) == 2


@pytest.mark.slow
@simulated
async def test_run_waits_for_a_dependency_that_died_with_a_node_that_is_back(world: World):
    on_worker = {"restart": "always", "deploy": {"placement": {"constraints": ["node.role==worker"]}}}
    compose(world, db=on_worker, tests={"profiles": ["tests"], "depends_on": ["db"]})
    await world.must("up -d --managers 1 --workers 1")
    for line in ("partition n2 --for 3s", "pause --yes n1", "kill --yes n2", "start n2", "resume n1"):
        await world.must(line)
    await world.must("run tests -- true")
    assert running(world) == ["db"]
