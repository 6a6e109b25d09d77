"""The relay holds and delays a connection's bytes, and loses none. Its two connections are real, on loopback."""

import hashlib
import math
import os
import random
import select
import socket
import struct
from collections.abc import AsyncIterator

import attrs
import pytest
import trio
import trio.testing

from swarmtui.host.network.copier import CHUNK_BYTES, Copier
from swarmtui.host.network.relay import CHUNKS_BEFORE_COPIER, UNAFFECTED, ByteRelay
from swarmtui.objects.faults.traffic import Conditions, Delay
from swarmtui.platforms.send_queue import has_undelivered_data, is_connected
from swarmtui.util import loopback
from tests.support.tiers import linux_only
from tests.support.waiting import PATIENCE_S, until, wait_for

CUT = Conditions(is_cut=True)
MEGABYTE = 1024 * 1024
QUIET_S = 0.1  # long enough for a delivery on loopback
needs_send_queue = linux_only("its send queue, and data that stays readable after a reset")


def delayed(delay_ms: float, jitter_ms: float = 0.0) -> Conditions:
    return Conditions(False, Delay(delay_ms, jitter_ms), Delay(delay_ms, jitter_ms))


@attrs.frozen
class Relayed:
    client: trio.SocketStream
    relay: ByteRelay
    server: trio.SocketStream


async def connected_pair() -> tuple[trio.SocketStream, trio.SocketStream]:
    (listener,) = await trio.open_tcp_listeners(0, host="127.0.0.1")
    async with listener:
        return await trio.open_tcp_stream(*listener.socket.getsockname()), await listener.accept()


@pytest.fixture(params=["new", "with the copier"])
async def relayed(nursery: trio.Nursery, request: pytest.FixtureRequest) -> AsyncIterator[Relayed]:
    (client, accepted), (backend, server) = await connected_pair(), await connected_pair()
    copier = Copier()
    relay = ByteRelay(accepted, copier)
    nursery.start_soon(copier.run)

    async def run() -> None:
        async with accepted, backend:
            await relay.run(backend)

    nursery.start_soon(run)
    async with client, server:
        await client.send_all(b"hello")
        assert await server.receive_some() == b"hello"
        if request.param == "with the copier":
            for source, target in [(client, server), (server, client)] * (CHUNKS_BEFORE_COPIER + 1):
                await source.send_all(b".")
                assert await target.receive_some() == b"."
        yield Relayed(client, relay, server)


async def is_quiet(stream: trio.SocketStream) -> bool:
    with trio.move_on_after(QUIET_S):
        await trio.lowlevel.wait_readable(stream.socket)
        return False
    return True


async def read_all(stream: trio.SocketStream) -> bytes:
    return b"".join([data async for data in stream])


async def read_until_reset(stream: trio.SocketStream) -> bytes:
    received = b""
    try:
        while data := await stream.socket.recv(MEGABYTE):
            received += data
    except ConnectionResetError:
        return received
    pytest.fail("the connection ended without a reset")


async def echo(stream: trio.SocketStream) -> None:
    async for data in stream:
        await stream.send_all(data)
    await stream.send_eof()


def reset(stream: trio.SocketStream) -> None:
    stream.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    stream.socket.close()


async def test_a_cut_holds_data_and_the_end_of_file_in_both_directions(relayed: Relayed) -> None:
    relayed.relay.set_conditions(CUT)
    for stream in (relayed.client, relayed.server):
        await stream.send_all(b"held")
        await stream.send_eof()
    assert await is_quiet(relayed.client)
    assert await is_quiet(relayed.server)
    relayed.relay.set_conditions(UNAFFECTED)
    assert await read_all(relayed.client) == await read_all(relayed.server) == b"held"


async def test_a_delay_holds_data_that_has_arrived_but_is_not_yet_read(relayed: Relayed) -> None:
    os.write(relayed.client.socket.fileno(), b"held")  # without a checkpoint, at which the relay would read it
    relayed.relay.set_conditions(delayed(60_000))
    assert await is_quiet(relayed.server)
    relayed.relay.set_conditions(UNAFFECTED)
    assert await relayed.server.receive_some() == b"held"


async def test_the_servers_reset_follows_its_data(relayed: Relayed) -> None:
    await relayed.server.send_all(b"half of the reply")
    reset(relayed.server)
    assert await read_until_reset(relayed.client) == b"half of the reply"


async def test_the_clients_reset_reaches_the_server(relayed: Relayed) -> None:
    reset(relayed.client)
    assert await read_until_reset(relayed.server) == b""


