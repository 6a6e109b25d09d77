"""How `client.status` combines the answers of the nodes and the host."""

import socket
import time

import attrs
import pytest
import trio

from swarmtui.client import NoHost, connect
from swarmtui.client.routing import links
from swarmtui.client.routing.connections import CALL_TIMEOUT_S
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.operations import Create, Transaction, Update
from swarmtui.objects.records import Node, Service, Task, TaskStatus
from swarmtui.objects.specs import ReplicatedMode, ServiceSpec
from swarmtui.objects.states import NodeState, TaskState
from swarmtui.wire.dial import dial
from swarmtui.wire.host_calls import FaultReport, Power
from tests.client.fake_swarm import MANAGERS, connected, node_id, register_as_host

FIELDS = (
    "cluster",
    "name",
    "term",
    "leader",
    "quorum",
    "stale",
    "nodes",
    "services",
    "tasks",
    "faults",
    "ports",
    "cuts",
)
NODE_FIELDS = (
    "name", "id", "address", "pid", "role", "state", "term", "commit", "applied", "last", "availability", "status",
    "disk", "why", "pre_vote", "removed", "refuses_writes",
)  # fmt: skip


@pytest.fixture(autouse=True)
def long_timeouts(monkeypatch, request):
    """Lengthen the timeouts for a busy machine, except in tests with "silence" in their name."""
    if "silence" not in request.node.name:
        monkeypatch.setattr("swarmtui.client.status.STATUS_TIMEOUT_S", 10.0)
        monkeypatch.setattr("swarmtui.client.status.NO_LEADER_TIMEOUT_S", 10.0)


def states(status) -> dict[str, str]:
    return {node.name: node.state for node in status.nodes}


async def test_the_status_of_a_healthy_cluster_has_all_fields(world, cluster, virtual_network):
    status = await cluster.status()
    assert tuple(attrs.asdict(status)) == FIELDS
    assert tuple(attrs.asdict(status)["nodes"][0]) == NODE_FIELDS
    assert (status.cluster, status.name, status.term, status.leader) == (world.manifest.id, "test", 3, "n1")
    assert attrs.asdict(status.quorum) == {"voters": 5, "needed": 3, "reachable": 5, "held": True, "known": True}
    assert not status.stale
    assert states(status) == {**dict.fromkeys(MANAGERS, "follower"), "n1": "leader", "n6": "worker"}
    leader, worker = status.nodes[0], status.nodes[5]
    assert (leader.pid, leader.applied, leader.last, leader.status, leader.availability) == (
        1001, world.store.index, world.store.index + 1, "ready", "active",
    )  # fmt: skip
    assert (worker.pid, worker.term, worker.commit, worker.role) == (1006, None, None, "worker")


async def test_a_disk_problem_appears_in_its_nodes_row(world, cluster, virtual_network):
    world.nodes["n2"].disk = "n2's disk has 5 bytes free, 67108864 are kept in reserve; free some space"
    status = await cluster.status()
    assert [node.disk for node in status.nodes[:3]] == ["", world.nodes["n2"].disk, ""]


async def test_services_and_tasks_are_counted(world, cluster, virtual_network):
    service = Service(id="s", spec=ServiceSpec("web", mode=ReplicatedMode(3)))
    world.apply(encode(Transaction((Create(service),))))
    for number, state in enumerate((TaskState.RUNNING, TaskState.RUNNING, TaskState.FAILED)):
        task = Task(id=f"t{number}", service_id="s", service_name="web", slot=1, status=TaskStatus(state))
        world.apply(encode(Transaction((Create(task),))))
    status = await cluster.status()
    assert status.tasks == {"failed": 1, "running": 2}
    assert [(one.name, one.running, one.wanted) for one in status.services] == [("web", 2, 3)]


