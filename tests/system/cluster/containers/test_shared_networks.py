"""Two checkouts whose containers join one network, on which `db` then resolves to both databases."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.real_engine.container_engine import OwnEngine, why_unavailable
from tests.system.cluster.containers.projects import box, compose
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
    pytest.mark.skipif(not shutil.which("git"), reason="needs git"),
]

NETWORK = f"backend-{os.getpid()}"
SERVICES = {"db": box(), "web": box(depends_on=["db"])}


def git(directory: Path, *words: str) -> None:
    identity = ("-c", "user.name=a", "-c", "user.email=a@example.com")
    subprocess.run(["git", *identity, *words], cwd=directory, check=True, capture_output=True)


@pytest.fixture
def projects(tmp_path: Path, engine: OwnEngine) -> Iterator[list[RealCluster]]:
    """A checkout, its worktree, and a project of another repository."""
    for name in ("shop", "blog"):
        git(tmp_path, "init", name)
        git(tmp_path / name, "commit", "--allow-empty", "-m", name)
    git(tmp_path / "shop", "worktree", "add", "--detach", "../second")
    clusters = [RealCluster(tmp_path / name) for name in ("shop", "second", "blog")]
    for cluster in clusters:
        cluster.environment["DOCKER_HOST"] = engine.address
        compose(cluster, SERVICES, networks={"default": {"name": NETWORK}})
    yield clusters
    for cluster in reversed(clusters):
        ended(cluster)


@pytest.mark.release
def test_only_another_checkout_of_the_repository_is_named_until_the_fix_is_made(projects: list[RealCluster]) -> None:
    main, second, unrelated = projects
    assert "on the network" not in main.run("up", "-d", "db").stderr
    assert "on the network" not in main.run("run", "--no-deps", "web", "true").stderr
    assert "on the network" not in unrelated.run("run", "--no-deps", "web", "true").stderr

    warning = f"the other checkout in {main.directory} runs db on the network {NETWORK}"
    assert second.run("run", "--no-deps", "web", "true").stderr.count(warning) == 1
    for words in (("run", "web", "true"), ("up", "-d"), ("up", "-d", "db")):
        said = second.run(*words, expect=1).stderr
        assert said.count(warning) == 1
        assert "remove `name` from the network default" in said
    main.run("up", "-d")
    second.run("up", "-d", "--scale", "db=0")  # two `web` may share the network
    second.run("down", "--volumes", "--yes")

    compose(second, SERVICES, networks={"default": {}})
    assert "on the network" not in second.run("up", "-d").stderr
    assert "on the network" not in main.run("run", "--no-deps", "web", "true").stderr
