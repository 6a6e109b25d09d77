"""A project that moves from Docker Compose keeps its data. Runs the real Compose against a real engine."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator

import pytest

from tests.cluster.conftest import RealCluster, wait_for
from tests.cluster.test_containers import box, compose
from tests.cluster.test_volumes import volumes
from tests.compose.runner import why_no_compose
from tests.container_engine import OwnEngine, own_engine

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_no_compose()), reason=why_no_compose()),
]


@pytest.fixture(scope="module")
def engine() -> Iterator[OwnEngine]:
    with own_engine() as engine:
        yield engine


@pytest.fixture
def project(cluster: RealCluster, engine: OwnEngine) -> RealCluster:
    cluster.environment["DOCKER_HOST"] = engine.address
    cluster.directory /= "My Shop.v2"
    cluster.directory.mkdir()
    compose(cluster, {"db": box(volumes=["data:/data", "/cache"], container_name="pg")}, volumes={"data": {}})
    return cluster


def docker_compose(project: RealCluster, words: str) -> None:
    command = [shutil.which("docker-compose") or "", *words.split()]
    subprocess.run(command, cwd=project.directory, env=project.environment, check=True, timeout=90)


def rows(project: RealCluster) -> list[str]:
    return project.run("exec", "db", "ls", "/data", expect=None).stdout.split()


def test_composes_volume_is_used_once_it_is_free_and_never_deleted(project: RealCluster, engine: OwnEngine) -> None:
    docker_compose(project, "up -d")
    engine.docker("exec", "pg", "touch", "/data/row")
    refusal = "volume myshopv2_data is in use by container pg; stop it with: docker compose -p myshopv2 down"
    assert refusal in project.run("up", "-d", expect=1).stderr
    assert not project.data.exists()

    docker_compose(project, "stop")
    said = project.run("up", "-d").stderr
    assert "using volumes created by Docker Compose: myshopv2_data" in said
    assert "container_name pg is taken" in said
    assert "(pg:/cache)" in said
    assert rows(project) == project.run("run", "db", "ls", "/data").stdout.split() == ["row"]

    project.run("stop", "db")
    docker_compose(project, "start")
    assert refusal in project.run("start", "db", expect=1).stderr
    docker_compose(project, "down")
    project.run("down")

    original = project.directory
    project.directory = original.parent / "copy" / original.name
    project.directory.parent.mkdir()
    subprocess.run(["cp", "-a", original, project.directory], check=True)
    for _ in ("a copy", "a second checkout"):
        assert "not using Docker Compose's volumes (myshopv2_data)" in project.run("up", "-d").stderr
        project.run("exec", "db", "test", "!", "-e", "/data/row")
        project.run("down", "--volumes")

    project.directory = original
    assert "docker volume rm myshopv2_data" in project.run("down", "--volumes").stderr
    assert "myshopv2_data" in volumes(engine)


def test_own_volumes_win_and_are_named_after_the_cluster_is_deleted(project: RealCluster, engine: OwnEngine) -> None:
    project.run("up", "-d", "-p", "own")
    project.run("exec", "db", "touch", "/data/ours")
    project.run("down")
    (own,) = (name for name in volumes(engine) if name.startswith("own-") and name.endswith("_data"))
    docker_compose(project, "-p own create")
    docker_compose(project, "-p own down")
    project.run("up", "-d")
    project.environment["COMPOSE_PROJECT_NAME"] = "test"
    for words in ("down --volumes", "-f compose.yaml down --volumes", "-p test down --volumes"):
        assert "test" in project.run(*words.split(), expect=None).stderr
    del project.environment["COMPOSE_PROJECT_NAME"]
    assert rows(project) == ["ours"]
    project.run("down")
    shutil.rmtree(project.data)
    assert own in project.run("up", "-d", "-p", "own").stderr
    project.run("down", "--volumes")
    assert own in volumes(engine)


@pytest.mark.soak
def test_composes_volume_is_found_if_the_engine_starts_after_up(project: RealCluster, engine: OwnEngine) -> None:
    (project.directory / ".env").write_text("COMPOSE_PROJECT_NAME=late\n")
    docker_compose(project, "run --rm -T db touch /data/row")
    engine.stop()
    project.run("up", "-d", expect=1)
    engine.start()
    wait_for("Compose's data", lambda: rows(project) == ["row"])
