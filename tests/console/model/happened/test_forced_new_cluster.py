"""After `swarm init --force-new-cluster`, the console says what was done to the other managers."""

import re
import shutil

import pytest
import trio

from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.datadir.layout import Layout
from tests.console.support.virtual_console import watching
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

FILE = """
[cluster]
managers = 3
workers = 1
[services.web]
command = ["sleep", "infinity"]
deploy = { replicas = 4 }
"""


def check_what_happened(snapshot, recipe: str) -> None:
    assert [node.name for node in snapshot.nodes if node.condition is NodeCondition.EXCLUDED] == ["n1", "n2"]
    assert snapshot.banner.parts[0] == "new cluster forced → n1 n2 are excluded"
    assert "term and index jump" in snapshot.banner.parts[1]
    assert recipe in snapshot.banner.parts[2]
    assert not any("could not be started" in row.cause for row in snapshot.earlier_banners)


@simulated
async def test_excluded_managers_are_named_with_the_recipe_that_the_commands_give(world: World):
    world.write("cluster.toml", FILE)
    await world.must("up -d")
    async with watching(world) as console:
        await world.must("kill --yes n1 n2")
        forced = await world.run("swarm init --force-new-cluster --node n3 --force")
        recipe = re.search(r"NOTE: n1: .*?: (swarmtui .*)", (await world.run("status")).out)[1]
        assert recipe in forced.error
        snapshot = await console.until("the tasks", lambda snapshot: snapshot.service("web").running == 4)
        check_what_happened(snapshot, recipe)
        async with watching(world) as later:
            check_what_happened(
                await later.until("the host", lambda snapshot: snapshot.banner and snapshot.host_responds), recipe
            )
        demote, *commands = recipe.replace("swarmtui ", "").split(" && ")
        await world.must(demote)
        await console.until("a worker", lambda snapshot: not snapshot.node("n1").is_manager)
        for command in commands:
            await world.must(command)
        snapshot = await console.until("a second voter", lambda snapshot: len(snapshot.voters) == 2)
        assert [node.name for node in snapshot.nodes if node.condition is NodeCondition.EXCLUDED] == ["n2"]


@simulated
async def test_the_row_is_dated_from_the_recovery_and_not_from_an_earlier_refused_start(world: World):
    await world.must("up -d --managers 3")
    async with watching(world) as console:
        await world.must("kill --yes n1 n2")
        for name in ("n1", "n2"):
            shutil.rmtree(Layout(world.cluster_directory).node(name).directory)
        await world.run("heal")
        await trio.sleep(60)
        refused_at = console.snapshot.node("n1").since
        await world.must("swarm init --force-new-cluster --node n3 --force")
        snapshot = await console.until("a leader", lambda snapshot: snapshot.leadership.name == "n3")
        (row,) = (row for row in (snapshot.banner, *snapshot.earlier_banners) if "new cluster forced" in row.parts[0])
        assert row.since >= refused_at + 60
