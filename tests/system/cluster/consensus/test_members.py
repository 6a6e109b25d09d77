"""Nodes join, leave, change roles and change addresses in a running cluster, during writes and leader failures."""

import json
import shutil
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import trio

import swarmtui
from swarmtui.client import ClientError, Refused
from swarmtui.objects.records import Node
from swarmtui.raft.configuration import decode_configuration
from swarmtui.raft.entries import EntryKind
from swarmtui.storage.log import RaftStorage
from swarmtui.wire.node_calls import GetStatus, MayLeave, NodeReport
from swarmtui.wire.rules import NOT_LEADER
from tests.support.ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import FILE, RealCluster, is_whole

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


@pytest.fixture
def real(cluster: RealCluster) -> RealCluster:
    """Three managers, a worker and a service with four replicas. The tests change its members, so each has its own."""
    cluster.up(FILE.format(name="members", managers=3, workers=1, web=4))
    wait_for(lambda: is_whole(cluster), "a whole cluster")
    return cluster


@contextmanager
def writing(real: RealCluster) -> Iterator[list[str]]:
    """Write keys continuously while the body runs, then check that every acknowledged write is present."""
    acknowledged: list[str] = []
    stop = threading.Event()
    failures: list[BaseException] = []

    async def write() -> None:
        async with swarmtui.connect(real.directory) as cluster:
            number = 0
            while not stop.is_set():
                number += 1
                await cluster.kv.put(f"written/{number}", str(number))
                acknowledged.append(f"written/{number}")

    def run() -> None:
        try:
            trio.run(write)
        except BaseException as error:
            failures.append(error)

    writer = threading.Thread(target=run)
    writer.start()
    try:
        yield acknowledged
        before = len(acknowledged)
        wait_for(lambda: failures or len(acknowledged) > before, "a write after all that")
    finally:
        stop.set()
        writer.join()
    assert not failures, failures

    async def written(cluster: swarmtui.Cluster) -> set[str]:
        return {pair.id for pair in await cluster.kv.list("written/")}

    assert set(acknowledged) <= real.ask(written)


def voters(real: RealCluster) -> set[str]:
    """Return the names of the leader's voters, or an empty set if no leader can be reached."""

    async def ask(cluster: swarmtui.Cluster) -> set[str]:
        try:
            leader = (await cluster.status()).leader
            if leader is None:
                return set()
            report = await cluster.ask(leader, GetStatus())
        except ClientError:
            return set()
        assert isinstance(report, NodeReport)
        return {name for _, name in report.voters}

    return real.ask(ask)


def record(real: RealCluster, name: str) -> Node:
    return real.ask(lambda cluster: cluster.nodes.inspect(name))


def add_fourth_manager(real: RealCluster) -> None:
    real.run("swarm", "join", "--role", "manager")
    wait_for(lambda: is_whole(real), "a whole cluster")


def pids(real: RealCluster, service: str, count: int) -> dict[str, int]:
    return {name: task.pid for name, task in real.wait_running(service, count).items()}


def is_ready(real: RealCluster, name: str) -> bool:
    return record(real, name).status.state == "ready"


def events(real: RealCluster) -> str:
    return real.run("events", "--since", "2m", "--no-follow").stdout


@pytest.mark.any_user
def test_a_fourth_and_a_fifth_manager_join_under_writes(real: RealCluster):
    with writing(real):
        assert real.run("swarm", "join", "--role", "manager").stdout == "n5 joined the swarm as a manager.\n"
        real.run("swarm", "join", "--role", "manager", "--name", "n8", "--label", "zone=b")
        assert voters(real) == {"n1", "n2", "n3", "n5", "n8"}
    status = real.status()
    assert status["quorum"]["voters"] == 5
    assert [node["state"] for node in status["nodes"]].count("follower") == 4
    assert real.run("node", "ls", "--filter", "name=n8", "--format", "{{.ManagerStatus}}").stdout.strip() == "Reachable"


def test_promotion_and_demotion_leave_a_nodes_tasks_running(real: RealCluster):
    only_there = ("--replicas", "2", "--constraint", "node.hostname==n4")
    real.run("service", "create", "-d", "--name", "stays", *only_there, "--", "sleep", "3600")
    before, process = pids(real, "stays", 2), real.node("n4")["pid"]
    real.run("node", "promote", "n4")
    assert "n4" in voters(real)
    assert (pids(real, "stays", 2), real.node("n4")["pid"]) == (before, process)
    member = record(real, "n4").member_id
    real.run("node", "demote", "n4")
    assert "n4" not in voters(real)
    wait_for(lambda: real.node("n4")["state"] == "worker", "a worker")
    assert (pids(real, "stays", 2), real.node("n4")["pid"]) == (before, process)
    wait_for(lambda: not list((real.data / "nodes" / "n4").glob("raft*")), "its log forgotten")
    real.run("node", "promote", "n4")
    assert record(real, "n4").member_id != member
    assert (pids(real, "stays", 2), real.node("n4")["pid"]) == (before, process)
    real.run("node", "demote", "n4")


@pytest.mark.any_user
def test_the_leader_is_demoted_under_writes_and_removed(real: RealCluster):
    add_fourth_manager(real)
    leader = real.leader()
    with writing(real):
        assert real.run("node", "demote", leader).stdout == f"Manager {leader} demoted in the swarm.\n"
        assert real.leader() != leader
    assert "not down and can't be removed" in real.run("node", "rm", leader, expect=1).stderr
    real.run("swarm", "leave", leader)
    assert leader not in {node["name"] for node in real.status()["nodes"]}
    assert not (real.data / "nodes" / leader).exists()


