"""Calls and streams: answers, refusals, limits, and the errors when a connection breaks."""

from contextlib import asynccontextmanager

import pytest
import trio
import trio.testing

from swarmtui.objects.events import Event
from swarmtui.objects.records import Config, KeyValue, Service
from swarmtui.objects.specs import ContainerSpec, ServiceSpec, TaskSpec
from swarmtui.wire import connection
from swarmtui.wire.calls import ALLOWED, PeerRole
from swarmtui.wire.channels import Channel
from swarmtui.wire.host_calls import GetHost
from swarmtui.wire.messages import Cancel, Failed, Reply, Request
from swarmtui.wire.node_calls import (
    Done,
    GetStatus,
    ListRecords,
    LogRange,
    Observe,
    Propose,
    Records,
    RecordsChanged,
    StopNode,
    TakeSnapshot,
    WatchRecords,
)
from swarmtui.wire.responder import REQUESTS_MAX, Responder, answer_calls
from swarmtui.wire.rpc import (
    STREAM_ITEMS_MAX,
    Broken,
    Caller,
    CallRefused,
    CallRejected,
    NotSent,
)
from swarmtui.wire.task_calls import OutputLines, TaskOutput
from tests.support.waiting import PATIENCE_S
from tests.wire.connections import N1, N2, W1, identity, memory_pair, receive, tls_pair

ADMIN, MANAGER = identity(PeerRole.ADMIN), identity(PeerRole.MANAGER, N2)


class Node:
    """A fake node whose answer depends on the call's type."""

    def __init__(self) -> None:
        self.calls: list = []
        self.cancelled: list = []
        self.sent = 0
        self.hold = trio.Event()

    def answer(self, call, who):
        self.calls.append((call, who))
        return self.stream(call) if isinstance(call, Observe | WatchRecords | TaskOutput) else self.one(call)

    async def one(self, call):
        if isinstance(call, TakeSnapshot):
            raise CallRejected("disk", "the disk is full")
        if isinstance(call, LogRange):
            raise ZeroDivisionError("a fault of ours")
        if isinstance(call, StopNode):
            try:
                await self.hold.wait()
            except trio.Cancelled:
                self.cancelled.append(call)
                raise
        return Done(type(call).__name__)

    async def stream(self, call):
        try:
            if isinstance(call, TaskOutput):
                yield OutputLines(call.task_id, (), "nothing")
                return
            while True:
                self.sent += 1
                yield Event(1.0, "n2", self.sent, "node", "x")
        finally:
            self.cancelled.append(call)


@asynccontextmanager
async def calling(role=ADMIN, refusals=None, node=None):
    node = node or Node()
    left, right = memory_pair(role, MANAGER)
    async with trio.open_nursery() as nursery, left, right:
        caller = Caller(left)
        nursery.start_soon(caller.run)
        on_refused = None if refusals is None else refusals.append
        nursery.start_soon(lambda: answer_calls(right, node.answer, on_refused=on_refused))
        yield caller, node
        await left.aclose()
        nursery.cancel_scope.cancel()


async def test_a_call_with_no_time_left_is_not_sent():
    async with calling() as (caller, node):
        for timeout_s in (0.0, -1.0):
            with pytest.raises(NotSent, match="timed out after 0 s"):
                await caller.call(TaskOutput("t"), timeout_s)
        assert (await caller.call(GetStatus())).text == "GetStatus"
        assert not node.cancelled


async def test_the_handler_gets_the_call_and_the_callers_identity():
    async with calling() as (caller, node):
        assert await caller.call(GetStatus()) == Done("GetStatus")
        assert node.calls == [(GetStatus(), ADMIN)]


async def test_many_calls_can_be_in_flight_at_once():
    async with calling() as (caller, _):
        answers = []

        async def ask() -> None:
            answers.append(await caller.call(GetStatus()))

        async with trio.open_nursery() as nursery:
            for _ in range(300):
                nursery.start_soon(ask)
        assert answers == [Done("GetStatus")] * 300
        assert caller._pending == {}


@pytest.mark.parametrize("role", list(PeerRole))
async def test_a_role_may_make_only_the_calls_in_its_table(role):
    refusals: list = []
    who = identity(role, W1 if role is PeerRole.WORKER else N1 if role is PeerRole.MANAGER else "")
    async with calling(who, refusals) as (caller, node):
        for call in (Propose.of(), TakeSnapshot(), StopNode(), GetHost(), GetStatus()):
            node.hold.set()
            if type(call) in ALLOWED[role] and not isinstance(call, TakeSnapshot):
                assert await caller.call(call) == Done(type(call).__name__)
            elif type(call) not in ALLOWED[role]:
                with pytest.raises(CallRefused, match=f"role {role} may not make the call {type(call).__name__}"):
                    await caller.call(call)
    assert len(refusals) == sum(
        cls not in ALLOWED[role] for cls in (Propose, TakeSnapshot, StopNode, GetHost, GetStatus)
    )
    assert all(refusal.rule == "call" and refusal.peer == who for refusal in refusals)


