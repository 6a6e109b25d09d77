"""Everyday work succeeds right beside the guards that protect a project's data."""

from functools import partial

import pytest
import trio

from tests.system.virtual.projects import compose, running, volumes, warnings_of
from tests.system.virtual.tasks import Program, TaskProcess
from tests.system.virtual.world import World, simulated


@pytest.mark.slow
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


@pytest.mark.slow
@simulated
async def test_a_second_file_deletes_nothing_while_the_first_is_unreadable(world: World) -> None:
    compose(world, db="data")
    compose(world, "test.yaml", db="data")
    await world.must("up -d")
    world.write("compose.yaml", "services: {")
    assert "compose.yaml" in await warnings_of(world, "-f test.yaml down -v")
    assert volumes(world) == ["data"]


@pytest.mark.slow
@pytest.mark.parametrize("command", ["down", "down -v", "rm -sf"])
@simulated
async def test_a_second_file_cannot_remove_a_service_of_the_first(world: World, command: str) -> None:
    compose(world, db="data")
    compose(world, "test.yaml", db="scratch", tests="")
    await world.must("up -d")
    await world.must("-f test.yaml up -d tests")
    for names in ("db", "db tests"):
        assert "also have db" in await world.must_fail(f"-f test.yaml {command} {names}")
    assert running(world) == ["db", "tests"]
    await world.must(f"-f test.yaml {command} tests")
    assert (running(world), volumes(world)) == (["db"], ["data"])


@pytest.mark.slow
@simulated
async def test_rm_with_a_second_file_removes_only_that_files_services(world: World) -> None:
    compose(world, db="", web="")
    compose(world, "test.yaml", db="", tests="")
    for line in ("up -d", "-f test.yaml up -d", "-f test.yaml rm -sf"):
        await world.must(line)
    assert running(world) == ["db", "web"]


@pytest.mark.slow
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


@pytest.mark.slow
@pytest.mark.parametrize(
    ("keys", "kept"),
    [
        ({"environment": {"TOKEN": "${VALUE:?}"}}, []),
        ({"environment": {"DATA": '{{.Volume "${VALUE:?}"}}'}}, ["one"]),
        ({"env_file": "${VALUE:?}"}, []),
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
async def test_down_deletes_nothing_while_the_file_has_a_misspelt_key(world: World) -> None:
    compose(world, db="data")
    await world.must("up -d")
    compose(world, db={"volums": ["data:/data"]})
    assert "nothing was deleted" in await world.must_fail("down -v")
    assert (volumes(world), running(world)) == (["data"], ["db"])


@pytest.mark.slow
@simulated
async def test_an_included_directory_stops_the_services_that_it_names(world: World) -> None:
    compose(world, "api/compose.yaml", api="")
    compose(world, top={"include": ["api/compose.yaml"]}, web="")
    await world.must("up -d")
    for line in ("pause api", "resume api", "kill api", "start api", "stop api"):
        await world.must(line, directory=world.project / "api")
    assert (await world.run("stop", directory=world.project / "api")).code == 4
    assert running(world) == ["web"]


@pytest.mark.slow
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


# The commands before, the refused command with a part of its error, and its nearest harmless neighbour.
NEIGHBOURS = [
    ("", "-p test up -d", "is named shop", "-p shop up -d"),
    ("", "restart job.1", "is a job", "restart job"),
    ("stop web", "restart web.1", "web.1", "restart web"),
    ("service update -d --force --update-delay 30s web", "restart web.2", "is being updated", "restart web"),
    ("service update -d --force --update-delay 30s web", "pause web", "about to get a new task", "pause db"),
    ("kill db", "restart web", "it would stay down", "restart db web"),
    ("kill db", "pause db.1", "db.1", "pause web.1"),
    (
        "service create -d --name box --replicas 0 box; stop box",
        "service update -d --publish-add 0:80 box",
        "cannot choose a free port",
        "service update -d --publish-add 80 box",
    ),
    ("", "service create -d --name app ./app", "invalid image", "service create -d --name app -- sleep infinity"),
    ("stop web", "--env-file missing rm -f", "nothing was removed", "--env-file missing rm -f web"),
    ("", "--env-file missing down -v", "nothing was deleted", "--env-file missing down"),
    ("raft snapshot save saved; down -v", "up -d --restore saved", "has left volumes", "up -d"),
]


@pytest.mark.slow
@pytest.mark.parametrize(("before", "refused", "error", "neighbour"), NEIGHBOURS, ids=[row[1] for row in NEIGHBOURS])
@simulated
async def test_a_valid_variant_of_a_refused_command_succeeds(world: World, before, refused, error, neighbour) -> None:
    web = {"deploy": {"replicas": 2}, "depends_on": {"db": {"condition": "service_healthy"}}}
    compose(world, top={"volumes": {"data": {"name": "fixed"}}}, db="data", web=web)
    await world.must("up -d")
    await world.must("service create -d --name job --mode replicated-job -- sleep infinity")
    await world.until(lambda: world.running("job"), 5, "the job")
    for line in filter(None, before.split(";")):
        await world.must(line)
    await trio.sleep(1)
    result = await world.run(refused)
    assert (result.code != 0, error in result.error) == (True, True), result
    world.programs["sleep"] = partial(_end_jobs, world.programs["sleep"])
    await world.must(neighbour)


async def _end_jobs(program: Program, task: TaskProcess) -> int:
    return 0 if task.service == "job" else await program(task)


@pytest.mark.slow
@simulated
async def test_run_gives_a_dependency_the_value_that_an_earlier_up_has_stored(world: World) -> None:
    uses_key = {"configs": ["key"]}
    compose(world, top={"configs": {"key": {"file": "key"}}}, web=uses_key, db=uses_key, tests={"depends_on": ["db"]})
    for text, line in (("old", "up -d"), ("new", "up -d web")):
        world.write("key", text)
        await world.must(line)
    assert "updated db" in await warnings_of(world, "run tests true")
    assert await warnings_of(world, "run tests true") == ""
