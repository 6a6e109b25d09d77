"""The public API for services, nodes, tasks and the host."""

import os
import socket
import subprocess
import sys
from unittest.mock import AsyncMock

import attrs
import pytest
import trio

import swarmtui
from swarmtui.client import Conflict, NoHost, NotHealthy, NotReached, Refused
from swarmtui.client.changes import change_service
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.operations import Create, Transaction
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ContainerSpec, EndpointSpec, GlobalMode, PortConfig, ServiceSpec, TaskSpec
from swarmtui.objects.states import Availability
from swarmtui.objects.updates import apply_start
from swarmtui.wire.host_calls import CutLinks, Heal, PowerNode, SetLink, ShutDown, Undo
from swarmtui.wire.node_calls import Records
from tests.client.fake_swarm import connected, register_as_host

SLEEP = TaskSpec(ContainerSpec(args=("sleep", "1")))


async def test_the_readme_example_works(world):
    await world.start()
    async with swarmtui.connect(world.directory) as cluster:
        await cluster.services.create("web", command=["python", "app.py"], replicas=3)
        version = await cluster.kv.put("color", "green")
        assert version == world.store.index
        assert [service.name for service in await cluster.services.list()] == ["web"]


def test_importing_the_package_imports_neither_trio_nor_the_client():
    code = (
        "import sys, swarmtui; print([m for m in ('trio', 'swarmtui.client', 'cattrs', 'textual') if m in sys.modules])"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout == "[]\n"
    with pytest.raises(AttributeError, match="no attribute 'nonsense'"):
        swarmtui.nonsense  # noqa: B018


async def test_a_service_can_be_created_scaled_rolled_back_and_removed(cluster):
    id = await cluster.services.create("web", command=["sleep", "1"], replicas=2, environment={"A": "b"})
    service = await cluster.services.inspect("web")
    container = service.spec.task_template.container_spec
    assert (service.id, container.args, container.env, service.mode.replicas) == (id, ("sleep", "1"), ("A=b",), 2)
    with pytest.raises(Refused, match="web"):
        await cluster.services.create("web", command=["sleep", "1"])
    with pytest.raises(Refused, match="no previous spec"):
        await cluster.services.rollback("web")
    await cluster.services.scale("web", 5)
    changed = await cluster.services.inspect(id)
    assert (changed.mode.replicas, changed.previous_spec.mode.replicas) == (5, 2)
    await cluster.services.rollback("web")
    assert (await cluster.services.inspect(id)).mode.replicas == 2
    assert await cluster.services.tasks("web") == []
    await cluster.services.remove("web")
    with pytest.raises(Refused, match="no such service: web"):
        await cluster.services.inspect("web")


async def test_a_service_stays_stopped_when_it_is_scaled(cluster):
    await cluster.services.create("web", command=["sleep", "1"])
    before = await cluster.services.inspect("web")
    await cluster.services.stop("web")
    await cluster.services.scale("web", 3)
    stopped = await cluster.services.inspect("web")
    assert (stopped.stopped, stopped.mode.replicas) == (True, 3)
    await change_service(cluster, before, apply_start)  # applies to the current record, not to `before`
    again = await cluster.services.inspect("web")
    assert (again.stopped, again.mode.replicas) == (False, 3)


async def test_start_replaces_no_task_of_a_running_service(cluster):
    id = await cluster.services.create("web", command=["sleep", "1"])
    await cluster.transact(Transaction((Create(Task(id="t1", service_id=id, service_name="web", slot=1)),)))
    before = await cluster.services.inspect("web")
    await cluster.services.start("web")
    assert await cluster.services.inspect("web") == before
    await cluster.services.stop("web")
    await cluster.services.start("web")
    assert not (await cluster.services.inspect("web")).stopped


async def test_the_default_image_label_follows_the_program_and_the_spec(cluster):

    async def image() -> str:
        return (await cluster.services.inspect("web")).spec.task_template.container_spec.image

    await cluster.services.create("web", command=["sleep", "1"])
    born = await image()
    assert born.partition(":")[0] == "sleep"

    def with_args(spec: ServiceSpec, *args: str) -> ServiceSpec:
        container = attrs.evolve(spec.task_template.container_spec, args=args)
        return attrs.evolve(spec, task_template=attrs.evolve(spec.task_template, container_spec=container))

    await cluster.services.update("web", lambda spec: with_args(spec, "sleep", "2"))
    changed = await image()
    assert changed != born
    assert changed.partition(":")[0] == "sleep"
    await cluster.services.update("web", lambda spec: with_args(spec, "sleep", "1"))
    assert await image() == born


async def test_a_global_service_cannot_be_scaled(cluster):
    await cluster.services.create("agent", spec=ServiceSpec("agent", task_template=SLEEP, mode=GlobalMode()))
    with pytest.raises(Refused, match="agent is global"):
        await cluster.services.scale("agent", 2)


async def test_a_service_with_a_fixed_port_cannot_be_scaled(cluster):
    fixed = EndpointSpec(ports=(PortConfig(8000, 8000),))
    await cluster.services.create("web", spec=ServiceSpec("web", task_template=SLEEP, endpoint_spec=fixed))
    with pytest.raises(Refused, match="only one task can run"):
        await cluster.services.scale("web", 2)


async def test_a_change_against_an_older_spec_is_a_conflict(cluster):
    await cluster.services.create("web", command=["sleep", "1"])
    found = await cluster.services.inspect("web")
    await cluster.services.scale("web", 2)
    with pytest.raises(Conflict) as caught:
        await cluster.services.update("web", lambda spec: attrs.evolve(spec, labels={"a": "b"}), against=found)
    assert caught.value.expected == found.spec_version


async def test_a_node_is_drained_and_activated(world, cluster):
    await cluster.nodes.update("n2", availability="drain")
    assert (await cluster.nodes.inspect(world.nodes["n2"].entry.id)).spec.availability is Availability.DRAIN
    await cluster.nodes.update("n2", availability=Availability.ACTIVE)
    assert [node.name for node in await cluster.nodes.list()] == ["n1", "n2", "n3", "n4", "n5", "n6"]
    with pytest.raises(Refused, match="no such node: n9"):
        await cluster.nodes.update("n9", availability="drain")


async def test_the_first_line_after_a_gap_in_the_output_is_marked(world, cluster):
    task = Task(id="t1", service_id="id of web", service_name="web", slot=1, node_id=world.nodes["n2"].entry.id)
    world.apply(encode(Transaction((Create(task),))))
    world.nodes["n2"].output["t1"] = ["1", None, "8", "9"]
    lines = [(one.line.text, one.missed) async for one in cluster.tasks.output("web.1", follow=True)]
    assert lines == [("1", False), ("8", True), ("9", False)]


async def test_a_cancelled_read_of_output_loses_no_line(world, cluster, virtual_network):
    task = Task(id="t1", service_id="id of web", service_name="web", slot=1, node_id=world.nodes["n2"].entry.id)
    world.apply(encode(Transaction((Create(task),))))
    world.nodes["n2"].output["t1"] = ["1", "2"]
    lines = cluster.tasks.output("web.1", follow=True)
    for text in ("1", "2"):
        with trio.move_on_after(0) as timeout:
            await anext(lines)
        assert timeout.cancelled_caught
        assert (await anext(lines)).line.text == text
    assert await anext(lines, None) is None


async def test_tasks_are_found_by_name_and_called_on_their_node(world, cluster):
    for id, service, slot, node in (("t1", "web", 1, "n2"), ("t2", "web", 1, "n3"), ("t3", "db", 1, "")):
        node_id = world.nodes[node].entry.id if node else ""
        task = Task(id=id, service_id=f"id of {service}", service_name=service, slot=slot, node_id=node_id)
        world.apply(encode(Transaction((Create(task),))))
    world.nodes["n3"].output["t2"] = ["hello", "world"]
    assert [task.id for task in await cluster.tasks.list()] == ["t3", "t2", "t1"]
    assert [task.id for task in await cluster.tasks.list(service="web")] == ["t2", "t1"]
    assert [task.id for task in await cluster.tasks.list(node="n2")] == ["t1"]
    lines = [line async for line in cluster.tasks.output("web.1")]
    assert [(one.task.id, one.line.text) for one in lines] == [("t2", "hello"), ("t2", "world")]
    with pytest.raises(Refused, match="is not assigned to a node yet"):
        await cluster.tasks.signal("db.1", "kill")
    with pytest.raises(Refused, match="was not made for SignalTask"):
        await cluster.tasks.signal("t1", "kill")
    with pytest.raises(Refused, match="no such task: nope"):
        await cluster.tasks.inspect("nope")


async def test_calls_to_a_suspended_host_time_out(world, cluster, monkeypatch):
    monkeypatch.setattr("swarmtui.client.routing.host.CONNECT_TIMEOUT_S", 0.3)
    with socket.socket() as frozen:
        frozen.bind(("127.0.0.1", 0))
        frozen.listen()
        register_as_host(world.directory, f"127.0.0.1:{frozen.getsockname()[1]}")
        with trio.fail_after(20):
            for call in (cluster.host.power("n1", "kill"), cluster.host.shut_down()):
                with pytest.raises(NotReached) as missing:
                    await call
                assert str(missing.value) == (
                    "the host is unreachable: connection timed out after 0.3 s "
                    f"(its pid is {os.getpid()}); see swarmtui status"
                )


async def test_host_methods_send_the_matching_calls(world, cluster):
    with pytest.raises(NoHost, match="swarmtui up"):
        await cluster.host.power("n1", "kill")
    await world.start_host()
    assert await cluster.host.power("n1", "kill", 3.0) == "done PowerNode"
    await cluster.host.partition([["n1", "n2"], ["n3"]])
    await cluster.host.link("n1", "n2", cut=True, one_way=True)
    await cluster.host.heal(["n1"])
    await cluster.host.undo()
    await cluster.host.shut_down()
    assert world.received_by_host == [
        PowerNode("n1", "kill", 3.0),
        CutLinks((("n1", "n2"), ("n3",))),
        SetLink("n1", "n2", one_way=True, cut=True),
        Heal(("n1",)),
        Undo(),
        ShutDown(),
    ]
    assert len((await cluster.host.report()).nodes) == 6
    with pytest.raises(Refused, match="no such node, task or service: n9"):
        await cluster.host.power("n9", "kill")
    world.host_refusal = "n1 is not paused"
    with pytest.raises(Refused, match="n1 is not paused"):
        await cluster.host.power("n1", "resume")


async def test_a_host_restarted_on_another_port_is_found(world, cluster):
    await world.start_host()
    await cluster.host.report()
    world.stop_host()
    with pytest.raises(NoHost):
        await cluster.host.report()
    await world.start_host()
    await cluster.host.report()


async def test_an_observer_can_read_the_host_report_but_not_kill_nodes(world):
    await world.start()
    await world.start_host()
    async with connected(world, "observer") as cluster:
        await cluster.host.report()
        with pytest.raises(Refused, match="role observer may not make the call PowerNode"):
            await cluster.host.power("n1", "kill")


async def test_an_exception_in_the_with_block_propagates_unchanged(world):
    with pytest.raises(KeyError, match="mine"):
        async with connected(world):
            raise KeyError("mine")


@pytest.mark.slow
async def test_wait_healthy_does_not_trust_records_that_a_full_disk_has_frozen(
    world, cluster, monkeypatch, virtual_network
):
    await world.start_host()
    await cluster.services.wait_healthy()
    frozen = Records(1, 1, True, (), frozen="the disk is full")
    monkeypatch.setattr(cluster._state, "records", AsyncMock(return_value=frozen))
    with pytest.raises(NotHealthy, match="the tasks' states are not known: the disk is full"):
        await cluster.services.wait_healthy(timeout_s=1)
