"""An unresponsive node costs any command or call one short delay, and only the first time.

These tests use fake managers. `python -m tests.system.silence` checks the same on a real cluster.
"""

import contextlib
import time
from collections import Counter

import pytest
import trio

from swarmtui.client import ClientError
from swarmtui.client.errors import NotReached
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.operations import Advance, Create, Transaction
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import TaskState
from swarmtui.wire.listener import BIND
from swarmtui.wire.node_calls import Done, LogLines, LogRange
from swarmtui.wire.task_calls import EnterTask, TaskSurroundings
from tests.client.fake_swarm import FakeSwarm, connected, node_id
from tests.support.waiting import until
from tests.system.silence.orders import Names, asked_of_nodes, calls, execute

LIMIT_S = 6.0  # of virtual time
AT_ONCE = 6  # commands


@pytest.fixture
async def names(world: FakeSwarm, monkeypatch: pytest.MonkeyPatch) -> Names:
    """A cluster with one service, whose leader is n2."""

    async def answer(node, call):
        if isinstance(call, EnterTask):
            return TaskSurroundings(refused="it has no process")
        return LogLines((), 1, 0, 0) if isinstance(call, LogRange) else Done("done")

    monkeypatch.setattr(world, "answer", answer)
    await world.start(leader="n2")
    await world.start_host()
    task = Task(
        id="t", service_id="s", service_name="s", slot=1, node_id=node_id("n6"), status=TaskStatus(TaskState.RUNNING)
    )
    world.apply(encode(Transaction((Create(Service(id="s", spec=ServiceSpec("s"))), Create(task)))))
    return Names("n6", "s", world.directory)


@pytest.mark.slow
async def test_every_command_finishes_quickly_with_a_paused_manager(world, names, virtual_network, monkeypatch):
    """New commands are covered automatically."""
    programs = []

    async def run_program(machine, argv, *_, **__) -> int:
        """The clock would jump for as long as a real program takes to start."""
        programs.append(list(argv))
        return 0

    monkeypatch.setattr(ThisMachine, "run_program", run_program)
    paused = world.nodes["n1"]
    await paused.die()
    took_s = {}
    places = trio.CapacityLimiter(AT_ONCE)

    async def time_one(words: list[str]) -> None:
        async with places:
            began = time.monotonic()
            with trio.move_on_after(LIMIT_S):
                await execute(words, world.directory)
            took_s[" ".join(words)] = time.monotonic() - began

    # As with a paused process, connections are queued and never accepted.
    async with BIND.get()(paused.entry.address, paused.credentials, None), trio.open_nursery() as nursery:
        for command in asked_of_nodes():
            nursery.start_soon(time_one, names.words(command))
    assert {words: round(one, 1) for words, one in took_s.items() if one >= LIMIT_S} == {}
    assert programs == [["true"]]  # `lock` has acquired its lock


@pytest.mark.slow
async def test_a_connected_client_waits_for_a_paused_leader_only_once(world, names, nursery, virtual_network):
    """Calls that go to all nodes concurrently are exempt, because they cause no delay."""

    async def end_the_task_once_stopped() -> None:
        """Act as the task's node, because `services.stop` waits for it."""
        await until(lambda: world.store.get(Service, "s").stopped, "the service is stopped", 100)
        ended = Advance("t", TaskStatus(TaskState.SHUTDOWN), TaskState.SHUTDOWN)
        world.apply(encode(Transaction((ended,))))

    nursery.start_soon(end_the_task_once_stopped)
    async with connected(world) as cluster:
        for _ in range(2):
            await cluster.kv.put("key", "value")
            await cluster.kv.get("key")
        paused = world.nodes["n2"]
        paused.fall_silent()
        world.elect("n3", but="n2")
        with trio.fail_after(LIMIT_S):
            assert (await cluster.kv.get("key")).value == b"value"
            await cluster.kv.put("key", "value")
        asked = Counter(paused.calls)
        for name, call in calls(cluster, names):
            with trio.move_on_after(LIMIT_S + call.timeout_s) as waiting, contextlib.suppress(ClientError):
                await call()
            assert not waiting.cancelled_caught, name
        again = set(paused.calls - asked) - {"GetStatus", "Observe"}
        assert again == set()


async def test_a_silent_node_is_sent_no_signal_for_its_task(world, names, virtual_network):
    async with connected(world) as cluster:
        await cluster.tasks.signal("s.1", "resume")
        world.nodes["n6"].fall_silent()
        with pytest.raises(NotReached, match="not responding"):
            await cluster.tasks.signal("s.1", "kill")
        assert world.nodes["n6"].calls["SignalTask"] == 1
