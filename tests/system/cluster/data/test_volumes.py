"""What containers write to volumes survives everything but `down --volumes`, on a real engine."""

import json
import shutil
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import aclosing
from unittest.mock import Mock, patch

import pytest
import trio

from swarmtui.commands.machine import shutdown
from swarmtui.engine.api import Engine
from tests.support.real_engine.container_engine import IMAGE, OwnEngine, own_engine, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import box, compose
from tests.system.cluster.data.engine_volumes import volumes
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

DATABASE = "db:1"  # has VOLUME /store
COUNT_STARTS = "echo -n s >> /store/n; echo -n c >> /cache/n; cat /store/n /cache/n > /out/$$SLOT; exec sleep 300"


@pytest.fixture(scope="module")
def engine() -> Iterator[OwnEngine]:
    with own_engine() as engine:
        engine.docker("create", "--name", "base", IMAGE, "true")
        engine.docker("commit", "--change", "VOLUME /store/", "base", DATABASE)
        engine.docker("rm", "base")
        yield engine


def database(slot: str = "{{.Task.Slot}}", **more: object) -> dict[str, object]:
    mounts = ["/cache", "./out:/out"]
    return box(COUNT_STARTS, image=DATABASE, volumes=mounts, environment={"SLOT": slot}, restart="always", **more)


def wait_starts(project: RealCluster, count: int, slot: str = "1") -> None:
    file, expected = project.directory / "out" / slot, "s" * count + "c" * count
    wait_for(lambda: file.exists() and file.read_text() == expected, f"{count} starts in the volumes of slot {slot}")


def test_anonymous_volumes_follow_the_slot(project: RealCluster, engine: OwnEngine) -> None:
    before = volumes(engine)
    deploy = {"placement": {"constraints": ["node.role==worker"]}, "update_config": {"monitor": "1ms"}}
    compose(project, {"db": database(deploy=deploy)}, **{"x-swarmtui": {"managers": 1, "workers": 2}})
    steps = (
        lambda: project.run("up", "-d"),
        lambda: project.run("restart", "db"),
        lambda: (project.run("stop", "db"), project.run("start", "db")),
        lambda: engine.docker("rm", "--force", "--volumes", *engine.names()),
        lambda: project.run("kill", *(task.node for task in project.wait_running("db", 1).values())),
        lambda: project.run("service", "update", "-d", "--env-add", "V=2", "--update-order", "start-first", "db"),
        lambda: (project.run("down"), project.run("up", "-d")),
    )
    for count, step in enumerate(steps, start=1):
        step()
        wait_starts(project, count)
    assert project.run("run", "db", "ls", "/store").stdout == ""  # as `docker compose run`
    project.run("service", "scale", "-d", "db=2")
    wait_starts(project, 1, slot="2")
    assert len(volumes(engine) - before) == 4
    project.run("service", "scale", "db=1")
    for stop_first in (False, True):
        if stop_first:
            project.run("down")
        shutil.rmtree(project.directory / "out")
        project.run("up", "-d", "-V")
        wait_for(lambda: [file.read_text() for file in project.directory.glob("out/*")] == ["sc"], "new volumes")
    project.run("down", "--volumes")
    assert volumes(engine) == before


def test_a_global_service_has_volumes_per_node_and_a_new_service_starts_empty(project: RealCluster) -> None:
    service = database("{{.Node.Hostname}}", deploy={"mode": "global"})
    compose(project, {"db": service}, **{"x-swarmtui": {"managers": 1, "workers": 1}})
    project.run("up", "-d")
    wait_starts(project, 1, "n2")
    project.run("kill", "n2")
    project.run("start", "n2")
    wait_starts(project, 2, "n2")
    wait_starts(project, 1, "n1")
    project.run("service", "rm", "db")
    project.run("up", "-d")
    wait_starts(project, 1, "n2")


