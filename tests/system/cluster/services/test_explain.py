"""`explain`, `drain --order start-first` and `service rebalance` on real nodes."""

import subprocess
import sys
import urllib.request

import pytest
import trio

from swarmtui.explain.events import explain_event
from swarmtui.explain.facts import Facts
from tests.support.ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = pytest.mark.cluster

FILE = """
[cluster]
name = "why"
managers = 3
[raft]
election_timeout = "3s"
"""


def explained(real: RealCluster, *words: str) -> str:
    return " ".join(real.run("explain", *words).stdout.split())


@pytest.mark.slow
def test_explain_shows_the_votes_the_replicas_and_the_schedulers_counts(cluster: RealCluster):
    cluster.up(FILE)
    cluster.ask(lambda client: client.services.create("web", command=["sleep", "3600"]))
    cluster.wait_running("web", 1)
    assert "chosen for web.1 (it had 0 own, 0 in total)" in explained(cluster, "web")
    old = cluster.leader()
    cluster.ask(lambda client: client.host.power(old, "kill"))
    new = cluster.leader()
    (voter,) = {"n1", "n2", "n3"} - {old, new}
    index = cluster.ask(lambda client: client.kv.put("colour", b"green"))
    assert f"on disk at {' and '.join(sorted((new, voter)))}" in explained(cluster, str(index))
    assert f"; {voter} voted for it. Including its own, that is 2 of 3 votes" in explained(cluster)
    assert f"it voted for {new}" in explained(cluster, voter)


@pytest.mark.slow
def test_an_entry_of_an_earlier_term_is_explained_as_committed_indirectly(cluster: RealCluster):
    cluster.up(FILE)
    leader = cluster.leader()
    others = sorted({"n1", "n2", "n3"} - {leader})
    cluster.run("pace", "100")
    cluster.run("partition", leader)
    assert "not acknowledged yet" in cluster.run("offer", leader, "colour", "red").stdout
    log = cluster.run("raft", "log", leader, "--format", "json").json
    (index,) = [str(entry["index"]) for entry in log if "colour = red" in entry["text"]]
    cluster.run("kill", "-y", leader, *others)
    cluster.run("pace", "1")
    cluster.run("heal", leader, others[0])  # only the longer log can win
    wait_for(lambda: f"{leader} committed it indirectly" in explained(cluster, index), "the commit")


@pytest.mark.release
def test_after_a_partition_the_lost_write_is_named_and_every_event_has_an_answer(cluster: RealCluster):
    cluster.up(FILE)
    old = cluster.leader()

    async def write_in_vain(client) -> None:
        await client.kv.put("kept", b"1")
        await client.host.partition([[old], sorted({"n1", "n2", "n3"} - {old})])
        with trio.move_on_after(1):
            await client.kv.put("lost", b"1")

    cluster.ask(write_in_vain)
    wait_for(lambda: cluster.leader() != old, "another leader")
    assert "it reached only 1 of 3 voters, itself included; it needs 2" in explained(cluster, "event", "lost contact")
    cluster.run("heal")
    wait_for(lambda: "put lost = 1" in explained(cluster), "the repair")
    for words, code in (
        (["term", "x"], 2),
        (["0"], 2),
        (["9" * 30], 2),
        (["term"], 2),
        (["event", "zzz"], 1),
        (["n9"], 1),
    ):
        cluster.run("explain", *words, expect=code)

    async def everything(client) -> Facts:
        events = [event async for event in client.events(follow=False)]
        return Facts(0.0, (await client.records("node")).records, events)

    facts = cluster.ask(everything)
    assert all(explain_event(event, facts).rules for event in facts.events)
    cluster.run("kill", "-y", "n1", "n2", "n3")
    assert f"{old} discarded" in explained(cluster, "event", "truncated")


@pytest.mark.release
def test_no_request_fails_in_a_start_first_drain_and_the_next_leader_ends_a_rebalance(cluster: RealCluster):
    port = free_port()
    cluster.up(FILE)
    program = ("--", "sh", "-c", 'sleep 2; exec "$0" -m swarmtui.demo.web', sys.executable)
    check = ("--health-cmd", "python -c \"import socket; socket.create_connection(('127.0.0.1', $PORT))\"")
    cluster.run(
        "service", "create", "--name", "web", "-p", f"{port}:auto", *check, "--health-start-period", "60s", *program
    )
    node = cluster.wait_running("web", 1)["web.1"].node
    order = [*cluster.command, "drain", "--order", "start-first", node]
    with subprocess.Popen(order, cwd=cluster.directory, env=cluster.environment) as drain:

        def answered_to_the_end() -> bool:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}") as answer:
                assert b"web.1" in answer.read()
            return drain.poll() is not None

        wait_for(answered_to_the_end, "the drain")
    assert drain.returncode == 0
    assert cluster.running("web")["web.1"].node != node

    cluster.run("service", "create", "--name", "idle", "--replicas", "6", "--update-delay", "4s", "--", "sleep", "3600")
    cluster.run("activate", node)
    before = cluster.running("idle")
    planned = cluster.run("service", "rebalance", "--dry-run", "--format", "json", "idle").json
    assert ([move["To"] for move in planned], cluster.running("idle")) == ([node, node], before)
    cluster.run("service", "rebalance", "-d", "idle")
    cluster.run("raft", "transfer")
    names = {move["Name"] for move in planned}
    wait_for(
        lambda: {name for name, task in cluster.running("idle").items() if task.node == node} == names, "both moves"
    )
