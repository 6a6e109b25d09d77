"""`secret ls` and `config ls` name the services that use each value, now and after a rollback."""

import pytest

from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("kind", ["secret", "config"])
@simulated
async def test_the_services_after_a_rollback_are_those_that_a_rollback_gives_it(world: World, kind: str):
    async def users() -> tuple[str, str]:
        (row,) = await world.rows(f"{kind} ls")
        return row["Services"], row["RollbackServices"]

    await world.must("up -d --managers 1")
    world.write("value", "one")
    await world.must(f"{kind} create token value")
    await world.must(f"service create --name web --{kind} token -- sleep infinity")
    assert await users() == ("web", "")
    await world.must(f"service update --{kind}-rm token web")
    assert await users() == ("", "web")
    await world.must("service rollback web")
    assert await users() == ("web", "")
    world.write("value", "two")
    await world.must(f"{kind} update token value")
    assert await users() == ("web", "web (earlier value)")
