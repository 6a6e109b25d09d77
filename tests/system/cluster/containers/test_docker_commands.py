"""What the `docker` command, or a container itself, can do to a cluster's containers and files, on a real engine."""

import os
import stat

import pytest

from swarmtui.client import NotHealthy
from tests.support.real_engine.container_engine import OwnEngine, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import box, compose
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

COUNT_STARTS = "trap 'sleep 0.5; exit 0' TERM; echo -n s >> /starts; echo started $$(cat /starts); sleep 300 & wait"


def wait_starts(project: RealCluster, count: int) -> None:
    """Wait until the same container has started `count` times, and the logs show each start exactly once."""
    expected = ["s" * number for number in range(1, count + 1)]

    def lines() -> list[str]:
        return [line.split()[-1] for line in project.run("logs", "web").stdout.splitlines() if "started" in line]

    wait_for(lambda: lines() == expected, f"{count} starts of one container")


def counting(project: RealCluster, **more: object) -> None:
    compose(project, {"web": box(COUNT_STARTS, stop_grace_period="5s", stop_signal="SIGTERM", **more)}, name="shop")
    project.run("up", "-d")
    wait_starts(project, 1)


def test_a_task_keeps_running_when_docker_restarts_its_container(project: RealCluster, engine: OwnEngine) -> None:
    counting(project)
    tasks = project.running("web")
    for count, commands in enumerate((["restart"], ["restart -t 0"], ["stop", "start"]), start=2):
        for command in commands:
            engine.docker(*command.split(), "shop-web-1")
        wait_starts(project, count)
        assert project.running("web") == tasks

    engine.docker("kill", "shop-web-1")
    wait_for(lambda: not project.running("web"), "the task to end")
    engine.docker("start", "shop-web-1")
    project.run("up", "-d")
    project.wait_running("web", 1)
    assert engine.names() == ["shop-web-1"]
    (row,) = project.run("ps", "--status", "running", "--format", "json").json
    assert engine.docker("exec", row["ContainerID"], "cat", "/starts").stdout == b"sssss"


def test_the_restart_policy_starts_a_killed_container_again(project: RealCluster, engine: OwnEngine) -> None:
    counting(project, restart="always", healthcheck={"test": "true"})
    assert project.run("ps", "--format", "{{.Service}} {{.State}} {{.Health}}").stdout == "web running healthy\n"
    for count, command in enumerate(("kill", "restart"), start=2):
        engine.docker(command, "shop-web-1")
        wait_starts(project, count)
    assert engine.names() == ["shop-web-1"]


@pytest.mark.release
def test_up_starts_the_containers_that_docker_has_just_stopped(project: RealCluster, engine: OwnEngine) -> None:
    graceful = box(COUNT_STARTS, stop_grace_period="5s", stop_signal="SIGTERM")
    services = {
        "web": graceful | {"depends_on": ["killed"]},
        "pair": graceful | {"deploy": {"replicas": 2}, "pre_stop": [{"command": "true"}]},
        "always": graceful | {"restart": "always"},
        "killed": box(COUNT_STARTS, stop_signal="SIGKILL"),
    }
    compose(project, services, name="shop")
    project.run("up", "-d")
    stopped = [f"shop-{name}-1" for name in services]
    engine.docker("stop", *stopped)
    project.run("up", "-d")
    assert [engine.docker("exec", name, "cat", "/starts").stdout for name in stopped] == [b"ss"] * len(stopped)
    assert engine.docker("exec", "shop-pair-2", "cat", "/starts").stdout == b"s"
    assert "HEALTHY" in project.run("status").stdout.split()


@pytest.mark.release
@pytest.mark.parametrize("restart", ["no", "always"])
def test_start_starts_a_container_that_docker_has_just_stopped(
    project: RealCluster, engine: OwnEngine, restart: str
) -> None:
    def stop_container() -> None:
        engine.docker("stop", "shop-web-1")
        wait_for(lambda: "HEALTHY" not in project.run("status").stdout.split(), "the node to notice")

    counting(project, restart=restart)
    stop_container()
    project.run("start", "web")
    assert engine.docker("exec", "shop-web-1", "cat", "/starts").stdout == b"ss"

    stop_container()
    project.ask(lambda cluster: cluster.services.start("web"))
    wait_starts(project, 3)


@pytest.mark.release
def test_a_container_that_docker_has_stopped_is_a_problem_and_a_one_shot_is_not(
    project: RealCluster, engine: OwnEngine
) -> None:
    web = box(COUNT_STARTS, stop_grace_period="5s", stop_signal="SIGTERM")
    compose(project, {"web": web, "db": web, "migrate": box("true", depends_on=["db"])}, name="shop")
    project.run("up", "-d")
    engine.docker("stop", "shop-web-1", "shop-db-1")
    wait_for(lambda: not project.running("web") and not project.running("db"), "the tasks to end")
    project.run("run", "migrate")
    assert project.running("db")
    status = project.run("status").stdout
    assert "web EXITED" in status
    assert "web.1 was stopped by another program" in status
    with pytest.raises(NotHealthy, match=r"web\.1 was stopped by another program"):
        project.ask(lambda cluster: cluster.services.wait_healthy())
    project.run("start", "web")
    wait_starts(project, 2)
    assert "HEALTHY" in project.run("status").stdout.split()


def test_a_container_that_docker_has_paused_is_a_problem(project: RealCluster, engine: OwnEngine) -> None:
    counting(project)
    engine.docker("pause", "shop-web-1")
    wait_for(lambda: "web PAUSED" in project.run("status").stdout, "the pause")
    assert "resume it with: swarmtui resume web" in project.run("status").stdout
    project.run("resume", "web")
    wait_for(lambda: "HEALTHY" in project.run("status").stdout, "its end")


def test_no_container_sees_or_changes_the_clusters_directory(project: RealCluster) -> None:
    project.directory /= "shop"
    project.directory.mkdir()
    bound = {"code": {"driver_opts": {"type": "none", "o": "bind", "device": "."}}}
    web = box(volumes=[".:/app", "..:/parent:ro", "code:/bound"])
    compose(project, {"web": web, "heir": box(volumes_from=["web"])}, volumes=bound)
    project.run("up", "-d")
    look = "busybox find /app/.swarmtui /parent/shop/.swarmtui /bound/.swarmtui -mindepth 1"
    change = "busybox chown -R 33:33 /app && busybox chmod -R 777 /app"
    for words in ("run web", "exec web", "exec heir"):
        assert project.run(*words.split(), "sh", "-c", f"{look} && {change}").stdout == ""
    found = project.data.stat()
    assert (found.st_uid, stat.S_IMODE(found.st_mode)) == (os.getuid(), 0o700)
    project.run("down", "--volumes")
