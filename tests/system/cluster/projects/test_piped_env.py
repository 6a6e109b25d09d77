"""Processes get what a command has read from a `.env` that is a named pipe, although its writer is gone by then."""

import os
from threading import Thread

import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


def fill_once(cluster: RealCluster, token: str) -> None:
    Thread(target=(cluster.directory / ".env").write_text, args=(f"TOKEN={token}\n",), daemon=True).start()


def test_processes_get_the_last_content_of_the_pipe_until_the_cluster_is_down(cluster: RealCluster) -> None:
    (cluster.directory / "Procfile").write_text('web: echo "$TOKEN" >> seen; exec sleep 1000')
    os.mkfifo(cluster.directory / ".env")
    seen = cluster.directory / "seen"

    fill_once(cluster, "first-token")
    cluster.run("up", "-d")
    fill_once(cluster, "second-token")
    cluster.run("restart", "web")
    fill_once(cluster, "third-token")
    cluster.run("run", "web", "sh", "-c", 'echo "$TOKEN" >> seen')
    cluster.run("restart", "web")
    expected = ["first-token", "second-token", "third-token", "third-token"]
    wait_for(lambda: seen.read_text().split() == expected, "the tokens")

    cluster.run("down")
    files = [path for path in (cluster.directory / ".swarmtui").rglob("*") if path.is_file()]
    assert [path for path in files if b"-token" in path.read_bytes()] == []
