"""Problems that developers commonly meet when they first run a project, with real processes and one manager."""

import json
import os
import socket

import pytest

from tests.support.ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


def write(cluster: RealCluster, **services: dict[str, object]) -> None:
    (cluster.directory / "docker-compose.yml").write_text(json.dumps({"services": services}))


def shell(script: str, **more: object) -> dict[str, object]:
    return {"command": ["sh", "-c", script], **more}


@pytest.mark.parametrize(
    ("service", "said"),
    [
        (shell("echo no database >&2; exit 3"), "no database"),
        (shell("echo no database >&2; exit 3", restart="always"), "no database"),
        ({"command": "not-installed"}, "not-installed"),
    ],
)
def test_up_reports_a_failing_service_and_the_others_keep_running(
    cluster: RealCluster, service: dict, said: str
) -> None:
    write(cluster, api=service, other=shell("exec sleep 300"))
    *_, cause, last = cluster.run("up", "-d", "-f", "docker-compose.yml", expect=1).stderr.splitlines()
    assert all(word in last for word in ("api", "swarmtui ")), last
    assert said in cause + last
    cluster.wait_running("other", 1)


def test_a_taken_port_and_replicas_on_one_fixed_port_are_reported(cluster: RealCluster) -> None:
    published, fixed = free_port(), free_port()
    command = f"python -m tests.support.web_server {fixed}"
    health = {"output": "Serving HTTP"}
    web = {"command": command, "ports": [f"{published}:{fixed}"], "healthcheck": health}
    write(cluster, web={**web, "environment": {"PYTHONUNBUFFERED": "1"}})
    with socket.create_server(("127.0.0.1", published)):
        assert str(os.getpid()) in cluster.run("up", "-d", expect=1).stderr
    assert "Address already in use" in cluster.run("service", "scale", "web=2", expect=1).stderr


def test_a_later_up_applies_a_new_path_and_keeps_a_manual_scale(cluster: RealCluster) -> None:
    write(cluster, tool={"command": "sleep 300"}, worker=shell("exec /bin/sleep 300"))
    cluster.run("up", "-d")
    cluster.run("service", "scale", "worker=4")
    workers = cluster.wait_running("worker", 4)
    program = cluster.directory / "venv" / "sleep"
    program.parent.mkdir()
    program.write_text("#!/bin/sh\necho of the venv; exec /bin/sleep 300\n")
    program.chmod(0o755)
    cluster.environment["PATH"] = f"{program.parent}:{cluster.environment['PATH']}"
    assert "restarted" not in cluster.run("up", "-d", "worker").stdout
    assert "restarted tool" in cluster.run("up", "-d").stdout
    wait_for(lambda: "of the venv" in cluster.run("logs", "tool").stdout, "the other program")
    assert cluster.running("worker") == workers
    write(cluster, tool={"command": "sleep 300"}, worker=shell("exec /bin/sleep 300", environment={"A": "1"}))
    cluster.run("up", "-d")
    assert cluster.wait_running("worker", 4) != workers


def test_a_completed_service_runs_again_and_logs_begin_at_the_last_start(cluster: RealCluster) -> None:
    (cluster.directory / "own.env").write_text("GREETING=hello {{name}}\n")
    write(cluster, migrate=shell('echo "$$GREETING" >&2', env_file="own.env"))
    cluster.run("up", "-d")
    cluster.run("down")
    cluster.run("up", "-d")
    assert "complete" in cluster.run("service", "ls").stdout.lower()
    assert cluster.run("logs").stdout.count("hello {{name}}") == 1
    assert cluster.run("logs", "--all").stdout.count("hello {{name}}") == 2
