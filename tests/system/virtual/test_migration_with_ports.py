"""A migration may inherit a server's ports or command. Every interface agrees that it is meant to exit."""

import pytest

from tests.console.support.virtual_console import watching
from tests.system.virtual.projects import compose
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("condition", "has_trouble"), [("service_completed_successfully", False), ("service_started", True)]
)
@simulated
async def test_an_exit_with_0_is_a_trouble_only_for_a_server(world: World, condition: str, has_trouble: bool) -> None:
    migrate = {"command": "true", "ports": ["8000:auto"]}
    compose(world, migrate=migrate, web={"depends_on": {"migrate": {"condition": condition}}})
    assert bool((await world.run("up --wait")).code) == has_trouble
    for line in ("status", "service ls", "ps"):
        result = await world.run(line)
        assert ("but it publishes a port" in result.out + result.error) == has_trouble, line
    async with watching(world) as console:
        snapshot = await console.until("the services", lambda snapshot: len(snapshot.services) == 2)
        assert ("but it publishes a port" in snapshot.service("migrate").text) == has_trouble