def test_the_volumes_of_a_0_5_0_container_are_adopted_by_its_slot(project: RealCluster, engine: OwnEngine) -> None:
    foreign = engine.docker("volume", "create").stdout.decode().strip()
    before = volumes(engine)
    compose(project, {"db": database()})
    project.run("up", "-d")
    cluster_id = json.loads((project.data / "cluster.json").read_text())["id"]
    labels = [f"--label=swarmtui.{one}" for one in (f"cluster={cluster_id}", "node=old", "service=db")]
    mounts = ["--mount=target=/cache", f"--mount=source={foreign},target=/theirs"]
    script = "echo -n sss > /store/n; echo -n ccc > /cache/n"
    engine.docker("run", "--name=shop.db.1.old", "--network=none", *labels, *mounts, DATABASE, "sh", "-c", script)
    with patch.object(shutdown, "running_host", return_value=Mock(version="0.5.0")):
        assert trio.run(shutdown.preserve_anonymous_volumes, project.data) == []
    engine.docker("rm", "--volumes", "shop.db.1.old")  # as a 0.5.0 node would
    project.run("down")
    assert engine.names() == []
    project.run("up", "-d")
    wait_starts(project, 4)
    project.run("down", "--volumes")
    assert volumes(engine) == before


def test_a_volume_bound_by_driver_opts_follows_a_moved_project(project: RealCluster) -> None:
    first, moved = project.directory / "first", project.directory / "moved"
    (first / "photos").mkdir(parents=True)
    project.directory = first
    declared = {"pics": {"driver_opts": {"type": "none", "o": "bind", "device": "./photos"}}}
    service = box("echo -n x >> /v/n; exec sleep 300", volumes=["pics:/v"], healthcheck={"test": "test -s /v/n"})
    compose(project, {"app": service}, volumes=declared)
    project.run("up", "-d")
    project.run("down")
    project.directory = first.rename(moved)
    project.run("up", "-d")
    wait_for(lambda: (moved / "photos" / "n").read_text() == "xx", "the second start")
    project.run("down", "--volumes")
    assert (moved / "photos" / "n").read_text() == "xx"


def test_an_external_volume_is_never_created_and_one_with_data_never_replaced(
    project: RealCluster, engine: OwnEngine
) -> None:
    declared = {"theirs": {"external": True}, "named": {"name": "by-name"}}
    services = {"app": box(volumes=["theirs:/a", "named:/b", "own:/c"])}
    compose(project, services, volumes=declared)
    refusal = "external volume 'theirs' not found"
    assert refusal in project.run("up", "-d", expect=1).stderr
    assert not project.data.exists()
    engine.docker("volume", "create", "theirs")
    project.run("up", "-d")
    project.run("exec", "app", "touch", "/c/row")
    project.run("stop", "app")

    engine.docker("rm", *engine.names())  # the stopped container holds the volume
    engine.docker("volume", "rm", "theirs")
    for words in ("stack deploy shop", "run app true", "start app"):
        done = project.run(*words.split(), expect=None)
        assert done.returncode
        assert refusal in done.stdout + done.stderr
    assert "theirs" not in volumes(engine)

    compose(project, services, volumes={"own": {"driver_opts": {"type": "tmpfs", "device": "tmpfs"}}})
    warning = project.run("up", "-d").stderr
    assert "already exists with different driver options, which are kept" in warning
    project.run("exec", "app", "test", "-e", "/c/row")

    advised_volume = warning.split("swarmtui down && docker volume rm ")[1].split()[0]
    project.run("down")
    engine.docker("volume", "rm", advised_volume)
    assert "different driver options" not in project.run("up", "-d").stderr
    project.run("down", "--volumes")
    assert "by-name" in volumes(engine)


async def test_a_volume_is_measured_while_other_containers_are_removed(engine: OwnEngine) -> None:
    engine.docker("run", "--rm", "--volume", "measured:/data", IMAGE, "sh", "-c", "echo run > /data/runs")
    others = [engine.docker("create", IMAGE, "true").stdout.decode().strip() for _ in range(8)]
    sizes = set()
    async with aclosing(Engine(engine.address)) as client:
        with ThreadPoolExecutor(max_workers=1) as pool:
            removals = [pool.submit(engine.docker, "rm", container) for container in others]
            while not removals[-1].done():
                measured = await client.volume_sizes()
                sizes.add(measured["measured"])
    engine.docker("volume", "rm", "measured")
    assert sizes == {4}
