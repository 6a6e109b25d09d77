"""Expired certificates, clock changes and leaked connections do not lock users out of a cluster."""

import contextlib
import json
import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
import trio

from swarmtui.util.descriptors import raise_limit
from swarmtui.wire.certificates import load_credentials
from swarmtui.wire.connection import Connection
from swarmtui.wire.dial import TooManyConnections, dial
from tests.support.certificates import identity_of_pem
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import BARE, RealCluster, is_whole

pytestmark = pytest.mark.cluster

MOVED_CLOCK = Path(__file__).with_name("moved_clock")
DAY_S = 86_400.0


class Clock:
    """The wall clock of all processes of one cluster."""

    def __init__(self, cluster: RealCluster) -> None:
        self.file = cluster.directory / "clock"
        self.move(0)
        path = os.pathsep.join((str(MOVED_CLOCK), cluster.environment["PYTHONPATH"]))
        cluster.environment |= {"PYTHONPATH": path, "MOVED_CLOCK": str(self.file)}

    def move(self, days: float) -> None:
        new = self.file.with_suffix(".new")
        new.write_text(str(days * DAY_S))
        new.replace(self.file)


def ends(cluster: RealCluster) -> list[float]:
    files = [cluster.private / "admin.pem", cluster.private / "host.pem", *cluster.private.glob("nodes/*/node.pem")]
    return [identity_of_pem(file.read_bytes()).until for file in files]


TICKER = """
[cluster]
name = "long"
managers = 3

[services.ticker]
command = ["python", "-m", "swarmtui.demo.ticker"]
"""


@pytest.mark.release
def test_a_cluster_renews_its_certificates_when_the_clock_jumps_either_way(cluster: RealCluster) -> None:
    """The clock jumps forward by 100 days, and then back to before the cluster was created."""
    clock = Clock(cluster)
    cluster.up(TICKER)
    cluster.wait_running("ticker", 1)
    first = ends(cluster)
    for days in (100, -8_000):
        clock.move(days)
        cluster.run("kv", "put", "days", f"moved by {days}")
        assert "HEALTHY" in cluster.run("status").stdout
        wait_for(
            lambda before=first: all(a != b for a, b in zip(before, ends(cluster), strict=True)), "new certificates"
        )
        first = ends(cluster)
        cluster.run("restart", "n1")
        wait_for(lambda: is_whole(cluster), "n1 back")
        assert cluster.run("kv", "get", "days").stdout.strip() == f"moved by {days}"
        ticks = cluster.run("kv", "ls").stdout
        wait_for(lambda seen=ticks: cluster.run("kv", "ls").stdout != seen, "a task that writes")
    clock.move(300)
    cluster.run("down")
    wait_for(lambda: not cluster.everything(), "the end of all")


FILES_MAX = 250  # the soft and hard limit of each process
LEAKED = 200  # more connections than that limit allows


@pytest.mark.release
def test_a_program_that_leaks_connections_locks_nobody_out(cluster: RealCluster) -> None:
    """The leaking program first has a task's certificate, and then an admin's."""
    (cluster.directory / "cluster.toml").write_text(BARE.format(name="test", managers=3, workers=0))
    limited = f'ulimit -n {FILES_MAX} && exec "$0" -m swarmtui up -d'
    up = ["/bin/sh", "-c", limited, sys.executable]
    subprocess.run(up, cwd=cluster.directory, env=cluster.environment, check=True, capture_output=True, timeout=90)
    before = {node["name"]: node["pid"] for node in cluster.status()["nodes"]}
    host = json.loads((cluster.data / "host.json").read_text())["address"]
    endpoints = [(node["address"], node["id"]) for node in cluster.status()["nodes"]] + [(host, "host")]
    raise_limit()

    async def leak(certificate: Path, check: Callable[[], None]) -> None:
        credentials = load_credentials(certificate, cluster.private / "ca" / "ca.pem")

        held: list[Connection] = []

        async def hold(address: str, id: str) -> None:
            with contextlib.suppress(TooManyConnections):  # no connection has been idle long enough to be evicted
                for _ in range(LEAKED):
                    held.append(await dial(address, credentials, id, timeout_s=30))  # noqa: PERF401

        async with trio.open_nursery() as nursery:
            for endpoint in endpoints:
                nursery.start_soon(hold, *endpoint)
        await trio.to_thread.run_sync(check)
        for connection in held:
            await connection.aclose()

    def all_is_well() -> None:
        assert "HEALTHY" in cluster.run("status").stdout
        cluster.run("kv", "put", "color", "green")
        cluster.run("heal")
        assert {node["name"]: node["pid"] for node in cluster.status()["nodes"]} == before

    trio.run(leak, cluster.private / "nodes" / "n1" / "task.pem", all_is_well)

    def all_is_well_and_ends() -> None:
        all_is_well()
        cluster.run("down")

    trio.run(leak, cluster.private / "admin.pem", all_is_well_and_ends)
    wait_for(lambda: not cluster.everything(), "the end of all")
