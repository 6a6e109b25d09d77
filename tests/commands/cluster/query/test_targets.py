"""Resolving arguments to nodes, services and tasks."""

import attrs
import pytest

from swarmtui.commands.cluster.query.targets import (
    AmbiguousTarget,
    NodeTarget,
    ServiceTarget,
    TargetKind,
    TaskTarget,
    UnknownTarget,
    find_node,
    find_service,
    resolve,
)
from swarmtui.objects.operations import Create
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.specs import GlobalMode, ReplicatedMode, ServiceSpec
from swarmtui.objects.states import TaskState
from tests.commands.fakes import FakeCluster


@pytest.fixture
def busy(cluster: FakeCluster) -> FakeCluster:
    for id, name, mode in (
        ("svc0web", "web", ReplicatedMode(2)),
        ("svc0api", "api", ReplicatedMode(1)),
        ("g", "agent", GlobalMode()),
    ):
        cluster.write(Create(Service(id=id.ljust(25, "0"), spec=ServiceSpec(name, mode=mode))))
    cluster.run_services()
    for task in cluster.store.all(Task):
        if task.service_name == "agent":
            moved = attrs.evolve(task, id=f"g{task.slot}".ljust(25, "q"), slot=0)
            cluster.write(Create(moved))
    return cluster


async def test_targets_resolve_by_name_id_prefix_and_role(busy):
    view = await busy.view()
    assert resolve("n2", view).name == "n2"
    assert resolve(busy.manifest.nodes[1].id, view).name == "n2"
    assert resolve("node2", view).name == "n2"
    assert resolve("leader", view).name == "n1"
    assert resolve("follower", view).name == "n2"
    assert resolve("worker", view).name == "n4"
    assert isinstance(resolve("web", view), ServiceTarget)
    assert isinstance(resolve("svc0w", view), ServiceTarget)
    task = resolve("web.2", view)
    assert isinstance(task, TaskTarget)
    assert (task.task.slot, task.node_name, task.name) == (2, "n2", "web.2")
    assert resolve(task.id, view) == task
    assert resolve("agent.n3", view).name == "agent.n3"


async def test_a_slot_resolves_to_its_live_task(busy):
    task = next(task for task in busy.store.all(Task) if task.name == "web.1")
    dead = attrs.evolve(task, id="dead".ljust(25, "0"), status=attrs.evolve(task.status, state=TaskState.FAILED))
    busy.write(Create(dead))
    assert resolve("web.1", await busy.view()).id == task.id


async def test_an_ambiguous_target_is_refused_with_its_matches(busy):
    with pytest.raises(AmbiguousTarget, match=r"svc0 is ambiguous \(2 matches found\): service web .*service api"):
        resolve("svc0", await busy.view())
    busy.write(Create(Service(id="x" * 25, spec=ServiceSpec("n2"))))
    view = await busy.view()
    with pytest.raises(AmbiguousTarget, match=r"node n2 .*service n2 .*; use node/n2 or service/n2$"):
        resolve("n2", view)
    assert isinstance(resolve("n2", view, (TargetKind.NODE,)), NodeTarget)
    assert isinstance(resolve("node/n2", view), NodeTarget)
    assert isinstance(resolve("service/n2", view), ServiceTarget)
    with pytest.raises(UnknownTarget, match="no such service: n3"):
        resolve("service/n3", view)


@pytest.mark.parametrize(("role", "node"), [("worker", "n4"), ("leader", "n1"), ("follower", "n2")])
async def test_a_service_takes_precedence_over_a_role_of_the_same_name(busy, role: str, node: str):
    busy.write(Create(Service(id="y" * 25, spec=ServiceSpec(role))))
    view = await busy.view()
    assert isinstance(resolve(role, view), ServiceTarget)
    assert resolve(f"node/{role}", view).name == node
    assert resolve(role, view, (TargetKind.NODE,)).name == node


async def test_an_unknown_target_is_refused_with_a_suggestion(busy):
    view = await busy.view()
    with pytest.raises(UnknownTarget, match=r"no such node, task or service: wbe; did you mean web\?"):
        resolve("wbe", view)
    with pytest.raises(UnknownTarget, match=r"no such node: zzz; available: n1, n2, n3, n4"):
        resolve("zzz", view, (TargetKind.NODE,))
    with pytest.raises(UnknownTarget, match=r"no such node, task or service: zzz; available: .*n1, n2, n3, n4, .*web"):
        resolve("zzz", view)
    with pytest.raises(UnknownTarget):
        resolve("", view)


async def test_a_role_that_no_running_node_has_is_refused(busy):
    busy.leader = None
    busy.states = {"n4": "down"} | dict.fromkeys(("n1", "n2", "n3"), "paused")
    view = await busy.view()
    with pytest.raises(UnknownTarget, match="there is no leader"):
        resolve("leader", view)
    for role in ("follower", "worker"):
        with pytest.raises(UnknownTarget, match=f"no {role} is running"):
            resolve(role, view)


async def test_find_service_and_find_node_accept_only_unique_prefixes(busy):
    services, nodes = busy.store.all(Service), busy.store.all(Node)
    assert find_service("svc0w", services).name == "web"
    assert find_node("node3", nodes).name == "n3"
    with pytest.raises(AmbiguousTarget):
        find_service("svc0", services)
    with pytest.raises(AmbiguousTarget):
        find_node("node", nodes)
    with pytest.raises(UnknownTarget, match="no such service: webb; did you mean web"):
        find_service("webb", services)
    with pytest.raises(UnknownTarget, match="no such service: ''; available: "):
        find_service("", services)
    with pytest.raises(UnknownTarget, match="no such node: n9; did you mean n"):
        find_node("n9", nodes)
