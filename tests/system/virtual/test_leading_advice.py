"""A command that cannot do what the user expects names the step that helps."""

from __future__ import annotations

import pytest

from tests.system.virtual.projects import compose, warnings_of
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


@simulated
async def test_run_says_if_this_shell_would_run_another_program(world: World):
    shells = {}
    for name in ("old", "new", "empty"):
        (world.root / name).mkdir()
        shells[name] = {"PATH": f"{world.root / name}:{world.root / 'old'}:/usr/bin:/bin"}
    for name in ("old", "new"):
        (world.root / name / "true").touch(mode=0o755)
    compose(world, web={}, check={"command": "true"}, pinned={"environment": shells["old"]})
    await world.must("up -d --managers 1", environment=shells["old"])

    async def is_warned(line: str, shell: str = "new") -> bool:
        return "keeps the PATH of the latest up" in await warnings_of(world, line, environment=shells[shell])

    assert await is_warned("run web true")
    assert await is_warned("run web sh -c true")
    assert await is_warned("run check")
    assert not await is_warned("run web true", "empty")
    assert not await is_warned("run web sleep 0")
    assert not await is_warned("run pinned true")
    assert not await is_warned("run -e PATH web true")
    await world.must("up -d", environment=shells["new"])
    assert not await is_warned("run web true")