async def test_a_rejection_keeps_its_rule_and_an_internal_error_fails_only_that_call():
    async with calling() as (caller, _):
        with pytest.raises(CallRefused, match="the disk is full") as caught:
            await caller.call(TakeSnapshot())
        assert caught.value.rule == "disk"
        with pytest.raises(CallRefused, match="ZeroDivisionError") as caught:
            await caller.call(LogRange(1, 2))
        assert caught.value.rule == "internal"
        assert await caller.call(GetStatus()) == Done("GetStatus")


async def test_a_timed_out_call_is_cancelled_at_both_ends():
    async with calling() as (caller, node):
        with pytest.raises(Broken, match=r"timed out after 0\.05 s"):
            await caller.call(StopNode(), timeout_s=0.05)
        await trio.testing.wait_all_tasks_blocked()
        assert node.cancelled == [StopNode()]
        assert caller._pending == {}


async def test_a_closed_connection_raises_broken_for_sent_calls_and_not_sent_for_later_ones():
    async with calling() as (caller, _):
        async with trio.open_nursery() as nursery:

            async def ask() -> None:
                with pytest.raises(Broken):
                    await caller.call(StopNode())

            nursery.start_soon(ask)
            await trio.testing.wait_all_tasks_blocked()
            await caller.connection.aclose("gone")
        with pytest.raises(NotSent, match="gone"):
            await caller.call(GetStatus())


async def test_a_stream_ends_when_its_answers_do():
    async with calling() as (caller, node), caller.stream(TaskOutput("t")) as lines:
        assert [line async for line in lines] == [OutputLines("t", (), "nothing")]
        assert node.cancelled == [TaskOutput("t")]


async def test_a_slow_reader_holds_up_its_own_stream_only():
    async with calling() as (caller, node), caller.stream(Observe()) as events:
        assert (await anext(events)).seq == 1
        await trio.testing.wait_all_tasks_blocked()
        assert node.sent <= STREAM_ITEMS_MAX + 1  # limited by flow control
        assert await caller.call(GetStatus()) == Done("GetStatus")
        assert [(await anext(events)).seq for _ in range(500)] == list(range(2, 502))


async def test_a_reader_that_leaves_ends_the_stream_at_its_source():
    async with calling() as (caller, node):
        async with caller.stream(Observe()) as events:
            await anext(events)
        with trio.fail_after(PATIENCE_S):
            while not node.cancelled:
                await trio.testing.wait_all_tasks_blocked()
        assert node.cancelled == [Observe()]


async def test_a_stream_yields_its_received_items_before_reporting_a_broken_connection():
    async with calling() as (caller, _), caller.stream(Observe()) as events:
        await anext(events)
        await trio.testing.wait_all_tasks_blocked()
        await caller.connection.aclose("gone")
        await trio.testing.wait_all_tasks_blocked()
        for _ in range(STREAM_ITEMS_MAX - 1):
            await anext(events)
        with pytest.raises(Broken):
            await anext(events)


async def test_a_refused_stream_says_why():
    async with calling(identity(PeerRole.MANAGER, N1)) as (caller, _), caller.stream(Observe()) as events:
        with pytest.raises(CallRefused, match="may not make the call Observe"):
            await anext(events)


async def test_calls_of_one_connection_are_bounded():
    sent: list = []
    _, right = memory_pair(ADMIN, MANAGER)
    right.send_soon = lambda channel, message: sent.append(message) or True
    node = Node()
    async with trio.open_nursery() as nursery:
        responder = Responder(right, node.answer, nursery)
        for id in range(REQUESTS_MAX + 1):
            assert responder.handle(Request(id, StopNode()))
        assert [(message.id, message.rule) for message in sent] == [(REQUESTS_MAX, "overload")]
        assert responder.handle(Request(0, StopNode()))
        assert sent[-1].rule == "protocol"
        assert not responder.handle(Reply(1, Done()))
        assert responder.handle(Cancel(99_999))
        nursery.cancel_scope.cancel()


async def test_answers_to_unknown_calls_are_ignored():
    left, _ = memory_pair(ADMIN, MANAGER)
    caller = Caller(left)
    assert caller.handle(Reply(7, Done()))
    assert caller.handle(Failed(7, "x", "y"))
    assert not caller.handle(Request(7, GetStatus()))


