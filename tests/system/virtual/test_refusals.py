"""A refused `up`, `run` or `stack deploy` leaves the stored objects and the marker files as they were."""

from pathlib import Path

import pytest
import trio

from swarmtui.datadir.volume_lock import try_lock
from swarmtui.objects.records import Config, KeyValue, Secret, Service
from tests.system.virtual.machine import VirtualMachine
from tests.system.virtual.projects import compose, running
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow
LINES = ("up -d", "up -d web", "run web true", "stack deploy -d")
NODES = {"managers": 1, "workers": 1}
SHELL = {"TOKEN": "second", "OTHER": "other", "PATH": "/usr/bin:/bin:/opt"}


def write_project(world: World, version: int, database: str = "db", **top) -> None:
    """The second version changes a secret, a service, and what each marker of the project records."""
    volumes = {"data": {"name": "first"}, f"kept{version}": {"external": True}}
    secrets = {"token": {"environment": "TOKEN" if version == 1 else "OTHER"}}
    settings = NODES | {"allow_volumes": [f"cache{version}"]}
    db = {
        "volumes": ["data:/data"],
        "secrets": ["token"],
        "deploy": {"placement": {"constraints": ["node.role==worker"]}},
    }
    web = {"depends_on": [database], "volumes": [f"cache{version}:/cache"]}
    compose(
        world, top={"volumes": volumes, "secrets": secrets, "x-swarmtui": settings} | top, web=web, **{database: db}
    )


def state(world: World) -> tuple[list, dict[Path, bytes | None]]:
    records = [record for kind in (Service, Secret, Config, KeyValue) for record in world.store.all(kind)]
    paths = [
        path for path in world.cluster_directory.rglob("*") if "nodes" not in path.parts and "host" not in path.name
    ]
    return records, {path: path.read_bytes() if path.is_file() else None for path in paths}


async def assert_refused(world: World, lines, error: str) -> None:
    for line in lines:
        before = state(world)
        result = await world.run(line, environment=SHELL)
        assert (result.code != 0, error in result.error) == (True, True), (line, result)
        assert state(world) == before, line


async def start_first_version(world: World) -> None:
    write_project(world, 1)
    await world.must("up -d", environment={"TOKEN": "first"})
    await world.must("stop web")
    write_project(world, 2)


@simulated
async def test_a_refusal_for_the_files_or_options_changes_nothing(world: World) -> None:
    await start_first_version(world)
    await assert_refused(world, ["up -d --timing docker"], "uses the timing profile")
    await assert_refused(world, ["up -d x", "up -d --reset x", "up -d --scale x=1", "run x"], "no such service")
    await assert_refused(world, [f"stack deploy -d {'s' * 62}"], "shorter name")
    await world.must("raft snapshot save saved")
    await assert_refused(world, ["up -d --restore saved"], "already exists")
    write_project(world, 2, name="${OTHER}")
    await assert_refused(world, LINES, "is named shop")
    write_project(world, 2, volumes={"data": {"name": "second"}})
    await assert_refused(world, LINES, "is now named second")
    write_project(world, 2, services={"a": {"command": 1, "ports": "x"}})
    await assert_refused(world, LINES, "compose.yaml")
    write_project(world, 2, services={name: {"command": "true", "ports": ["80:auto"]} for name in "ab"})
    await assert_refused(world, ["up -d", "stack deploy -d"], "80")
    write_project(world, 2)
    world.write("other.yaml", "services: {}")
    world.write(".env", "COMPOSE_FILE=compose.yaml:other.yaml")
    await assert_refused(world, ["run web true"], "the default is compose.yaml with other.yaml")


@simulated
async def test_a_refusal_for_the_clusters_condition_changes_nothing(world: World, monkeypatch) -> None:
    await start_first_version(world)
    with try_lock(world.cluster_directory, alone=True):
        await assert_refused(world, LINES[:3], "is stopping to be deleted")
    monkeypatch.setattr("swarmtui.commands.local.up.plan.__version__", "0.1.0")
    await assert_refused(world, LINES[:3], "use the newer one")


@simulated
async def test_a_refusal_for_an_orphans_data_changes_nothing(world: World) -> None:
    await start_first_version(world)
    write_project(world, 2, database="postgres")
    await assert_refused(world, LINES, "db is not in the file, but still writes")
    await world.must("pause n2")
    await trio.sleep(30)
    await assert_refused(world, ["up -d --remove-orphans web", "stack deploy -d --prune"], "may still write")
    await world.must("kill n2")
    await world.must("up -d --remove-orphans web", environment=SHELL)
    assert running(world) == ["postgres", "web"]


@simulated
async def test_a_refusal_for_an_orphans_port_changes_nothing(world: World, monkeypatch) -> None:
    async def is_port_open(machine, port: int) -> bool:
        return True

    world.write("Procfile", "api: sleep infinity\nweb: sleep infinity\nmail: sleep infinity")
    await world.must("up -d")
    await world.must("stop mail")
    monkeypatch.setattr(VirtualMachine, "is_port_open", is_port_open)
    world.write("Procfile", "web: sleep infinity\nmail: sleep infinity")
    await assert_refused(world, ["up -d web mail", "stack deploy -d"], "swarmtui stop api")
    await world.must("stop api")
    await world.must("up -d web mail")


@simulated
async def test_a_refusal_for_what_the_engine_has_changes_nothing(world: World, monkeypatch) -> None:
    """The virtual cluster has no engine, so its answers are given here."""

    async def volume(engine, name: str) -> None:
        return None

    async def list_containers(engine, labels, **filters) -> list[dict]:
        mount = {"Type": "bind", "RW": True, "Source": str(world.project / "pgdata"), "Destination": "/data"}
        labels = {"com.docker.compose.project": "shop", "com.docker.compose.config-hash": "1"}
        return [{"Names": ["/db"], "ImageID": "a", "State": "running", "Labels": labels, "Mounts": [mount]}]

    async def list_volumes(engine, labels) -> list[dict]:
        return []

    await start_first_version(world)
    for name, answer in {
        "volume": volume,
        "image": volume,
        "list_containers": list_containers,
        "list_volumes": list_volumes,
    }.items():
        monkeypatch.setattr(f"swarmtui.engine.api.Engine.{name}", answer)
    world.write(
        "compose.yaml", "{services: {web: {image: a, volumes: ['gone:/a']}}, volumes: {gone: {external: true}}}"
    )
    await assert_refused(world, LINES, "gone")
    world.write("compose.yaml", "services: {web: {image: a, volumes: ['./pgdata:/data']}}")
    await assert_refused(world, LINES[:3], "is in use by container db")
