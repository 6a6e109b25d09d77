"""A value that the project's file supplies cannot be changed by hand, and only the others need a backup's key."""

import pytest

from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow


async def start(world: World) -> None:
    world.write("token.txt", "leaked")
    world.write("new", "rotated")
    world.write(".env", "KEY=leaked")
    world.write(
        "compose.yaml",
        """
        x-swarmtui: {managers: 1}
        services: {web: {command: sleep infinity, secrets: [token, key], configs: [site]}}
        secrets: {token: {file: token.txt}, key: {environment: KEY}}
        configs: {site: {content: listen}}
        """,
    )
    await world.must("up -d")


@simulated
async def test_an_update_names_the_source_unless_that_has_the_value_too(world: World):
    await start(world)
    assert "comes from token.txt" in await world.must_fail("secret update token new")
    assert "comes from the variable KEY" in await world.must_fail("secret update key new")
    assert "comes from its `content`" in await world.must_fail("config update site new")
    world.write("token.txt", "rotated")
    await world.must("secret update token new")
    await world.must("secret create manual .env")
    await world.must("secret update manual new")


@simulated
async def test_a_backup_fails_only_for_a_handmade_secret_and_until_the_user_chooses(world: World):
    await start(world)
    await world.must("raft snapshot save first")
    await world.must("secret create manual new")
    refusal = await world.must_fail("raft snapshot save second")
    assert "cannot restore the value of manual, which" in refusal
    assert (world.cluster_directory.parent / "second").exists()
    await world.must(refusal.rpartition("run: swarmtui ")[2].strip())
    await world.must("raft snapshot save --without-secrets third")
