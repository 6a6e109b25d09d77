"""A slow disk must not stall the leader's heartbeats or the host's published ports, so neither loop waits for it."""

import os
from pathlib import Path

import pytest

pytestmark = [pytest.mark.cluster, pytest.mark.slow]
WATCHED_DISK = Path(__file__).with_name("watched_disk")
WITH_A_VOLUME = """
[cluster]
managers = 1

[services.db]
command = ["sleep", "600"]
volumes = ["data:/data"]

[volumes.data]
"""


@pytest.mark.release
def test_tasks_and_changes_of_membership_use_the_disk_outside_the_event_loops(cluster):
    calls = cluster.directory / "disk-calls"
    cluster.environment["DISK_CALLS"] = str(calls)
    cluster.environment["PYTHONPATH"] += os.pathsep + str(WATCHED_DISK)
    cluster.up(WITH_A_VOLUME)
    host = cluster.ask(lambda client: client.host.report())
    calls.touch()
    for line in (
        "restart db",
        "service rm db",
        "swarm join",
        "node promote n2",
        "node demote n2",
        "node rm --force n2",
    ):
        cluster.run(*line.split())
    lines = calls.read_text().splitlines()
    assert any(line.startswith(f"{host.pid} change") for line in lines), "the host's calls were not recorded"
    assert [line for line in lines if line.startswith((f"{host.pid} sync", f"{host.nodes[0].pid} "))] == []
