"""The user follows the advice for a taken port, and may forget an address."""

import pytest
import trio

from tests.system.virtual.projects import warnings_of
from tests.system.virtual.taken_ports.project import (
    NEW_PORT,
    PORT,
    SETTLE_S,
    STYLES,
    WORKER,
    free_port,
    starts,
    used_ports,
    wait_for_old_port,
    write_project,
)
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

LEFT = f"db gets a new port instead of {PORT}, which is taken by postgres"
OLD_URL = f"postgres://localhost:{PORT}"
NEW_URL = f"postgres://localhost:{NEW_PORT}"


@pytest.mark.parametrize("line", ["up -d", "status", "start migrate", "run worker true"])
@simulated
async def test_the_advice_names_every_way_out(world: World, line: str):
    await wait_for_old_port(world, "dotenv")
    said = await (world.must if line == "status" else world.must_fail)(line)
    assert "free the port" in said
    assert "swarmtui down && swarmtui up --free-ports" in said
    assert "publish another port, and change every address" in said


@pytest.mark.parametrize("port", [PORT, NEW_PORT])
@simulated
async def test_the_advice_of_run_keeps_the_users_command(world: World, port: int):
    await wait_for_old_port(world, "dotenv")
    write_project(world, port, "dotenv", address_port=PORT)
    said = await world.must_fail("-f compose.yaml run -e TOKEN=hunter2 migrate -- echo 'only look'")
    assert """swarmtui -f compose.yaml run --no-deps -e TOKEN="${HIDDEN_1?}" migrate -- echo 'only look'""" in said
    assert "hunter2" not in said


@pytest.mark.parametrize("style", STYLES)
@simulated
async def test_free_ports_leads_away_from_the_other_server(world: World, style: str):
    await wait_for_old_port(world, style)
    await world.must("down")
    await world.must("up -d --free-ports")
    assert starts(world, "migrate") == ["migrate"]
    assert PORT not in used_ports(world)


@pytest.mark.parametrize("style", ["dotenv", "file"])
@pytest.mark.parametrize(
    "lines", ["up -d", "up -d db", "run migrate", "down, up -d", "down, run migrate", "down, up -d --free-ports"]
)
@simulated
async def test_a_forgotten_address_stops_the_command_until_it_is_changed(world: World, style: str, lines: str):
    await wait_for_old_port(world, style)
    write_project(world, NEW_PORT, style, address_port=PORT)
    *earlier_lines, line = lines.split(", ")
    for earlier_line in earlier_lines:
        await world.must(earlier_line)
    for _ in range(2):
        error = await world.must_fail(line)
        assert f"nothing was applied: {LEFT}" in error
        assert f"migrate, web and worker still have {PORT} in DB_URL" in error
        assert "hunter2" not in error
    await trio.sleep(SETTLE_S)
    assert used_ports(world) == set()

    write_project(world, NEW_PORT, style)
    assert LEFT not in await warnings_of(world, "up -d")
    assert starts(world, "migrate") == ["migrate"]
    assert PORT not in used_ports(world)


@simulated
async def test_a_process_that_would_keep_its_stored_address_stops_the_command(world: World):
    await wait_for_old_port(world, "file")
    write_project(world, NEW_PORT, "file")
    assert "apply the file there too: swarmtui up migrate web worker" in await world.must_fail("up -d db")
    await world.must("up -d migrate web worker")
    assert used_ports(world) == {NEW_PORT}


@pytest.mark.parametrize(
    ("keys", "code", "message"),
    [
        ({"environment": {"DB_URL": OLD_URL, "DB_PORT": NEW_PORT}}, 1, f"but worker still has {PORT} in DB_URL"),
        ({"environment": {"DB_PORT": PORT}}, 1, f"but worker still has {PORT} in DB_PORT"),
        ({"command": f"sleep infinity {OLD_URL}"}, 1, f"but worker still has {PORT} in the command"),
        ({"environment": {"DB_URL": NEW_URL, "LEGACY": OLD_URL}}, 0, f"and worker still has {PORT} in LEGACY"),
        ({"environment": {"DB_URL": f"postgres://db.example:{PORT}"}}, 0, "a library's defaults of worker"),
        ({}, 0, "a library's defaults of worker"),
        ({"environment": {"DB_URL": OLD_URL}, "depends_on": []}, 0, ""),
    ],
)
@simulated
async def test_only_the_old_address_alone_is_refused(world: World, keys: dict, code: int, message: str):
    await wait_for_old_port(world, "swarmtui", worker=WORKER)
    write_project(world, NEW_PORT, "swarmtui", worker=WORKER | keys)
    result = await world.run("up -d")
    assert result.code == code
    assert message in result.error
    assert (LEFT in result.error) == bool(message)


@simulated
async def test_an_old_port_that_is_free_gets_no_message(world: World):
    await wait_for_old_port(world, "file")
    free_port(world)
    write_project(world, NEW_PORT, "file", address_port=PORT)
    assert "instead of" not in await warnings_of(world, "up -d")


@pytest.mark.parametrize("is_down", [False, True])
@simulated
async def test_the_refusal_says_how_to_use_the_other_server(world: World, is_down: bool):
    await wait_for_old_port(world, "file")
    if is_down:
        await world.must("down")
    write_project(world, NEW_PORT, "file", address_port=PORT)
    assert "swarmtui up --scale db=0" in await world.must_fail("up -d")
    await world.must("up -d --scale db=0")
    assert used_ports(world) == {PORT}


@simulated
async def test_run_gives_no_advice_that_needs_the_cluster_which_it_then_stops(world: World):
    write_project(world, PORT, "dotenv")
    world.network.foreign_servers[PORT] = "postgres"
    error = await world.must_fail("run web")
    assert "migrate waits for db" in error
    assert "--scale db=0" not in error
