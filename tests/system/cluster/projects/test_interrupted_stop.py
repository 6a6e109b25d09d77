"""Ctrl-C during a slow stop says what is still running, and names the command that ends it."""

import signal
import subprocess

import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import compose
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


@pytest.mark.parametrize("command", ["down", "up --exit-code-from job", "run job"])
def test_ctrl_c_names_what_still_runs_and_how_to_end_it(cluster: RealCluster, command: str) -> None:
    (cluster.directory / "db.sh").write_text("trap 'touch closing' TERM; touch ready; while :; do sleep 0.1; done")
    db = {"command": "sh db.sh", "stop_grace_period": "10m", "healthcheck": {"test": "test -e ready"}}
    compose(cluster, {"db": db, "job": {"command": "true", "depends_on": {"db": {"condition": "service_healthy"}}}})
    if command == "down":
        cluster.run("up", "-d", "db")
    words = [*cluster.command, *command.split()]
    with subprocess.Popen(
        words, cwd=cluster.directory, env=cluster.environment, stderr=subprocess.PIPE, text=True
    ) as stopping:
        try:
            wait_for((cluster.directory / "closing").exists, "the stop signal")
            stopping.send_signal(signal.SIGINT)
            _, error = stopping.communicate(timeout=30)
        finally:
            cluster.run("down", "--timeout", "0")
    assert "(still running: db); to stop it at once, run: swarmtui down --timeout 0" in error
    assert cluster.everything() == []
