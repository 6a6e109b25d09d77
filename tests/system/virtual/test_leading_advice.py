"""A command that cannot do what the user expects names the step that helps."""

import pytest

from tests.system.virtual.projects import compose
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow


@simulated
async def test_a_project_without_a_cluster_is_told_to_start_one_before_it_is_offered_another(world: World):
    compose(world, web={})
    await world.must("up -d --managers 1")
    other = world.root / "other"
    other.mkdir()
    assert "swarmtui up" not in (await world.run("ps", directory=other)).error
    (other / "Procfile").write_text("web: sleep infinity")
    said = (await world.run("ps", directory=other)).error
    assert "no cluster here; start one for Procfile with swarmtui up; " in said
    assert "select it with --cluster" in said


@simulated
async def test_lock_names_the_plain_key_while_it_waits(world: World):
    compose(world, web={})
    await world.must("up -d --managers 1")
    await world.must("kv put locks/job 1")
    said = await world.must_fail("lock --timeout 1m job -- true")
    assert said.count("blocked by the plain key locks/job") == 2  # at once, and at the timeout
    await world.must(said.splitlines()[0].rpartition(": swarmtui ")[2])
    assert not world.store.keys("locks/")
