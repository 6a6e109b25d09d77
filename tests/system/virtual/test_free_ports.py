"""With `up --free-ports`, no way of starting a task leads back to the file's ports, or to those of another cluster."""

import json
import shutil
from pathlib import Path

import pytest

from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

FILE = """
services:
  db: {command: sleep infinity, ports: ["6379:auto"]}
  web:
    command: sleep infinity
    environment: {OWN: "localhost:6379", TOOLS: "localhost:7000", VERSION: "1"}
  tools:
    command: sleep infinity
    environment: {OWN: "localhost:6379"}
    ports: ["7000:auto"]
    profiles: [tools]
"""
DOT_ENV = "FROM_FILE=redis://:sesame@localhost/0\n"
SHELL = {"FROM_SHELL": "host=localhost port=6379"}


def write_project(world: World, file: str = FILE) -> None:
    world.write("compose.yaml", file)
    world.write(".env", DOT_ENV)


def variables(world: World, service: str) -> dict[str, str]:
    """Return the variables of the service's newest task."""
    return dict([task for task in world.tasks if task.service == service][-1].environment)


async def port_of(world: World, service: str, old: int, directory: Path | None = None) -> str:
    address = await world.must(f"port {service} {old}", directory=directory)
    return address.strip().rpartition(":")[2]


@simulated
async def test_every_way_of_starting_a_task_keeps_the_numbers(world: World) -> None:
    write_project(world)
    first = await world.run("up -d --free-ports", environment=SHELL)
    db = await port_of(world, "db", 6379)
    assert 10_000 <= int(db) < 20_000
    assert f"db is at 127.0.0.1:{db} instead of 6379" in first.error
    expected = variables(world, "web")
    assert expected["FROM_FILE"] == f"redis://:sesame@localhost:{db}/0"
    assert expected["FROM_SHELL"] == f"host=localhost port={db}"
    assert expected["OWN"] == f"localhost:{db}"
    assert "sesame" not in await world.must("service inspect web db")

    lines = ("restart web", "scale web=2", "up -d", "stack deploy --detach=false", "service rollback web", "up -d web")
    for version, line in enumerate(lines, start=2):
        write_project(world, FILE.replace('"1"', f'"{version}"'))
        count = len(world.tasks)
        await world.must(line, environment=SHELL)
        assert len(world.tasks) > count, line
        for name in ("FROM_FILE", "FROM_SHELL", "OWN", "TOOLS"):
            assert variables(world, "web")[name] == expected[name], line

    await world.must("down")
    moved = world.project.rename(world.root / "store")
    await world.must("--profile tools up -d", directory=moved)
    assert await port_of(world, "db", 6379, moved) == db
    assert f"localhost:{await port_of(world, 'tools', 7000, moved)}" == expected["TOOLS"]


@simulated
async def test_exported_files_and_named_stacks_have_the_numbers_of_the_file(world: World) -> None:
    write_project(world)
    await world.must("up -d --free-ports")
    for line in ("config", "stack config"):
        result = await world.run(line)
        assert await port_of(world, "db", 6379) not in result.out + result.error
    await world.must("stack deploy --detach=false -c compose.yaml side")
    assert await port_of(world, "side_db", 6379) == "6379"
    assert variables(world, "side_web")["OWN"] == "localhost:6379"
    assert variables(world, "side_web")["FROM_FILE"] == "redis://:sesame@localhost/0"


@simulated
async def test_stored_services_and_rollbacks_follow_when_a_cluster_gets_the_option(world: World) -> None:
    write_project(world)
    await world.must("--profile tools up -d")
    await world.must("service update --env-add BY_HAND=localhost:6379 web")
    assert "first run: swarmtui down" in await world.must_fail("up -d --free-ports")
    assert not (world.cluster_directory / "moved-ports.json").exists()
    await world.must("down")

    await world.must("up -d", environment={"SWARMTUI_FREE_PORTS": "1"})
    db = f"localhost:{await port_of(world, 'db', 6379)}"
    assert variables(world, "web")["BY_HAND"] == db != "localhost:6379"
    await world.must("start tools")
    assert variables(world, "tools")["OWN"] == db
    assert variables(world, "web")["TOOLS"] == f"localhost:{await port_of(world, 'tools', 7000)}"
    await world.must("service rollback web")
    assert (variables(world, "web")["OWN"], variables(world, "web")["BY_HAND"]) == (db, db)
    assert "localhost:6379" not in await world.must("service inspect web tools")