@needs_send_queue
@pytest.mark.parametrize("conditions", [UNAFFECTED, delayed(5)])
@pytest.mark.parametrize("is_client", [False, True])
async def test_a_reply_arrives_although_its_sender_can_no_longer_be_written_to(relayed, conditions, is_client) -> None:
    leaving, staying = (relayed.client, relayed.server) if is_client else (relayed.server, relayed.client)
    relayed.relay.set_conditions(conditions)
    # Nothing here lets the relay run, so it finds the upload, a reply of several chunks and the reset together.
    os.write(staying.socket.fileno(), b"upload")
    reply = bytes(CHUNK_BYTES + 1)
    unsent = reply
    while unsent:
        unsent = unsent[os.write(leaving.socket.fileno(), unsent) :]
        wait_for(lambda: not has_undelivered_data(leaving.socket), "the arrival of the reply")
    reset(leaving)
    assert await read_until_reset(staying) == reply


async def send_more_than_the_client_buffers(relayed: Relayed) -> bytes:
    sent = b""
    while not has_undelivered_data(relayed.relay.client.socket) or await is_delivered_soon(relayed.relay.client):
        await relayed.server.send_all(bytes(CHUNK_BYTES))
        sent += bytes(CHUNK_BYTES)
        await until(lambda: not has_undelivered_data(relayed.server.socket))
    return sent


async def is_delivered_soon(stream: trio.SocketStream) -> bool:
    with trio.move_on_after(QUIET_S):
        return await until(lambda: not has_undelivered_data(stream.socket))
    return False


@needs_send_queue
async def test_a_reset_waits_for_a_slow_reader(relayed: Relayed) -> None:
    sent = await send_more_than_the_client_buffers(relayed)
    reset(relayed.server)
    await trio.testing.wait_all_tasks_blocked()
    await relayed.client.send_all(bytes(16 * MEGABYTE))  # it reads only after an upload that no buffer can hold
    assert await read_until_reset(relayed.client) == sent


@needs_send_queue
async def test_a_reset_does_not_wait_forever_for_a_side_that_never_reads(relayed: Relayed, monkeypatch) -> None:
    monkeypatch.setattr("swarmtui.host.network.relay.LAST_DATA_S", QUIET_S)
    await send_more_than_the_client_buffers(relayed)
    reset(relayed.server)
    await until(lambda: not is_connected(relayed.client.socket), "the reset")


@needs_send_queue
async def test_the_relay_ends_once_both_sides_have_reset(relayed: Relayed, monkeypatch) -> None:
    monkeypatch.setattr("swarmtui.host.network.relay.LAST_DATA_S", math.inf)
    await send_more_than_the_client_buffers(relayed)
    reset(relayed.server)
    reset(relayed.client)
    await until(lambda: relayed.relay.client.socket.fileno() < 0, "the end of the relay")


async def test_a_reset_does_not_wait_for_delayed_data_that_goes_the_other_way(relayed: Relayed) -> None:
    relayed.relay.set_conditions(Conditions(outbound=Delay(3_600_000.0)))
    await relayed.client.send_all(b"too late")
    assert await is_quiet(relayed.server)
    reset(relayed.server)
    with trio.fail_after(PATIENCE_S):
        assert await read_until_reset(relayed.client) == b""


@needs_send_queue
async def test_a_server_that_replies_and_resets_before_the_dial_returns_has_accepted(nursery) -> None:
    async def answer_at_once(listener: socket.socket) -> None:
        while not select.select([listener], [], [], 0)[0]:
            await trio.lowlevel.checkpoint()
        with listener.accept()[0] as caller:
            caller.send(b"too many clients")
            caller.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    with socket.create_server(("127.0.0.1", 0)) as listener:
        for _ in range(10):  # trio runs the two tasks in a random order
            client, accepted = await connected_pair()
            nursery.start_soon(answer_at_once, listener)
            backend = await loopback.connect(listener.getsockname()[1], [loopback.IPV4])
            assert backend is not None
            async with accepted, backend:
                await ByteRelay(accepted, Copier()).run(backend)
            async with client:
                assert await read_until_reset(client) == b"too many clients"


@pytest.mark.parametrize("relayed", ["new"], indirect=True)
async def test_only_data_from_the_server_counts_as_a_reply(relayed: Relayed) -> None:
    assert not relayed.relay.replied.is_set()
    await relayed.server.send_all(b"welcome")
    await relayed.relay.replied.wait()


async def test_a_cut_holds_a_reset(relayed: Relayed) -> None:
    relayed.relay.set_conditions(CUT)
    reset(relayed.server)
    assert await is_quiet(relayed.client)
    relayed.relay.set_conditions(UNAFFECTED)
    assert await read_until_reset(relayed.client) == b""


