"""An advised command that stops or deletes does what the user wanted, and touches nothing that the message leaves out.

Each test works from the directory of another project, which has the same services and must stay as it is.
"""

import re
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from tests.system.virtual.projects import compose, volumes, warnings_of
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow
SELECTIONS = ("-f ../shop/compose.yaml", "--project-directory ../shop", "--cluster ../shop")
NODES = {"x-swarmtui": {"managers": 1, "workers": 1}}


class User:
    """Runs commands for the project `shop` in the directory of the project `blog`."""

    def __init__(self, world: World, selection: str) -> None:
        self._world = world
        self._selection = selection
        self.directory = world.root / "blog"

    async def follow(self, line: str, says: str) -> None:
        """Run the line, and then the commands that its message advises after the words `says`."""
        result = await self._world.run(f"{self._selection} {line}", directory=self.directory)
        advice = re.search(says + r".*?: (swarmtui [^;\n]+)", result.error + result.out)
        assert advice is not None, result
        for command in advice[1].split(" && "):
            await self._world.must(command.removeprefix("swarmtui "), directory=self.directory)

    @property
    def running(self) -> list[str]:
        return sorted(task.service for task in self._world.running() if task.directory == self._world.project)


@asynccontextmanager
async def beside_blog(world: World, selection: str = SELECTIONS[0], top: dict | None = None) -> AsyncIterator[User]:
    user = User(world, selection)
    for file in ("compose.yaml", "../blog/compose.yaml"):
        compose(world, file, top, db="data", worker="")
    await world.must("up -d", directory=user.directory)
    blogs = world.running()
    await world.must("up -d")
    (world.cluster_directory / "volumes/data/row").touch()
    yield user
    assert [task for task in world.running() if task.directory == user.directory] == blogs


def has_row(world: World) -> bool:
    return (world.cluster_directory / "volumes/data/row").exists()


@pytest.mark.parametrize("selection", SELECTIONS)
@simulated
async def test_following_the_advice_for_a_renamed_service_removes_only_the_old_service(
    world: World, selection: str
) -> None:
    async with beside_blog(world, selection) as user:
        compose(world, postgres="data")
        await user.follow("up -d", "first stop db")
        await user.follow("up -d", "db is no longer in the file")
        assert (user.running, has_row(world)) == (["postgres", "worker"], True)


@simulated
async def test_a_service_gets_another_mode_and_keeps_its_named_volume(world: World) -> None:
    async with beside_blog(world) as user:
        compose(world, db={"volumes": ["data:/data"], "deploy": {"mode": "global"}}, worker="")
        await user.follow("up -d", "cannot change the mode")
        await world.must("up -d")
        assert (user.running, has_row(world)) == (["db", "worker"], True)


@simulated
async def test_a_manual_change_is_reverted_for_one_service(world: World) -> None:
    async with beside_blog(world) as user:
        await world.must("scale db=2 worker=2")
        await user.follow("up -d", "worker differs")
        assert user.running == ["db", "db", "worker"]


@simulated
async def test_a_cluster_is_recreated_with_other_settings(world: World) -> None:
    async with beside_blog(world) as user:
        await user.follow("up -d --timing classroom", "which deletes its data")
        await world.must("up -d --timing classroom")
        assert not has_row(world)


@simulated
async def test_a_second_file_is_not_advised_to_replace_the_cluster(world: World) -> None:
    compose(world, db="data")
    compose(world, "test.yaml", {"x-swarmtui": {"profile": "classroom"}}, tests="scratch")
    await world.must("up -d")
    await world.must("raft snapshot save saved")
    for options in ("--timing docker", "--restore saved", ""):
        said = await world.must_fail(f"-f test.yaml up -d {options}")
        assert ("down --volumes" in said, "another directory" in said) == (False, True), said


@simulated
async def test_following_the_advice_lets_a_backup_replace_the_cluster(world: World) -> None:
    async with beside_blog(world) as user:
        await world.must("raft snapshot save ../saved")
        await user.follow("up -d --restore ../saved", "delete this cluster's data")
        await world.must("up -d --restore ../saved")


@pytest.mark.parametrize("line", ["status", "stop db"])
@simulated
async def test_following_the_advice_ends_a_paused_node_and_its_task(world: World, line: str) -> None:
    async with beside_blog(world, top=NODES) as user:
        compose(world, top=NODES, db={"volumes": ["data:/data"], "restart": "always"}, worker={"restart": "always"})
        await world.must("drain n1")
        await world.must("up -d")
        await world.must("activate n1")
        await world.must("pause n2")
        await world.until(lambda: user.running.count("worker") == 2, 30, "the replacements")
        await user.follow(line, "to end that node")
        await world.must("start db")
        await world.until(lambda: user.running == ["db", "worker"], 30, "one task of each")


@simulated
async def test_following_the_advice_removes_a_node_that_the_file_lacks(world: World) -> None:
    async with beside_blog(world, top=NODES) as user:
        await world.must("swarm join --name extra")
        await user.follow("up -d", "extra is in the cluster but not in the file")
        assert [row["Hostname"] for row in await world.rows("node ls")] == ["n1", "n2"]


@simulated
async def test_following_the_advice_deletes_a_cluster_that_run_left_under_another_name(world: World) -> None:
    compose(world, db="data")
    await world.must("-p ci run db true")
    user = User(world, "")
    user.directory = world.project
    await user.follow("up -d", "to delete them")
    await world.must("up -d")


@pytest.mark.parametrize("options", ["-p test", "-f test.yaml", "-f test.yaml -p test"])
@simulated
async def test_a_refused_deletion_advises_no_deletion_of_other_data(world: World, options: str) -> None:
    compose(world, db="data")
    compose(world, "test.yaml", {"name": "test"}, db="data")
    await world.must("run db true")
    result = await world.run(f"{options} down -v")
    assert (result.code != 0, "swarmtui -p" in result.error, volumes(world)) == (True, False, ["data"])


@simulated
async def test_down_volumes_is_not_advised_for_a_deleted_project_whose_name_is_in_use(world: World) -> None:
    (world.root / "old").mkdir()
    compose(world, "../old/shop/compose.yaml", db="data")
    await world.must("-f ../old/shop run db true")
    shutil.rmtree(world.root / "old")
    assert "down --volumes" in await warnings_of(world, "ls")
    compose(world, db="data")
    await world.must("up -d")
    assert "down --volumes" not in await warnings_of(world, "ls")
