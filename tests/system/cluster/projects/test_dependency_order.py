"""Real processes start and stop in dependency order, and `ps` shows what they are waiting for."""

import subprocess

import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = pytest.mark.cluster

LIFE = "trap 'echo {0} >> ended; exit 0' TERM; echo {0} >> begun; while :; do sleep 0.1; done"
FILE = f"""
[services.api]
command = ["sh", "-c", "{LIFE.format("api")}"]
depends_on.db = {{ condition = "service_healthy", restart = true }}
depends_on.migrate.condition = "service_completed_successfully"

[services.migrate]
command = ["sh", "-c", "echo migrate >> begun"]
depends_on.db.condition = "service_healthy"

[services.db]
command = ["sh", "-c", "{LIFE.format("db")}"]
healthcheck.test = "test -e ready"
"""


def lines(cluster: RealCluster, name: str) -> list[str]:
    path = cluster.directory / name
    return path.read_text().split() if path.exists() else []


@pytest.mark.slow
def test_services_start_after_what_they_depend_on_and_end_before_it(cluster: RealCluster) -> None:
    (cluster.directory / "cluster.toml").write_text(f"[cluster]\nmanagers = 1\n{FILE}")
    up = subprocess.Popen([*cluster.command, "up", "-d"], cwd=cluster.directory, env=cluster.environment)
    wait_for(lambda: lines(cluster, "begun") == ["db"], "db to begin")
    reason = "waits for db to be healthy and migrate to complete"
    wait_for(lambda: reason in cluster.run("ps").stdout, "the reason")
    assert f"api {reason}" in cluster.run("status").stdout

    (cluster.directory / "ready").touch()
    assert up.wait(60) == 0
    assert lines(cluster, "begun") == ["db", "migrate", "api"]

    cluster.run("restart", "db")
    wait_for(lambda: lines(cluster, "begun")[3:] == ["db", "api"], "all to be there again")
    assert sorted(lines(cluster, "ended")) == ["api", "db"]

    cluster.wait_running("api", 1)
    cluster.run("down")
    assert lines(cluster, "ended")[2:] == ["api", "db"]