async def test_an_oversized_answer_fails_the_call():
    class Verbose(Node):
        async def one(self, call):
            return Done("x" * (9 << 20))

    async with calling(node=Verbose()) as (caller, _):
        with pytest.raises(CallRefused, match="at most"):
            await caller.call(GetStatus())


async def test_output_travels_on_its_own_channel_over_tls(certified):
    admin, n2 = certified.credentials(PeerRole.ADMIN), certified.credentials(PeerRole.MANAGER, N2)
    node = Node()
    async with tls_pair(admin, n2) as (left, right), trio.open_nursery() as nursery:
        nursery.start_soon(answer_calls, right, node.answer)
        await left.send(Channel.CLIENT, Request(1, TaskOutput("t")))
        assert (await receive(left))[0][0] is Channel.OUTPUT
        nursery.cancel_scope.cancel()


def keys(count: int, size: int) -> tuple[KeyValue, ...]:
    return tuple(KeyValue(f"key {number}", 0, 0.0, 0.0, bytes(size)) for number in range(count))


@pytest.mark.parametrize(("count", "size"), [(5_000, 10), (20, 1 << 20), (1, 10)])
async def test_a_long_list_travels_in_parts_and_arrives_whole(count, size):
    answer = Records(7, 3, True, keys(count, size))

    class Full(Node):
        async def one(self, call):
            return answer if isinstance(call, ListRecords) else Done()

    async with calling(node=Full()) as (caller, _):
        assert await caller.call(ListRecords(("kv",)), 30.0) == answer
        assert await caller.call(GetStatus()) == Done()


@pytest.mark.parametrize("table", ["kv", "config", "service"])
async def test_large_records_are_encoded_once_and_other_tasks_run_between_the_parts(monkeypatch, table: str):
    """Encoding a whole list at once would keep a leader from sending heartbeats."""
    spec = ServiceSpec("web", task_template=TaskSpec(ContainerSpec(env=("x" * 400_000,))))
    records = {
        "kv": keys(40, 400_000),
        "config": tuple(Config(id=f"c{number}", name="big", data=bytes(400_000)) for number in range(40)),
        "service": tuple(Service(id=f"s{number}", spec=spec) for number in range(40)),
    }[table]
    answer, encode_message = Records(7, 3, True, records), connection.encode_message
    encoded_in_turn = [0]

    def count_bytes(message):
        body = encode_message(message)
        encoded_in_turn[-1] += len(body)
        return body

    async def count_turns() -> None:
        while True:
            await trio.lowlevel.checkpoint()
            encoded_in_turn.append(0)

    class Full(Node):
        async def one(self, call):
            return answer

    monkeypatch.setattr(connection, "encode_message", count_bytes)
    async with calling(node=Full()) as (caller, _), trio.open_nursery() as nursery:
        nursery.start_soon(count_turns)
        assert await caller.call(ListRecords((table,)), 30.0) == answer
        nursery.cancel_scope.cancel()
    assert max(encoded_in_turn) < 3 * 2**20
    assert sum(encoded_in_turn) < 41 * 400_000


async def test_a_call_does_not_time_out_while_the_parts_of_its_answer_keep_arriving(autojump_clock):
    class Accepting:
        ended = None

        def send_and_flush(self, channel, request) -> bool:
            nursery.start_soon(answer_slowly, request.id)
            return True

    async def answer_slowly(id: int) -> None:
        for more in (True, True, False):
            await trio.sleep(4)
            caller.handle(Reply(id, Records(7, 3, True, keys(1, 1)), more=more))

    caller = Caller(Accepting())
    async with trio.open_nursery() as nursery:
        assert len((await caller.call(ListRecords(("kv",)), 5.0)).records) == 3


async def test_a_large_reset_is_split_into_parts_of_which_only_the_first_resets():
    everything = keys(30, 1 << 20)

    class Changing(Node):
        async def stream(self, call):
            yield RecordsChanged(9, True, everything, (("kv", "gone"),))

    async with calling(node=Changing()) as (caller, _), caller.stream(WatchRecords(("kv",))) as changes:
        parts = [part async for part in changes]
    assert [part.reset for part in parts] == [True, *[False] * (len(parts) - 1)]
    assert [part.more for part in parts] == [*[True] * (len(parts) - 1), False]
    assert len(parts) > 1
    assert tuple(record for part in parts for record in part.records) == everything
    assert [part.removed for part in parts if part.removed] == [(("kv", "gone"),)]