async def test_tasks_on_a_down_node_count_as_lost(world, cluster, virtual_network):
    node = world.store.get(Node, node_id("n2"))
    down = attrs.evolve(node, status=attrs.evolve(node.status, state=NodeState.DOWN))
    service = Service(id="s", spec=ServiceSpec("web", mode=ReplicatedMode(4)))
    world.apply(encode(Transaction((Update(down, version=node.version), Create(service)))))
    for number, (name, desired) in enumerate(
        (("n1", TaskState.RUNNING), ("n1", TaskState.SHUTDOWN), ("n2", TaskState.RUNNING), ("n2", TaskState.SHUTDOWN))
    ):
        status = TaskStatus(TaskState.RUNNING)
        task = Task(
            id=f"t{number}",
            service_id="s",
            service_name="web",
            node_id=node_id(name),
            desired_state=desired,
            status=status,
        )
        world.apply(encode(Transaction((Create(task),))))
    status = await cluster.status()
    assert status.tasks == {"lost": 2, "running": 1, "stopping": 1}
    assert [(one.name, one.running, one.wanted) for one in status.services] == [("web", 1, 4)]


async def test_without_a_leader_the_best_connected_manager_sets_the_reachable_count(world, virtual_network):
    await world.start(leader="")
    for name in ("n3", "n4", "n5"):
        await world.nodes[name].die()
    for name in ("n1", "n2"):
        world.nodes[name].heard = ("n1", "n2")
        world.nodes[name].role = "pre-candidate"
    async with connected(world) as cluster:
        status = await cluster.status()
    assert attrs.asdict(status.quorum) == {"voters": 5, "needed": 3, "reachable": 2, "held": False, "known": True}
    assert (status.leader, status.stale) == (None, True)
    assert (states(status)["n1"], states(status)["n3"]) == ("candidate", "down")


async def test_a_leader_without_a_quorum_is_not_shown_as_the_leader(world, virtual_network):
    await world.start()
    world.nodes["n1"].heard = ("n1", "n2")
    async with connected(world) as cluster:
        assert (await cluster.status()).leader is None
        world.nodes["n3"].role, world.nodes["n3"].term = "leader", 7
        world.nodes["n3"].heard = ("n3", "n4", "n5")
        status = await cluster.status()
    assert (status.leader, status.term, status.quorum.held, status.quorum.reachable) == ("n3", 7, True, 3)
    assert states(status)["n1"] == "leader"  # by its own report


async def test_of_two_leaders_the_one_with_the_later_term_wins(world, virtual_network):
    await world.start()
    world.nodes["n2"].role, world.nodes["n2"].term = "leader", 4
    async with connected(world) as cluster:
        assert (await cluster.status()).leader == "n2"


async def test_silence_of_one_node_shows_as_unknown_after_a_short_timeout(world, cluster, virtual_network):
    await cluster.status()
    world.nodes["n4"].fall_silent()
    world.nodes["n1"].heard = ("n1", "n2", "n3", "n5")
    started = time.monotonic()
    status = await cluster.status()
    assert 0.25 < time.monotonic() - started < CALL_TIMEOUT_S, "what a call waits by itself"
    assert states(status)["n4"] == "unknown"
    assert status.nodes[3].pid is None


async def test_silence_extends_the_timeout_until_the_leader_is_known(cluster, monkeypatch, virtual_network):
    monkeypatch.setattr("swarmtui.client.status.STATUS_TIMEOUT_S", 0.0)
    monkeypatch.setattr("swarmtui.client.status.NO_LEADER_TIMEOUT_S", 10.0)
    status = await cluster.status()
    assert (status.leader, status.quorum.held, status.stale) == ("n1", True, False)


async def test_one_follower_identifies_the_leader_despite_the_silence_of_the_rest(world, cluster, virtual_network):
    for name in ("n1", "n3", "n4", "n5"):
        world.nodes[name].fall_silent()
    status = await cluster.status()
    assert (status.leader, status.term) == ("n1", 3)
    assert attrs.asdict(status.quorum) == {"voters": 5, "needed": 3, "reachable": 3, "held": True, "known": True}
    assert [states(status)[name] for name in ("n1", "n2", "n3")] == ["leader", "follower", "unknown"]


