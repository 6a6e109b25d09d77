"""Containers of a Compose file restart, fail health checks and read secrets as in Compose, on a real engine."""

import socket

import pytest

from swarmtui.platforms.free_ports import is_free
from tests.support.ports import free_port
from tests.support.real_engine.container_engine import OwnEngine, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import box, compose, page
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

COUNT_STARTS = 'test -z "$$BAD" || exit 1; echo -n s >> /word; echo started; exec httpd -f -p 80 -h /'
QUICK = {"update_config": {"monitor": "1ms"}}


def wait_starts(engine: OwnEngine, count: int) -> None:
    def starts() -> int:
        return len(engine.docker("exec", "front", "cat", "/word", check=False).stdout)

    wait_for(lambda: starts() == count, f"{count} starts in the container's own file")


@pytest.mark.release
def test_a_restart_reuses_the_container_and_a_change_replaces_it(project: RealCluster, engine: OwnEngine) -> None:
    port = free_port()
    (project.directory / "token").write_text("sesame")
    (project.directory / "token").chmod(0o644)
    web = box(COUNT_STARTS, container_name="front", ports=[f"{port}:80"], secrets=["token"], restart="always")
    web |= {"healthcheck": {"http": "/word"}, "deploy": QUICK}
    compose(project, {"web": web}, secrets={"token": {"file": "token"}})
    steps = (
        lambda: project.run("up", "-d", "--workers", "1"),
        lambda: ((project.directory / "token").write_text("barley"), project.run("restart", "web")),
        lambda: (project.run("stop", "web"), project.run("start", "web")),
        lambda: project.run("kill", "web"),
    )
    for count, step in enumerate(steps, start=1):
        step()
        wait_starts(engine, count)
        assert page(port) == "s" * count
    assert engine.docker("exec", "-u", "1234", "front", "cat", "/run/secrets/token").stdout == b"barley"
    assert "UpdateStatus" not in project.run("service", "inspect", "web").stdout
    assert engine.docker("logs", "front").stdout == b"started\n" * 4
    assert project.run("logs", "web").stdout.count("started") == 4

    bad = ("--env-add=BAD=1", "--update-order=start-first", "--update-failure-action=rollback")
    project.run("service", "update", *bad, "web", expect=1)
    wait_for(lambda: engine.names() == ["front"], "the old container to get its name back")
    project.run("restart", "web")
    wait_starts(engine, 5)

    task_port = int(engine.docker("port", "front").stdout.rpartition(b":")[2])
    project.run("stop", "web")
    wait_for(lambda: is_free(task_port), "the engine to release the port")
    with socket.create_server(("127.0.0.1", task_port)):
        assert f"needs port {task_port}, which is in use" in project.run("start", "web", expect=1).stderr
    wait_starts(engine, 6)
    project.run("docker", "swarm", "update", "--task-history-limit", "1")
    project.run("restart", "web")
    wait_starts(engine, 7)
    wait_for(lambda: len(project.tasks("web")) == 1, "the history to be pruned")

    project.run("service", "update", "--force", "web")
    wait_starts(engine, 1)
    project.run("stop", "web")
    assert [name.partition("-")[0] for name in engine.names()] == ["front"]  # it has left its name to Compose
    project.run("service", "rm", "web")
    wait_for(lambda: engine.names() == [], "the stopped container to be removed")


def test_an_unhealthy_container_runs_and_serves_until_a_replica_is_healthy(project: RealCluster) -> None:
    port = free_port()
    check = {"test": "test -e /here/healthy$$SLOT", "interval": "300ms", "retries": 1}
    web = box("echo -n $$SLOT >> /word; exec httpd -f -p 80 -h /", environment={"SLOT": "{{.Task.Slot}}"}, scale=2)
    web |= {"ports": [f"{port}:80"], "volumes": [".:/here:ro"], "restart": "always", "healthcheck": check}
    compose(project, {"web": web})
    assert "web is unhealthy" in project.run("up", "-d", expect=None).stderr
    wait_for(lambda: {page(port), page(port)} == {"1", "2"}, "both replicas to answer")
    (project.directory / "healthy2").touch()
    wait_for(lambda: {page(port) for _ in range(4)} == {"2"}, "only the healthy one to answer")
    assert len(project.tasks("web")) == 2
    assert "paused" in project.run("service", "update", "--env-add=SLOT=3", "web", expect=1).stderr
