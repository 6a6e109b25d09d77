"""The memory used for clients that do not read is bounded, and is freed when they disconnect."""

import gc
import weakref

import pytest
import trio
import trio.testing

from swarmtui.objects.records import KeyValue
from swarmtui.wire import listener as listener_module
from swarmtui.wire import responder as responder_module
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.channels import MIB, QUEUES, Channel, QueueLimits
from swarmtui.wire.connection import Connection
from swarmtui.wire.dial import dial
from swarmtui.wire.listener import serve
from swarmtui.wire.messages import Request
from swarmtui.wire.node_calls import ListRecords, Records
from swarmtui.wire.responder import answer_calls
from swarmtui.wire.rpc import Caller
from tests.support.waiting import until
from tests.wire.connections import N2

KEYS = 20_000
VALUE = bytes(1_000)  # 20 MB per list
PART_BYTES = 1_100_000  # one part of a thousand keys


class Store:
    """A manager that answers ListRecords with `count` keys."""

    def __init__(self, certified, nursery, *, keeps: bool = True) -> None:
        self.certified, self.nursery, self._keeps = certified, nursery, keeps
        self.alive: weakref.WeakSet[Connection] = weakref.WeakSet()
        self.served = 0
        self.connections: list[Connection] = []
        self.answers: list[weakref.ref] = []
        self.address = ""

    async def start(self) -> Store:
        manager = self.certified.credentials(PeerRole.MANAGER, N2)
        self.address = await self.nursery.start(
            lambda task_status: serve("127.0.0.1:0", manager, self._handle, task_status=task_status)
        )
        return self

    async def _handle(self, connection: Connection) -> None:
        self.served += 1
        self.alive.add(connection)
        if self._keeps:
            self.connections.append(connection)
        await answer_calls(connection, lambda call, _: self._list(KEYS if call.prefix == "" else 1))

    async def _list(self, count: int) -> Records:
        records = Records(1, 1, False, tuple(KeyValue(f"k{at}", 1, 0.0, 0.0, VALUE) for at in range(count)))
        self.answers.append(weakref.ref(records))
        return records

    @property
    def bytes_waiting(self) -> int:
        return sum(connection.statistics().bytes_waiting for connection in self.connections)

    async def request_without_reading(self, task_status=trio.TASK_STATUS_IGNORED) -> None:
        async with await dial(self.address, self.certified.credentials(PeerRole.ADMIN), N2) as connection:
            connection.send_soon(Channel.CLIENT, Request(1, ListRecords(("kv",))))
            task_status.started()
            await trio.sleep_forever()

    async def get(self) -> Records:
        """Request a short answer and read it."""
        async with await dial(self.address, self.certified.credentials(PeerRole.ADMIN), N2) as connection:
            caller = Caller(connection)
            async with trio.open_nursery() as nursery:
                nursery.start_soon(caller.run)
                answer = await caller.call(ListRecords(("kv",), prefix="k"))
                nursery.cancel_scope.cancel()
        return answer


@pytest.fixture
async def store(certified, nursery) -> Store:
    return await Store(certified, nursery).start()


@pytest.fixture
def gc_disabled():
    """Disable the cycle collector, so that only reference counting frees objects."""
    gc.collect()
    gc.disable()
    yield
    gc.enable()


@pytest.mark.slow
async def test_data_queued_for_clients_that_do_not_read_shares_one_limit(certified, nursery, monkeypatch):
    monkeypatch.setattr(listener_module, "WAITING_BYTES_MAX", 8 * MIB)
    store = await Store(certified, nursery).start()
    for _ in range(10):
        await nursery.start(store.request_without_reading)
    await until(lambda: len(store.answers) == 10 and store.bytes_waiting > 4 * MIB, timeout_s=20)
    await trio.testing.wait_all_tasks_blocked(0.05)
    assert store.bytes_waiting < 8 * MIB + 10 * PART_BYTES  # out of 200 MB requested
    assert len((await store.get()).records) == 1
    nursery.cancel_scope.cancel()


async def test_closing_a_connection_frees_its_queued_answers(store, gc_disabled):
    async with trio.open_nursery() as client:
        await client.start(store.request_without_reading)
        await until(lambda: store.bytes_waiting > PART_BYTES, timeout_s=20)
        client.cancel_scope.cancel()
    await until(lambda: store.bytes_waiting == 0, timeout_s=20)
    await until(lambda: store.answers[0]() is None, timeout_s=20)


async def test_a_connection_is_closed_if_its_answer_is_not_read(store, nursery, monkeypatch, gc_disabled):
    monkeypatch.setattr(responder_module, "UNREAD_LIMIT_S", 0.05)
    monkeypatch.setitem(QUEUES, Channel.CLIENT, QueueLimits(4096, MIB))
    await nursery.start(store.request_without_reading)
    await until(lambda: store.answers and store.answers[0]() is None, timeout_s=20)
    assert store.connections[0].ended == "a response was not read for 0.05 s"
    nursery.cancel_scope.cancel()


async def close_normally(store: Store) -> None:
    """Close normally after an answer."""
    await store.get()


async def drop_socket(store: Store) -> None:
    """Drop the connection without a goodbye."""
    connection = await dial(store.address, store.certified.credentials(PeerRole.ADMIN), N2)
    await until(lambda: store.alive, timeout_s=20)
    await connection._stream.aclose()


async def send_invalid_input(store: Store) -> None:
    async with await dial(store.address, store.certified.credentials(PeerRole.ADMIN), N2) as connection:
        connection.send_soon(Channel.RAFT, Request(1, ListRecords(("kv",))))
        await connection.receive_loop(lambda messages: None)


@pytest.mark.parametrize("end", [close_normally, drop_socket, send_invalid_input])
async def test_a_closed_connection_is_freed_without_the_cycle_collector(certified, nursery, gc_disabled, end):
    """Each holds 40 kB, and a node runs the cycle collector rarely."""
    store = await Store(certified, nursery, keeps=False).start()
    for _ in range(3):
        await end(store)
        await until(lambda: not store.alive)
    assert store.served == 3