async def test_a_manager_that_the_leader_reaches_is_a_follower_despite_its_silence(world, cluster, virtual_network):
    await cluster.status()
    world.nodes["n4"].fall_silent()
    assert states(await cluster.status())["n4"] == "follower"


async def test_silence_of_a_majority_leaves_the_quorum_unknown(world, monkeypatch, virtual_network):
    monkeypatch.setattr("swarmtui.client.status.NO_LEADER_TIMEOUT_S", 0.4)
    await world.start(leader="")
    for name in ("n3", "n4", "n5"):
        world.nodes[name].fall_silent()
    for name in ("n1", "n2"):
        world.nodes[name].heard = ("n1", "n2")
    async with connected(world) as cluster:
        quorum = (await cluster.status()).quorum
    assert (quorum.known, quorum.held, quorum.reachable) == (False, False, 2)


async def test_total_silence_during_slow_handshakes_extends_the_timeout(world, monkeypatch, virtual_network):
    monkeypatch.setattr("swarmtui.client.status.NO_LEADER_TIMEOUT_S", 0.05)
    monkeypatch.setattr("swarmtui.client.status.NO_ANSWER_TIMEOUT_S", 20.0)

    async def slow(*args, **options):
        await trio.sleep(0.3)
        return await dial(*args, **options)

    monkeypatch.setattr(links, "dial", slow)
    await world.start()
    async with connect(world.directory) as cluster:
        status = await cluster.status()
    assert (status.leader, status.quorum.held) == ("n1", True)


async def test_total_silence_of_a_running_cluster_leaves_everything_unknown(world, monkeypatch):
    monkeypatch.setattr("swarmtui.client.status.NO_ANSWER_TIMEOUT_S", 0.4)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        register_as_host(world.directory, f"127.0.0.1:{silent.getsockname()[1]}")
        await world.start()
        async with connected(world) as cluster:
            for node in world.nodes.values():
                node.fall_silent()
            status = await cluster.status()
    assert (status.leader, status.quorum.known, set(states(status).values())) == (None, False, {"unknown"})


async def test_the_host_decides_which_nodes_are_paused_down_or_stopped(world, cluster, virtual_network):
    await world.start_host()
    world.powers = {"n2": Power.PAUSED, "n3": Power.KILLED, "n4": Power.STOPPED, "n5": Power.RUNNING}
    world.faults = (FaultReport(1, "kill", "n3 was killed", 1.0, None, ("n3",)),)
    for name in ("n2", "n3", "n4", "n5"):
        await world.nodes[name].die()
    status = await cluster.status()
    found = states(status)
    assert [found[name] for name in ("n2", "n3", "n4", "n5")] == ["paused", "down", "stopped", "unknown"]
    assert status.faults == ("n3 was killed",)
    assert [node.pid for node in status.nodes[1:3]] == [7, 7]
    assert status.quorum.reachable == 2  # n1 still counts five, but the host knows that three are off


async def test_without_a_host_a_refused_connection_means_down(world, cluster, virtual_network):
    await world.nodes["n5"].die()
    assert states(await cluster.status())["n5"] == "down"


async def test_status_raises_no_host_if_nothing_is_running(world, virtual_network):
    async with connected(world) as cluster:
        with pytest.raises(NoHost, match="is not running"):
            await cluster.status()


async def test_status_omits_the_services_if_listing_them_times_out(world, cluster, monkeypatch, virtual_network):
    from swarmtui.wire.node_calls import ListRecords

    monkeypatch.setattr("swarmtui.client.status.OBJECTS_TIMEOUT_S", 0.05)
    world.nodes["n1"].ignores = (ListRecords,)
    with trio.fail_after(5):
        status = await cluster.status()
    assert (status.leader, status.stale, status.services) == ("n1", True, ())
    assert node_id("n1") == status.nodes[0].id
