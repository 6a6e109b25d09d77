"""Everyday work succeeds right beside the guards that protect a project's data."""

from __future__ import annotations

import json

import pytest

from tests.virtual.world import World, simulated

IDLE = {"command": "sleep infinity"}


def compose(world: World, file: str = "compose.yaml", top: dict | None = None, **services: str | dict) -> None:
    """Write a Compose file. A service is given by its keys, or by the names of its volumes."""
    tables = {"services": {}, "volumes": {}, **(top or {})}
    for name, keys in services.items():
        if isinstance(keys, str):
            keys = {"volumes": [f"{volume}:/{volume}" for volume in keys.split()]}
        tables["services"][name] = IDLE | keys
        for mount in keys.get("volumes", ()):
            tables["volumes"].setdefault(mount.partition(":")[0], {})
    (world.project / file).parent.mkdir(exist_ok=True)
    world.write(file, json.dumps(tables))


def volumes(world: World) -> list[str]:
    return sorted(path.name for path in world.cluster_directory.glob("volumes/*"))


def running(world: World) -> list[str]:
    return sorted(task.service for task in world.running())


async def warnings_of(world: World, line: str, **options) -> str:
    result = await world.run(line, **options)
    assert result.code == 0, result.error
    return result.error


@pytest.mark.parametrize("is_stopped", [False, True])
@simulated
async def test_down_with_a_second_file_deletes_only_that_files_volumes(world: World, is_stopped: bool) -> None:
    compose(world, db="data", search={"volumes": ["index:/index"], "profiles": ["search"]})
    compose(world, "jobs.yaml", jobs="queue")
    compose(world, "test.yaml", {"x-swarmtui": {"allow_volumes": ["queue"]}}, db="data", tests="scratch index queue")
    await world.must("up -d")
    await world.must("kv put color blue")
    for file in ("jobs.yaml", "test.yaml"):
        assert "service rm" not in await warnings_of(world, f"-f {file} up -d")
    if is_stopped:
        await world.must("down")
    assert "rm -r" not in await warnings_of(world, "-f test.yaml down -v --remove-orphans")
    assert (volumes(world), running(world)) == (["data", "index", "queue"], [])
    await world.must("up -d")
    assert (await world.must("kv get color"), running(world)) == ("blue", ["db"])
    await world.must("-f test.yaml up -d")
    assert "scratch" in volumes(world)


@simulated
async def test_a_second_file_deletes_nothing_while_the_first_is_unreadable(world: World) -> None:
    compose(world, db="data")
    compose(world, "test.yaml", db="data")
    await world.must("up -d")
    world.write("compose.yaml", "services: {")
    assert "compose.yaml" in await warnings_of(world, "-f test.yaml down -v")
    assert volumes(world) == ["data"]


@simulated
async def test_rm_with_a_second_file_removes_only_that_files_services(world: World) -> None:
    compose(world, db="", web="")
    compose(world, "test.yaml", db="", tests="")
    for line in ("up -d", "-f test.yaml up -d", "-f test.yaml rm -sf"):
        await world.must(line)
    assert running(world) == ["db", "web"]


@pytest.mark.parametrize("first", ["up -d", "up -d -p ci"])
@simulated
async def test_a_name_in_the_clusters_own_file_means_that_cluster(world: World, first: str) -> None:
    compose(world, db="data")
    await world.must(first)
    compose(world, top={"name": "store"}, db="data")
    for line in ("up -d", "run db true", "restart db", "kv put a b", "down", "-f compose.yaml up -d"):
        assert (await warnings_of(world, line)).count("keeps its name") == 1, line
    for line in ("down -v", "rm -sf"):
        assert "nothing was deleted" in await world.must_fail(line)
    assert (volumes(world), running(world)) == (["data"], ["db"])


@simulated
async def test_a_name_that_a_kept_file_overrides_is_another_project(world: World) -> None:
    compose(world, top={"name": "store"}, db="data")
    compose(world, "test.yaml", {"name": "test"})
    await world.must("-f compose.yaml -f test.yaml up -d")
    assert "is named test" in await world.must_fail("-f compose.yaml up -d")


@pytest.mark.parametrize(
    ("keys", "kept"),
    [
        ({"environment": {"TOKEN": "${VALUE:?}"}}, []),
        ({"environment": {"DATA": '{{.Volume "${VALUE:?}"}}'}}, ["one"]),
        ({"env_file": "${VALUE:?}"}, ["data"]),
    ],
)
@simulated
async def test_down_without_a_required_variable_deletes_what_does_not_depend_on_it(world: World, keys, kept) -> None:
    world.write("one", "")
    compose(world, db={"volumes": ["data:/data"], **keys})
    await world.must("up -d", environment={"VALUE": "one"})
    said = await warnings_of(world, "down -v")
    assert (volumes(world), running(world)) == (kept, [])
    assert all(f"volumes/{name}" in said for name in kept)


@simulated
async def test_down_deletes_nothing_without_the_variable_that_names_the_project(world: World) -> None:
    compose(world, top={"name": "shop-${STAGE:?}"}, db="data")
    await world.must("up -d", environment={"STAGE": "dev"})
    assert "STAGE must be set" in await world.must_fail("down -v")
    assert (volumes(world), running(world)) == (["data"], ["db"])


@simulated
async def test_an_included_directory_stops_the_services_that_it_names(world: World) -> None:
    compose(world, "api/compose.yaml", api="")
    compose(world, top={"include": ["api/compose.yaml"]}, web="")
    await world.must("up -d")
    for line in ("pause api", "resume api", "kill api", "start api", "stop api"):
        await world.must(line, directory=world.project / "api")
    assert (await world.run("stop", directory=world.project / "api")).code == 4
    assert running(world) == ["web"]


@simulated
async def test_a_stack_changes_a_shared_secret_only_from_its_owners_file(world: World) -> None:
    for file in ("token", "other"):
        world.write(file, "one")
        compose(world, f"{file}.yaml", {"secrets": {"key": {"name": "key", "file": file}}}, web={"secrets": ["key"]})
    await world.must("up -d --managers 1")
    for line in ("token.yaml a", "token.yaml b", "other.yaml c"):
        await world.must(f"stack deploy -d -c {line}")
    world.write("other", "mine")
    for value, stack in (("two", "b"), ("three", "b"), ("four", "a")):
        assert "belongs to stack a" in await world.must_fail("stack deploy -d -c other.yaml c")
        world.write("token", value)
        assert "updated secret key" in await world.must(f"stack deploy -d -c token.yaml {stack}")


@simulated
async def test_an_unknown_key_of_a_volume_is_refused_only_if_it_resembles_a_valid_one(world: World) -> None:
    for key in ("extrenal", "nmae", "driver-opts", "extern"):
        compose(world, top={"volumes": {"data": {key: "x"}}}, db="data")
        assert "did you mean" in await world.must_fail("config")
    for key in ("description", "note", "Owner", "size", "internal_id"):
        compose(world, top={"volumes": {"data": {key: "x"}}}, db="data")
        assert f"ignored volumes.data.{key.lower()}" in await warnings_of(world, "config")