def test_a_demotion_completes_after_the_leader_is_killed(real: RealCluster):
    """The next leader completes the demotion."""
    add_fourth_manager(real)
    leader = real.leader()
    victim = real.followers()[0]
    with writing(real):
        real.run("node", "demote", "-d", victim)
        real.run("kill", leader)
        wait_for(lambda: victim not in (voters(real) or {victim}), "the demotion by another leader")
        wait_for(lambda: record(real, victim).role == "worker", "a worker")
    real.run("start", leader)
    wait_for(lambda: is_whole(real), "a whole cluster")
    real.run("node", "promote", victim)


def test_the_suggested_commands_replace_a_manager_with_a_lost_directory(real: RealCluster):
    lost = real.followers()[0]
    real.run("kill", lost)
    shutil.rmtree(real.data / "nodes" / lost)
    said = real.run("start", lost, expect=1).stderr
    commands = f"swarmtui node rm --force {lost} && swarmtui swarm join --role manager --name {lost}"
    assert commands in said
    before = record(real, lost).id
    for command in commands.split(" && "):
        real.run(*command.split()[1:])
    assert record(real, lost).id != before
    assert lost in voters(real)
    wait_for(lambda: is_whole(real), "a whole cluster")


def test_a_demoted_manager_with_its_old_directory_becomes_a_worker_without_an_election(
    real: RealCluster, tmp_path: Path
):
    add_fourth_manager(real)
    removed = real.followers()[0]
    directory = real.data / "nodes" / removed
    real.run("kill", removed)
    shutil.copytree(directory, tmp_path / "kept")
    real.run("node", "demote", removed)
    term = real.status()["term"]
    shutil.rmtree(directory)
    shutil.copytree(tmp_path / "kept", directory)
    with writing(real):
        real.run("start", removed)
        wait_for(lambda: real.node(removed)["state"] == "worker" and is_ready(real, removed), "a worker")
        assert real.status()["term"] == term
    assert f"{removed} is no longer a manager" in events(real)
    real.run("node", "promote", removed)


def test_managers_move_to_other_addresses_and_the_cluster_heals(cluster: RealCluster):
    cluster.up(managers=3, workers=1)
    moved = cluster.followers()[0]
    assert "stop it first" in cluster.run("node", "update", "--address", "auto", moved, expect=1).stderr
    before = cluster.node(moved)["address"]
    cluster.run("stop", moved)
    cluster.run("node", "update", "--address", "auto", moved)
    cluster.run("start", moved)
    address = cluster.node(moved)["address"]
    assert address != before
    wait_for(lambda: is_whole(cluster), "a whole cluster")
    wait_for(lambda: address in _member_addresses(cluster), "its seat moved")

    # Edit all addresses while the cluster is down, so that no log has a valid one.
    cluster.run("down")
    for name in ("n1", "n2", "n3"):
        path = cluster.data / "nodes" / name / "node.json"
        birth = json.loads(path.read_text())
        for node in birth["manifest"]["nodes"]:
            if node["name"] == name:
                node["address"] = f"127.0.0.1:{free_port()}"
        path.write_text(json.dumps(birth))
    cluster.run("up", "-d")
    wait_for(lambda: is_whole(cluster), "a whole cluster")
    addresses = {node["address"] for node in cluster.status()["nodes"] if node["role"] == "manager"}
    assert address not in addresses
    wait_for(lambda: set(_member_addresses(cluster)) == addresses, "every seat moved")


def test_a_manager_whose_port_is_taken_finds_another_without_a_quorum(cluster: RealCluster):
    """The fix that `up` suggests must not need the quorum that the taken port prevents."""
    with socket.create_server(("127.0.0.1", free_port())) as other:
        taken = f"127.0.0.1:{other.getsockname()[1]}"
        file = f'[cluster]\nname = "taken"\nmanagers = 1\n[nodes.n1]\naddress = "{taken}"\n'
        (cluster.directory / "cluster.toml").write_text(file)
        refused = cluster.run("up", "-d", expect=1).stderr
        assert f"n1 cannot listen on {taken}: another program is using the port" in refused
        assert "swarmtui node update --address auto n1" in refused
        cluster.run("node", "update", "--address", "auto", "n1")
        cluster.run("start", "n1")
        assert cluster.leader() == "n1"


def _member_addresses(real: RealCluster) -> list[str]:
    """Return the addresses in the latest configuration entry, read from a copy of the running leader's log."""
    leader = real.leader()
    copied = real.directory / "copied"
    shutil.rmtree(copied, ignore_errors=True)
    shutil.copytree(real.data / "nodes" / leader / "raft", copied)
    storage = RaftStorage.open(copied, record(real, leader).member_id)
    storage.close()
    newest = [entry.data for entry in storage.restored.entries if entry.kind is EntryKind.CONFIGURATION][-1]
    return [member.address for member in decode_configuration(newest).members]


@pytest.mark.any_user
def test_a_follower_leaves_it_to_the_leader_to_decide_on_a_demotion(real: RealCluster):
    follower = real.followers()[0]

    async def refusal(client: swarmtui.Cluster) -> str:
        with pytest.raises(Refused) as refused:
            await client.ask(follower, MayLeave("any"))
        return refused.value.rule

    assert real.ask(refusal) == NOT_LEADER
