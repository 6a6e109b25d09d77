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
async def test_a_backup_says_what_another_machine_could_not_restore(world: World):
    await start(world)
    said = (await world.run("raft snapshot save first")).error
    assert "another machine needs the project's files and variables to restore config site, secret key, secret" in said
    assert "cannot restore" not in said
    await world.must("secret create manual new")
    await world.must("service create --name hand -- sleep infinity")
    result = await world.run("raft snapshot save second")
    assert result.code == 0
    assert "cannot restore secret manual and service hand, which no file supplies" in result.error
    for option in ("--with-secrets", "--without-secrets"):
        assert "another machine" not in (await world.run(f"raft snapshot save --force {option} third")).error
