"""A failure on a real cluster can be examined afterwards, from the journals and from a recording."""

import gzip
import re
import signal
import subprocess
import sys
import time

import pytest

from swarmtui.client.discovery import read_manifest
from swarmtui.client.journals import fetch_journals
from swarmtui.console.history.journals import prepend_journals
from swarmtui.console.history.travel import Travel
from swarmtui.console.model.fold import Model
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.observations import HostSeen
from swarmtui.datadir.output_directory import journal_directory
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = pytest.mark.cluster

FILE = """
[cluster]
name = "history"
managers = 3
workers = 0

[services.web]
command = ["sleep", "3600"]
environment = { PASSWORD = "hunter2" }
"""


def journal(cluster: RealCluster, node: str = "") -> str:
    return (journal_directory(cluster.data, node) / "journal.jsonl").read_text()


@pytest.mark.slow
def test_the_journals_let_a_later_console_go_back_to_a_failure(cluster: RealCluster) -> None:
    cluster.up(FILE)
    old = cluster.leader()
    cluster.write_many([("colour", "green")])
    wait_for(lambda: "put colour = green" in journal(cluster, old), "the entry in the journal")
    cluster.run("kill", old)
    wait_for(lambda: '"killed"' in journal(cluster), "the fault in the journal")
    assert "hunter2" not in journal(cluster)

    async def afterwards(client):
        return await fetch_journals(client.host, client.manifest), [e async for e in client.events(follow=False)]

    journals, events = cluster.ask(afterwards)
    assert any(event.node == old and event.data.get("role") == "leader" for event in events)
    assert len({(event.node, event.seq) for event in events}) == len(events)

    manifest = read_manifest(cluster.data)
    travel = Travel(Model(manifest), time.time)
    travel.timeline.add(HostSeen(None), time.time())
    list(prepend_journals(travel.timeline, manifest, journals, time.time()))
    travel.go_to(f"fault kill {old}")
    then = travel.hold()
    assert then.snapshot.node(old).condition is NodeCondition.KILLED
    assert then.snapshot.service("web") is not None
    assert "put colour = green" in str(then.log.nodes[old].lines)
    travel.go_to(f"{old} election candidate of term")
    while travel.hold().event.node != old or travel.hold().event.data.get("role") != "candidate":
        travel.step_to_event(-1)
    assert travel.hold().snapshot.node(old).condition is NodeCondition.CANDIDATE


@pytest.mark.release
@pytest.mark.slow
@pytest.mark.parametrize("ending", [signal.SIGINT, signal.SIGHUP, signal.SIGKILL])
def test_a_recording_is_replayed_without_its_cluster(cluster: RealCluster, ending: int) -> None:
    cluster.up(FILE)
    file = cluster.directory / "a.rec"
    at_fault = ("replay", "a.rec", "--at", "n3 is killed")
    words = [sys.executable, "-m", "swarmtui", "record", "a.rec"]
    with subprocess.Popen(words, cwd=cluster.directory, env=cluster.environment) as recorder:
        try:
            wait_for(lambda: "HEALTHY" in cluster.run("replay", "a.rec", expect=None).stdout, "a picture")
            cluster.run("service", "update", "-d", "--env-add", "TOKEN=hunter2", "web")
            cluster.run("kill", "--yes", "n3")
            wait_for(lambda: "n3 is killed" in cluster.run("replay", "a.rec", "--events").stdout, "the fault")
            wait_for(lambda: "✗ n3" in cluster.run(*at_fault).stdout, "the killed node")
        finally:
            recorder.send_signal(ending)
    cluster.run("down", "--volumes")
    frame = cluster.run(*at_fault)
    assert re.search(r"✗ n3 .* killed", frame.stdout)
    assert ("truncated" in frame.stderr) == (ending == signal.SIGKILL)
    if ending == signal.SIGINT:
        assert recorder.returncode == 0
        assert b"hunter2" not in gzip.decompress(file.read_bytes())
