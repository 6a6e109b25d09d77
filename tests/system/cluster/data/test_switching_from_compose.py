"""A project that moves from Docker Compose keeps its data. Runs the real Compose against a real engine."""

import shutil
import subprocess

import pytest

from tests.agent.containers.helpers import git
from tests.support.real_engine.container_engine import IMAGE, OwnEngine
from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import box, compose
from tests.system.cluster.data.engine_volumes import volumes
from tests.system.cluster.real_cluster import RealCluster
from tests.system.compose.runner import why_no_compose

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_no_compose()), reason=why_no_compose()),
]


@pytest.fixture
def project(cluster: RealCluster, engine: OwnEngine) -> RealCluster:
    cluster.environment["DOCKER_HOST"] = engine.address
    cluster.directory /= "My Shop.v2"
    cluster.directory.mkdir()
    compose(cluster, {"db": box(volumes=["data:/data", "/cache"], container_name="pg")}, volumes={"data": {}})
    return cluster


def docker_compose(project: RealCluster, words: str) -> str:
    command = [shutil.which("docker-compose") or "", *words.split()]
    done = subprocess.run(
        command, cwd=project.directory, env=project.environment, check=False, timeout=90, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr
    return done.stderr


def rows(project: RealCluster) -> list[str]:
    return project.run("exec", "db", "ls", "/data", expect=None).stdout.split()


def test_composes_volume_is_used_once_it_is_free_and_never_deleted(project: RealCluster, engine: OwnEngine) -> None:
    docker_compose(project, "up -d")
    engine.docker("exec", "pg", "touch", "/data/row")
    refusal = "volume myshopv2_data is in use by container pg, and may hold a database"
    assert refusal in project.run("up", "-d", expect=1).stderr
    assert not project.data.exists()

    docker_compose(project, "stop")
    said = project.run("up", "-d").stderr
    assert "using volumes created by Docker Compose: myshopv2_data" in said
    assert "these container names are taken, so this cluster uses generated ones: pg" in said
    assert "network myshopv2_default was created by Docker Compose, so this cluster uses" in said
    assert "(pg:/cache)" in said
    assert "would start the stopped container pg as a second writer of volume myshopv2_data" in said
    assert rows(project) == project.run("run", "db", "ls", "/data").stdout.split() == ["row"]

    project.run("stop", "db")
    docker_compose(project, "start")
    assert "/cache is in use by Compose's container pg" in project.run("start", "db", expect=1).stderr
    assert refusal in project.run("up", "-d", "-V", expect=1).stderr  # That renews only the anonymous volume.
    docker_compose(project, "down")
    project.run("down")

    original = project.directory
    project.directory = original.parent / "copy" / original.name
    project.directory.parent.mkdir()
    subprocess.run(["cp", "-a", original, project.directory], check=True)
    for _ in ("a copy", "a second checkout"):
        assert "volume myshopv2_data was created by Docker Compose, so this" in project.run("up", "-d").stderr
        project.run("exec", "db", "test", "!", "-e", "/data/row")
        project.run("down", "--volumes")

    project.directory = original
    assert "docker volume rm myshopv2_data" in project.run("down", "--volumes", expect=1).stderr
    assert "myshopv2_data" in volumes(engine)


def test_composes_anonymous_volume_is_used_and_never_deleted(project: RealCluster, engine: OwnEngine) -> None:
    compose(project, {"db": box(volumes=["/data"])}, name="unnamed")
    docker_compose(project, "up -d")
    engine.docker("exec", "unnamed-db-1", "touch", "/data/row")
    refusal = "the volume at /data is in use by Compose's container unnamed-db-1"
    assert refusal in project.run("up", "-d", expect=1).stderr
    assert not project.data.exists()
    project.run("up", "-d", "-V")
    assert rows(project) == []
    project.run("down", "--volumes")

    docker_compose(project, "stop")
    assert "using Docker Compose's anonymous volumes" in project.run("up", "-d").stderr
    assert rows(project) == ["row"]
    project.run("stop", "db")
    docker_compose(project, "start")
    assert refusal in project.run("start", "db", expect=1).stderr
    project.run("stop", "db")
    docker_compose(project, "stop")

    advice = project.run("down", "--volumes", expect=1).stderr
    assert advice.endswith(project.run("down", "--volumes", expect=1).stderr.splitlines(keepends=True)[-1])
    volume = advice.split()[-1]
    assert volume in volumes(engine)
    subprocess.run(advice.rpartition("delete them with: ")[2], shell=True, env=project.environment, check=True)
    assert volume not in volumes(engine)


def test_scripts_and_compose_find_the_data_under_composes_names(project: RealCluster, engine: OwnEngine) -> None:
    compose(project, {"db": box(volumes=["data:/data"])}, volumes={"data": {}}, name="usual")
    assert "this cluster uses" not in project.run("up", "-d").stderr
    engine.docker("exec", "usual-db-1", "touch", "/data/row")
    backup = ("run", "--rm", "--network", "usual_default", "-v", "usual_data:/data", IMAGE, "ls", "/data")
    assert engine.docker(*backup).stdout == b"row\n"
    project.run("down")

    assert "warn" not in docker_compose(project, "up -d").lower()
    assert engine.docker("exec", "usual-db-1", "ls", "/data").stdout == b"row\n"
    assert "with: docker compose -p usual down" in project.run("up", "-d", expect=1).stderr
    docker_compose(project, "down")

    original, project.directory = project.directory, project.directory.parent / "copy"
    subprocess.run(["cp", "-a", original, project.directory], check=True)
    assert "volume usual_data was created by another cluster" in project.run("up", "-d").stderr
    project.run("exec", "db", "test", "!", "-e", "/data/row")
    assert "docker volume rm" not in project.run("down", "--volumes").stderr

    project.directory = original
    assert "usual_data" in volumes(engine)
    docker_compose(project, "down --volumes")
    assert "usual_data" not in volumes(engine)


def test_the_clusters_volumes_take_precedence_over_composes_and_are_reported_after_a_new_clone(
    project: RealCluster, engine: OwnEngine
) -> None:
    engine.docker("volume", "create", "own_data")
    assert "volume own_data was created by something else" in project.run("up", "-d", "-p", "own").stderr
    engine.docker("volume", "rm", "own_data")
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
    clone = shutil.copytree(project.directory, project.directory.with_name("clone"), ignore=lambda *_: [".swarmtui"])
    shutil.rmtree(project.directory)
    clone.rename(project.directory)
    assert own in project.run("up", "-d", "-p", "own").stderr
    project.run("down", "--volumes", expect=1)
    assert own in volumes(engine)


@pytest.mark.slow
def test_composes_volume_is_found_if_the_engine_starts_after_up(project: RealCluster, engine: OwnEngine) -> None:
    (project.directory / ".env").write_text("COMPOSE_PROJECT_NAME=late\n")
    docker_compose(project, "run --rm -T db touch /data/row")
    engine.stop()
    project.run("up", "-d", expect=1)
    engine.start()
    wait_for(lambda: rows(project) == ["row"], "Compose's data")


@pytest.mark.parametrize("first", ["compose", "worktree"])
def test_a_linked_worktree_leaves_composes_volume_to_the_main_one(project: RealCluster, first: str) -> None:
    compose(project, {"db": box(volumes=["data:/data"])}, volumes={"data": {}}, name=f"{first}-first")
    main, feature = project.directory, project.directory.with_name("feature")
    for words in ("init", "add .", "commit -m first", f"worktree add {feature}"):
        git(main, *words.split())
    if first == "worktree":
        project.run("-f", str(feature), "run", "db", "true")
    docker_compose(project, "run --rm -T db touch /data/row")
    for project.directory, expected in ((feature, []), (main, ["row"])):
        assert project.run("run", "db", "ls", "/data").stdout.split() == expected


def test_down_says_which_name_compose_needs_after_a_rename(project: RealCluster) -> None:
    project.directory = project.directory.rename(project.directory.with_name("before"))
    project.run("run", "db", "touch", "/data/row")
    assert "Compose" not in project.run("down").stderr
    project.directory = project.directory.rename(project.directory.with_name("after"))
    assert "add `name: before` to the Compose file" in project.run("down").stderr
