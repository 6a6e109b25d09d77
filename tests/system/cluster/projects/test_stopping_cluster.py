"""`up` and `run` do not mistake a cluster that is stopping for a running one, and clients know how long it may take."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from swarmtui.datadir.host_info import running_host
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import PATIENCE_S, RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

# After SIGTERM, `db` creates the file `stopping` and keeps running until the test creates `may-stop`.
DB = """trap 'touch stopping; until [ -e may-stop ]; do sleep 0.05; done; exit' TERM
echo started >> starts
while :; do sleep 0.05; done
"""
PROJECT = """
[cluster]
name = "shop"
managers = 1
[services.db]
command = ["sh", "db.sh"]
healthcheck = { test = ["CMD", "test", "-e", "starts"] }
stop_grace_period = "60s"
[services.web]
command = ["sleep", "3600"]
depends_on = ["db"]
"""


@pytest.fixture
def shop(cluster: RealCluster) -> Iterator[RealCluster]:
    (cluster.directory / "db.sh").write_text(DB)
    (cluster.directory / "cluster.toml").write_text(PROJECT)
    yield cluster
    (cluster.directory / "may-stop").touch()


@contextmanager
def in_background(real: RealCluster, *words: str) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen(
        [*real.command, *words],
        cwd=real.directory,
        env=real.environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as process:
        try:
            yield process
        finally:
            process.kill()


def assert_succeeds(process: subprocess.Popen[str]) -> str:
    output, errors = process.communicate(timeout=PATIENCE_S)
    assert process.returncode == 0, errors
    return output


def test_up_is_refused_while_the_cluster_is_stopping(shop: RealCluster) -> None:
    shop.run("up", "-d")
    with in_background(shop, "down") as down:
        wait_for((shop.directory / "stopping").exists, "the stop signal")
        refused = shop.run("up", "-d", "db", expect=4)
        assert refused.stderr == "swarmtui: the cluster shop is stopping; try again when it is down\n"
        (shop.directory / "may-stop").touch()
        assert_succeeds(down)
    assert "2 tasks running" in shop.run("up", "-d").stdout


def test_a_stopping_host_announces_a_limit_that_covers_the_grace_periods_of_a_chain(shop: RealCluster) -> None:
    shop.run("up", "-d")
    with in_background(shop, "down") as down:
        wait_for((shop.directory / "stopping").exists, "the stop signal")
        assert running_host(shop.data).shutdown_limit_s > 10 + 60
        (shop.directory / "may-stop").touch()
        assert_succeeds(down)


@pytest.mark.release
def test_run_waits_while_an_earlier_run_stops_the_cluster_and_then_starts_it_again(shop: RealCluster) -> None:
    with in_background(shop, "run", "web", "--", "true") as first:
        wait_for((shop.directory / "stopping").exists, "the stop signal")
        with in_background(shop, "run", "web", "--", "cat", "starts") as second:
            assert second.stderr.readline() == "waiting for an earlier run to stop the cluster\n"
            (shop.directory / "may-stop").touch()
            assert_succeeds(first)
            assert assert_succeeds(second) == "started\nstarted\n"