async def test_a_reset_does_not_overtake_delayed_data(relayed: Relayed) -> None:
    relayed.relay.set_conditions(delayed(60_000))
    await relayed.server.send_all(b"last words")
    assert await is_quiet(relayed.client)
    reset(relayed.server)
    assert await is_quiet(relayed.client)
    relayed.relay.set_conditions(UNAFFECTED)  # this also releases the queued data
    assert await read_until_reset(relayed.client) == b"last words"


async def test_a_delay_is_added_in_each_direction(relayed: Relayed, nursery) -> None:
    nursery.start_soon(echo, relayed.server)
    relayed.relay.set_conditions(delayed(100))
    began = trio.current_time()
    await relayed.client.send_all(b"ping")
    assert await relayed.client.receive_some() == b"ping"
    assert trio.current_time() - began >= 0.2

    for _ in range(100):
        await relayed.client.send_all(b".")
        await trio.sleep(0.001)
    await relayed.client.send_eof()
    assert await read_all(relayed.client) == b"." * 100


async def test_a_delay_is_added_once_however_many_chunks_wait(nursery, autojump_clock) -> None:
    """Unlike TCP, Unix sockets deliver before `send` returns, so the clock cannot jump while data is in transit."""
    client, accepted = map(trio.SocketStream, trio.socket.socketpair())
    backend, server = map(trio.SocketStream, trio.socket.socketpair())
    relay = ByteRelay(accepted, Copier())
    relay.set_conditions(delayed(100))
    async with client, accepted, backend, server:
        nursery.start_soon(relay.run, backend)
        nursery.start_soon(echo, server)
        for _ in range(100):
            await client.send_all(b".")
            await trio.sleep(0.001)
        await client.send_eof()
        sent_at = trio.current_time()
        assert await read_all(client) == b"." * 100
        assert trio.current_time() - sent_at == pytest.approx(0.2)


@pytest.mark.slow
async def test_32_megabytes_arrive_intact_through_two_cuts_and_two_delays(relayed: Relayed, nursery) -> None:
    sent, received = random.Random(1).randbytes(32 * MEGABYTE), bytearray()
    stages = [CUT, delayed(10, 10), UNAFFECTED, delayed(20), CUT, UNAFFECTED]

    async def send() -> None:
        await relayed.client.send_all(sent)
        await relayed.client.send_eof()

    nursery.start_soon(echo, relayed.server)
    nursery.start_soon(send)
    for conditions in stages:
        goal = len(received) + 4 * MEGABYTE
        relayed.relay.set_conditions(conditions)
        if conditions.is_cut:
            while not await is_quiet(relayed.client):
                received += await relayed.client.receive_some()
        while not conditions.is_cut and len(received) < goal:
            received += await relayed.client.receive_some()
    received += await read_all(relayed.client)
    assert hashlib.sha256(received).digest() == hashlib.sha256(sent).digest()


@pytest.mark.parametrize("conditions", [CUT, delayed(60_000)])
async def test_a_sender_that_never_stops_is_stopped_by_tcp(relayed: Relayed, conditions: Conditions) -> None:
    relayed.relay.set_conditions(conditions)
    for _ in range(64):  # more than the kernel buffers
        with trio.move_on_after(2 * QUIET_S) as blocked:
            await relayed.client.send_all(bytes(MEGABYTE))
        if blocked.cancelled_caught:
            break
    assert blocked.cancelled_caught


@linux_only("ignoring the packets of a connection")
@pytest.mark.slow
async def test_a_keepalive_ends_a_connection_that_is_cut_and_the_server_learns_after_healing(relayed: Relayed) -> None:
    relayed.client.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for option in (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT):
        relayed.client.setsockopt(socket.IPPROTO_TCP, option, 1)
    relayed.relay.set_conditions(CUT)
    with pytest.raises(trio.BrokenResourceError, match="timed out"):
        await relayed.client.receive_some()
    assert await is_quiet(relayed.server)
    relayed.relay.set_conditions(UNAFFECTED)
    assert await read_until_reset(relayed.server) == b""


async def test_a_cut_holds_no_data_of_a_connection_that_was_already_closing(relayed: Relayed) -> None:
    relayed.relay.set_conditions(Conditions(inbound=Delay(60_000.0)))
    await relayed.client.send_eof()
    assert await read_all(relayed.server) == b""
    await relayed.server.aclose()
    relayed.relay.set_conditions(CUT)
    assert not relayed.relay.holds_data()
