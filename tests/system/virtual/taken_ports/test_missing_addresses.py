"""The advice to use --free-ports names the processes whose address would not follow the port."""

import pytest

from tests.system.virtual.projects import compose
from tests.system.virtual.taken_ports.project import DB, MIGRATE, PORT, take_port
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

STEP = "put the port of db into a variable first, such as PGPORT, because migrate shows no address that would follow it"
FOLLOWING = f"PGHOST=localhost\nPGPORT={PORT}\n"
LINES = ["up -d", "status", "start migrate", "run migrate"]


def write_project(world: World, dot_env: str) -> None:
    world.write(".env", dot_env)
    compose(world, db=DB, migrate=MIGRATE)


async def advice_of(world: World, line: str, dot_env: str) -> str:
    write_project(world, dot_env)
    take_port(world)
    await world.must_fail("up -d --managers 1")
    return await (world.must if line == "status" else world.must_fail)(line)


@pytest.mark.parametrize("line", LINES)
@simulated
async def test_a_host_without_its_port_is_not_enough(world: World, line: str):
    said = await advice_of(world, line, "PGHOST=localhost\n")
    assert f"{STEP}, and then run: swarmtui down && swarmtui up --free-ports" in said
    assert "if the address is in a variable" not in said


@pytest.mark.parametrize("line", LINES)
@simulated
async def test_an_address_that_follows_needs_no_step(world: World, line: str):
    said = await advice_of(world, line, FOLLOWING)
    assert "swarmtui up --free-ports" in said
    assert "variable first" not in said
