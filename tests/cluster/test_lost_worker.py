"""A worker that was cut off while all managers were replaced rejoins quickly, and stops its outdated tasks."""

from __future__ import annotations

import psutil
import pytest

from tests.cluster.conftest import FILE, RealCluster
from tests.waiting import wait_for

pytestmark = pytest.mark.cluster


@pytest.mark.parametrize("former", ["lives on as a worker", "is gone"])
@pytest.mark.slow
def test_a_worker_that_was_away_while_the_managers_were_replaced_comes_back(cluster: RealCluster, former: str):
    """A former manager redirects the worker; if there is none, the new leader contacts it."""
    cluster.up(FILE.format(name="lost", managers=1, workers=2, web=0))
    cluster.run("service", "scale", "web=6")  # scaled only now, so that every node gets tasks
    lost = [task for task in cluster.wait_running("web", 6).values() if task.node == "n3"]
    assert lost
    cluster.run("partition", "n3")
    wait_for("n3 down", lambda: cluster.node("n3")["status"] == "down")
    cluster.run("node", "promote", "n2")
    cluster.run("node", "demote", "n1")
    if former == "is gone":
        cluster.run("kill", "n1")
        wait_for("n1 down", lambda: cluster.node("n1")["status"] == "down")
    assert cluster.node("n3")["status"] == "down"
    cluster.run("heal", "n3")
    wait_for("n3 ready", lambda: cluster.node("n3")["status"] == "ready", timeout_s=5.0)
    wait_for("the end of what was replaced", lambda: not any(psutil.pid_exists(task.pid) for task in lost))