@simulated
async def test_a_copy_gets_numbers_of_its_own_also_in_services_that_it_does_not_start(world: World) -> None:
    write_project(world)
    await world.must("--profile tools up -d --free-ports")
    original = await port_of(world, "db", 6379)
    await world.must("down")
    copy = shutil.copytree(world.project, world.root / "copy")
    await world.must("up -d", directory=copy)
    await world.must("start tools", directory=copy)
    own = await port_of(world, "db", 6379, copy)
    assert own not in (original, "6379")
    assert variables(world, "tools")["OWN"] == f"localhost:{own}"
    assert variables(world, "tools")["FROM_FILE"] == f"redis://:sesame@localhost:{own}/0"


@simulated
async def test_a_new_port_is_added_while_the_cluster_runs_and_a_removed_one_ends_with_it(world: World) -> None:
    write_project(world)
    world.write(".env", "QUEUE=localhost:5672\n")
    await world.must("up -d --free-ports")
    assert variables(world, "web")["QUEUE"] == "localhost:5672"

    world.write("compose.yaml", FILE + '  queue: {command: sleep infinity, ports: ["5672:auto"]}')
    await world.must("up -d")
    queue = f"localhost:{await port_of(world, 'queue', 5672)}"
    world.write("compose.yaml", FILE)
    await world.must("up -d")
    await world.must("restart web")
    assert variables(world, "web")["QUEUE"] == queue  # its orphan still runs there

    await world.must("down")
    await world.must("up -d")
    assert variables(world, "web")["QUEUE"] == "localhost:5672"


@simulated
async def test_a_backup_has_no_table_and_deleting_the_data_forgets_it(world: World) -> None:
    write_project(world)
    await world.must("up -d --free-ports")
    await world.must("raft snapshot save backup.swarm")
    assert "needs --free-ports again" in (await world.run("down -v")).error
    await world.must("up -d --restore backup.swarm")
    assert await port_of(world, "db", 6379) == "6379"
    await world.must("down -v")
    await world.must("up -d --restore backup.swarm --free-ports")
    assert variables(world, "web")["OWN"] == f"localhost:{await port_of(world, 'db', 6379)}" != "localhost:6379"

    empty = world.root / "empty"
    empty.mkdir()
    result = await world.run(f"up -d --restore {world.project}/backup.swarm --free-ports", directory=empty)
    assert (result.code, "needs a project file" in result.error, list(empty.iterdir())) == (1, True, [])


@simulated
async def test_no_task_starts_with_the_old_ports_if_the_table_is_damaged(world: World) -> None:
    write_project(world)
    await world.must("up -d --free-ports")
    table = world.cluster_directory / "moved-ports.json"
    assert json.loads(table.read_text())["cluster_id"]
    table.write_text("{")
    count = len(world.tasks)
    assert "moved-ports.json is damaged" in await world.must_fail("up -d")
    assert "moved-ports.json is damaged" in await world.must_fail("restart web")
    assert len(world.tasks) == count


@simulated
async def test_up_names_the_settings_that_keep_an_old_port_but_not_the_shells_other_numbers(world: World) -> None:
    write_project(world, FILE.replace('VERSION: "1"', 'OPTIONS: "-p 6379"'))
    world.write(".env", "LIMIT=6379\n")
    shell = {"HISTSIZE": "6379", "CACHE_PORT_NUMBER": "6379"}
    for line in ("up -d --free-ports web", "up -d web"):
        said = (await world.run(line, environment=shell)).error
        assert "but web still has 6379 in CACHE_PORT_NUMBER, LIMIT, OPTIONS;" in said
