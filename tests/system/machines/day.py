"""The everyday commands that must work in every environment."""

from collections.abc import Callable
from typing import Any

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended

FILE = """
[cluster]
name = "day"
managers = 3
workers = 1

[services.web]
command = ["sh", "-c", "echo up on $$SWARMTUI_NODE; while :; do sleep 1; done"]
stop_grace_period = "1s"
[services.web.deploy]
replicas = 4
restart_policy = { condition = "any", delay = "0s" }
"""


def live(cluster: RealCluster, trouble: Callable[[RealCluster], Any] = lambda cluster: None) -> None:
    """Run the commands. `trouble` is called once everything is running."""
    try:
        cluster.up(FILE)
        running(cluster, 4)
        cluster.run("kv", "put", "color", "green")
        trouble(cluster)
        assert cluster.run("kv", "get", "color").stdout.strip() == "green"
        cluster.run("kill", "leader")
        wait_for(lambda: _written(cluster, "blue"), "a write after the leader's death")
        running(cluster, 4)
        cluster.run("heal")
        cluster.run("service", "scale", "web=5")
        running(cluster, 5)
        assert "up on n" in cluster.run("logs", "web").stdout
        cluster.run("restart", "n4")
        running(cluster, 5)
        cluster.run("down")
        cluster.run("up", "-d")
        assert cluster.run("kv", "get", "color").stdout.strip() == "blue"
        running(cluster, 5)
        cluster.run("down", "--volumes")
        assert not cluster.data.exists()
    finally:
        ended(cluster)


def running(cluster: RealCluster, count: int) -> None:
    def is_running() -> bool:
        tasks = cluster.run("service", "ps", "web", "--format", "json").json
        states = [task["CurrentState"].split()[0] for task in tasks if task["DesiredState"] == "Running"]
        return states == ["Running"] * count

    wait_for(is_running, f"{count} running tasks")


def _written(cluster: RealCluster, value: str) -> bool:
    return cluster.run("kv", "put", "color", value, expect=None).returncode == 0
