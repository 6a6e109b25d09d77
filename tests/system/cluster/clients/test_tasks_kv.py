"""A task's certificate gives access to keys and locks, and to nothing else."""

import json
import shlex
import sys

import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = pytest.mark.cluster

FILE = """
[cluster]
name = "tasks"
managers = 3

[services.writer]
command = ["sh", "-c", '''{script}''']
"""

SWARMTUI = shlex.join([sys.executable, "-m", "swarmtui"])
SCRIPT = f"""
{SWARMTUI} kv put to-delete hello
{SWARMTUI} kv write --if finished=0 --delete to-delete from-task hello
{SWARMTUI} lock mine -- {SWARMTUI} kv put under-lock hello
{SWARMTUI} service ls 2> refused; echo $$? >> refused
{SWARMTUI} service create --name more -- true 2>> refused; echo $$? >> refused
{SWARMTUI} node update --availability drain n1 2>> refused; echo $$? >> refused
{SWARMTUI} kv put finished yes
sleep 300
"""


@pytest.mark.release
@pytest.mark.slow
def test_a_task_reads_and_writes_kv_and_nothing_else(cluster: RealCluster):
    cluster.up(FILE.format(script=SCRIPT))
    wait_for(lambda: cluster.ask(lambda client: client.kv.get("finished")), "what the task wrote")
    assert cluster.run("kv", "get", "from-task").stdout.strip() == "hello"
    assert cluster.run("kv", "get", "under-lock").stdout.strip() == "hello"
    refused = (cluster.directory / "refused").read_text()
    assert "a task can only read kv, not service" in refused
    assert "a task can only write kv, not service" in refused
    assert refused.splitlines()[1::2] == ["1", "1", "1"]
    assert "a task may only use the keys and locks of its cluster" in refused
    events = [json.loads(line) for line in cluster.run("events", "--no-follow", "--format", "json").stdout.splitlines()]
    assert any(event["kind"] == "refused" and "a task on n" in event["text"] for event in events)
    assert {row["Availability"] for row in cluster.run("node", "ls", "--format", "json").json} == {"Active"}
