"""On a real cluster, the console's counts are those of a real client: live, in a recording and from the journals."""

import asyncio
import time
import urllib.request
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest

from swarmtui.client.recording_file import RecordingReader
from swarmtui.console.history.journals import prepend_journals
from swarmtui.console.history.timeline import Timeline
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.connection_history import ConnectionTotals
from swarmtui.console.model.observations import HostSeen
from tests.console.support.live_console import Console, run_console
from tests.console.support.recordings import loaded_replay
from tests.console.support.screen_helpers import costs_of
from tests.support.ports import free_port
from tests.support.waiting import PATIENCE_S
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [pytest.mark.cluster, pytest.mark.slow, pytest.mark.any_user]

FILE = """
[cluster]
managers = 3
workers = 0

[services.web]
command = ["python", "-m", "swarmtui.demo.web"]
ports = ["{port}:auto"]
deploy = {{ replicas = 3, update_config = {{ delay = "1s", monitor = "0s" }} }}
"""


@pytest.fixture
def site(tmp_path: Path) -> Iterator[tuple[RealCluster, int]]:
    real = RealCluster(tmp_path)
    port = free_port()
    real.up(FILE.format(port=port))
    yield real, port
    ended(real)


def request(port: int) -> str:
    """Return the name of the task that answered."""
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=PATIENCE_S) as response:
        return response.read().decode().split()[0]


def all_connections(snapshot: ClusterSnapshot) -> ConnectionTotals:
    result = ConnectionTotals()
    for services in snapshot.connections.values():
        result = result.followed_by(services["web"])
    return result


def test_the_counts_agree_with_a_client_through_an_update_and_a_lost_quorum(site, tmp_path: Path) -> None:
    real, port = site
    answers = Counter[str]()

    async def visit(times: int) -> None:
        for _ in range(times):
            answers[await asyncio.to_thread(request, port)] += 1

    async def update(console: Console) -> None:
        command = asyncio.create_task(asyncio.to_thread(real.run, "service", "update", "--env-add", "V=2", "web"))
        while not command.done():
            await visit(1)
            await asyncio.sleep(0.02)
        await command
        snapshot = await console.until(
            "all counts", lambda now: all_connections(now).accepted == answers.total() and now
        )
        updating = [services["web"] for services in snapshot.connections.values()]
        updating = [second for second in updating if second.to_old or second.to_new]
        assert updating[0].to_old > updating[0].to_new
        assert updating[-1].to_new / updating[-1].accepted > updating[0].to_new / updating[0].accepted

    async def scene(console: Console) -> None:
        state = console.app.state
        assert not console.snapshot.has_connections
        await update(console)
        state.recorder.start(tmp_path / "outage.rec", time.time())
        await asyncio.to_thread(real.run, "kill", "--yes", "n1", "n2")
        await console.until("the outage", lambda snapshot: snapshot.quorum.health.stops_writes and snapshot.banner)
        await visit(20)
        cost = ["web: 20 connections, none failed"]
        await console.until("the cost", lambda snapshot: costs_of(snapshot, "n1") == cost)
        assert all_connections(console.snapshot).accepted == answers.total()

        await asyncio.to_thread(real.run, "kill", "--yes", "n3")
        await console.until("the closed port", lambda snapshot: all_connections(snapshot).was_closed)
        with pytest.raises(OSError, match="refused"):
            request(port)
        state.recorder.stop()

        now = time.time()
        from_journals = Timeline(state.model.manifest)
        from_journals.add(HostSeen(None), now)
        list(prepend_journals(from_journals, state.model.manifest, await state.backend.fetch_journals(), now))
        recorded = loaded_replay(RecordingReader(tmp_path / "outage.rec")).timeline
        for timeline in (from_journals, recorded):
            snapshot = timeline.state_at(now - 0.001)[0].snapshot(now)
            assert all_connections(snapshot).accepted == answers.total()
            assert costs_of(snapshot, "n1 n2 killed") == cost

    run_console(real, scene)
