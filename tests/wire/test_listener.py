"""Which peers a listener admits or refuses, and that no peer can block the others."""

import errno
import ssl
import time
from contextlib import AsyncExitStack

import pytest
import trio
import trio.testing

from swarmtui.raft.messages import TimeoutNow
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.channels import Channel
from swarmtui.wire.connection import Connection
from swarmtui.wire.dial import DialFailed, DialRefused, dial, parse_address, probe
from swarmtui.wire.faults import LinkFaults
from swarmtui.wire.listener import HANDSHAKE_TIMEOUT_S, ListenerLimits, serve
from swarmtui.wire.messages import Request
from swarmtui.wire.node_calls import GetStatus, LinkFault
from swarmtui.wire.throttle import WORK_MAX
from swarmtui.wire.tls import TlsStream
from tests.support.ports import free_port
from tests.support.waiting import PATIENCE_S
from tests.wire.connections import N1, N2, W1, receive_all, tls_pair
from tests.wire.servers import Server, assert_accepts_a_node


@pytest.fixture
async def server(certified, nursery) -> Server:
    return await Server(certified.credentials(PeerRole.MANAGER, N2), nursery).start()


async def open_tcp(server: Server) -> trio.SocketStream:
    host, port = parse_address(server.address)
    return await trio.open_tcp_stream(host, port)


@pytest.mark.parametrize("rubbish", [b"GET / HTTP/1.1\r\n\r\n", b"\xff" * 100_000, b"\x16\x03\x01\xff\xff" + bytes(50)])
async def test_garbage_is_refused_as_not_tls_and_the_server_survives(server, certified, rubbish):
    stream = await open_tcp(server)
    with pytest.raises(trio.BrokenResourceError) if len(rubbish) > 99_999 else trio.fail_after(PATIENCE_S):
        await stream.send_all(rubbish)
        while await stream.receive_some(1000):
            continue
    assert (await server.first_refusal()).rule == "not-tls"
    assert server.refused[0].peer is None
    await assert_accepts_a_node(server, certified)


async def send_partial_record(stream: trio.SocketStream) -> None:
    """Send only the beginning of a TLS record."""
    await stream.send_all(b"\x16\x03\x01\x02\x00\x01")


async def test_hanging_up_during_the_handshake_is_not_reported_as_a_refusal(server, certified):
    """A client that finishes early abandons its pending dials, which must not be logged as refusals."""
    stranger = await open_tcp(server)
    await send_partial_record(stranger)
    await stranger.aclose()
    with trio.move_on_after(0.003):
        await dial(server.address, certified.credentials(PeerRole.MANAGER, N1), N2)
    await assert_accepts_a_node(server, certified)
    await trio.testing.wait_all_tasks_blocked(0.05)
    assert not server.refused


@pytest.mark.slow
async def test_simultaneous_dials_are_all_admitted(server, certified):
    n1, let_in = certified.credentials(PeerRole.ADMIN), 0

    async def call() -> None:
        nonlocal let_in
        async with await dial(server.address, n1, N2, timeout_s=60.0):
            let_in += 1

    async with trio.open_nursery() as nursery:
        for _ in range(70):
            nursery.start_soon(call)
    assert let_in == 70
    assert not server.refused


async def test_a_client_without_a_certificate_is_refused(server, certified):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(certified.ca)
    stream = trio.SSLStream(await open_tcp(server), context, server_hostname=N2)
    await stream.do_handshake()  # in TLS 1.3 the client finishes before the server checks its certificate
    with pytest.raises(trio.BrokenResourceError):
        await stream.receive_some(1)
    assert (await server.first_refusal()).rule == "no-certificate"
    await assert_accepts_a_node(server, certified)


async def test_tls_1_2_is_refused(server, certified):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.load_verify_locations(certified.ca)
    context.load_cert_chain(certified.pem(PeerRole.MANAGER, N1))
    with pytest.raises(trio.BrokenResourceError):
        await trio.SSLStream(await open_tcp(server), context, server_hostname=N2).do_handshake()
    assert (await server.first_refusal()).rule == "old-tls"


async def test_another_cluster_is_refused_on_both_sides(server, certified, other_cluster):
    with pytest.raises(DialFailed, match="does not belong to this cluster"):
        await dial(server.address, other_cluster.credentials(PeerRole.MANAGER, N1), N2)
    credentials = other_cluster.credentials(PeerRole.MANAGER, N1)
    credentials.client.check_hostname = False
    credentials.client.verify_mode = ssl.CERT_NONE
    try:
        with pytest.raises(DialFailed):
            await dial(server.address, credentials, N2)
    finally:
        credentials.client.verify_mode = ssl.CERT_REQUIRED
        credentials.client.check_hostname = True
    with trio.fail_after(PATIENCE_S):
        while len(server.refused) < 2:  # the first is reported by the client's TLS alert
            await trio.lowlevel.checkpoint()
    assert [refusal.rule for refusal in server.refused] == ["wrong-cluster", "wrong-cluster"]
    await assert_accepts_a_node(server, certified)


async def test_a_dial_fails_if_another_node_answers(server, certified):
    with pytest.raises(DialFailed, match=f"does not belong to node {W1}"):
        await dial(server.address, certified.credentials(PeerRole.MANAGER, N1), W1)


async def test_a_dial_raises_refused_only_if_nothing_listens(certified, nursery):
    listening = trio.socket.socket()
    await listening.bind(("127.0.0.1", 0))
    address = f"127.0.0.1:{listening.getsockname()[1]}"
    n1 = certified.credentials(PeerRole.MANAGER, N1)
    with pytest.raises(DialRefused):
        await dial(address, n1, N2)
    assert await probe(address)
    listening.listen()
    with trio.fail_after(PATIENCE_S), pytest.raises(DialFailed, match=r"timed out after 0\.2 s") as caught:
        await dial(address, n1, N2, timeout_s=0.2)
    assert not isinstance(caught.value, DialRefused)
    assert not await probe(address)
    listening.close()


async def test_a_dial_ends_at_its_own_time_limit(certified, autojump_clock):
    cut = LinkFaults([LinkFault(N2, cut_in=True)])
    with pytest.raises(DialFailed, match=r"timed out after 0\.2 s"):
        await dial(
            f"127.0.0.1:{free_port()}", certified.credentials(PeerRole.MANAGER, N1), N2, faults=cut, timeout_s=0.2
        )
    assert autojump_clock.current_time() == pytest.approx(0.2)


async def test_idle_handshakes_cannot_lock_out_a_node(certified, nursery):
    limits = ListenerLimits(handshakes_max=4, handshake_timeout_s=60)
    server = await Server(certified.credentials(PeerRole.MANAGER, N2), nursery, limits=limits).start()
    strangers = [await open_tcp(server) for _ in range(20)]
    await assert_accepts_a_node(server, certified)
    with trio.fail_after(PATIENCE_S):
        assert await strangers[0].receive_some(1) == b""  # the oldest was evicted
    assert {refusal.rule for refusal in server.refused} == {"handshake-timeout"}


async def test_a_handshake_has_a_time_limit(certified, nursery):
    limits = ListenerLimits(handshake_timeout_s=0.05)
    server = await Server(certified.credentials(PeerRole.MANAGER, N2), nursery, limits=limits).start()
    stream = await open_tcp(server)
    with trio.fail_after(HANDSHAKE_TIMEOUT_S - 1):  # the default limit must not be what ends it
        assert await stream.receive_some(1) == b""
    assert (await server.first_refusal()).rule == "handshake-timeout"


async def test_a_dial_times_out_if_either_end_has_cut_the_link(certified, nursery):
    """A fault on either end is enough: the dialler does not dial, or the listener accepts but never greets."""
    cut_here = LinkFaults([LinkFault(N2, cut_out=True)])
    faults = LinkFaults()
    server = await Server(certified.credentials(PeerRole.MANAGER, N2), nursery, faults=faults).start()
    n1 = certified.credentials(PeerRole.MANAGER, N1)
    with pytest.raises(DialFailed, match="timed out"):
        await dial(server.address, n1, N2, faults=cut_here, timeout_s=0.1)
    assert not await probe("127.0.0.1:1", node_id=N2, faults=cut_here, timeout_s=0.1)
    faults.set([LinkFault(N1, cut_in=True)])
    with pytest.raises(DialFailed, match="timed out"):
        await dial(server.address, n1, N2, timeout_s=0.2)
    async with await dial(server.address, certified.credentials(PeerRole.ADMIN), N2):
        faults.set([])
    await assert_accepts_a_node(server, certified)


async def test_a_dial_through_a_cut_ends_when_the_cut_does(server, certified):
    until = time.time() + 0.1
    faults = LinkFaults([LinkFault(N2, cut_in=True, until=until)])
    async with await dial(server.address, certified.credentials(PeerRole.MANAGER, N1), N2, faults=faults):
        assert time.time() >= until


def test_an_address_is_host_and_port():
    assert parse_address("127.0.0.1:7101") == ("127.0.0.1", 7101)
    assert parse_address("[::1]:7101") == ("::1", 7101)
    for bad in ("", "host", ":1", "host:", "host:x", "host:70000"):
        with pytest.raises(ValueError, match="HOST:PORT"):
            parse_address(bad)


async def test_a_flood_of_dials_leaves_working_connections_alone(server, certified):
    n1 = certified.credentials(PeerRole.MANAGER, N1)
    async with await dial(server.address, n1, N2) as connection:
        async with trio.open_nursery() as flood:
            for _ in range(100):
                flood.start_soon(open_tcp, server)
        message = TimeoutNow(cluster="c", source=N1, target=N2, term=1)
        connection.send_soon(Channel.RAFT, message)
        with trio.fail_after(PATIENCE_S):
            assert await server.heard() == (Channel.RAFT, message)


async def test_a_probe_is_not_reported_as_a_refusal(server):
    assert not await probe(server.address)
    with trio.socket.socket() as silent:
        await silent.connect(("127.0.0.1", int(server.address.rpartition(":")[2])))
    await trio.testing.wait_all_tasks_blocked(0.05)
    assert server.refused == []


async def test_an_os_error_on_one_connection_does_not_affect_the_listener(server, certified, monkeypatch):
    n1 = certified.credentials(PeerRole.MANAGER, N1)

    def no_room(*_: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    with monkeypatch.context() as patched:
        patched.setattr(TlsStream, "_wait", no_room)
        patched.setattr("swarmtui.wire.listening_sockets._wait_for_first_byte", no_room)
        with pytest.raises(DialFailed, match="No space left on device"):
            await dial(server.address, n1, N2)
        assert (await server.first_refusal()).rule == "no-room"
    connection = await dial(server.address, n1, N2)
    with monkeypatch.context() as patched:
        patched.setattr(trio.lowlevel, "wait_readable", no_room)
        await connection.receive_loop(lambda messages: None)
    assert "No space left" in connection.ended
    await connection.aclose()
    await assert_accepts_a_node(server, certified)


async def test_running_out_of_descriptors_delays_clients_and_is_reported_once(server, certified, monkeypatch, caplog):
    accept, refusals = trio.SocketListener.accept, [errno.EMFILE, errno.ENFILE, errno.EMFILE]

    async def scarce(listener: trio.SocketListener) -> trio.SocketStream:
        if refusals:
            raise OSError(refusals.pop(), "Too many open files")
        return await accept(listener)

    await assert_accepts_a_node(server, certified)
    monkeypatch.setattr(trio.SocketListener, "accept", scarce)
    await assert_accepts_a_node(server, certified)  # accepted by the call that was already waiting
    await assert_accepts_a_node(server, certified)
    assert not refusals
    assert [str(refusal) for refusal in server.refused] == [
        f"an unknown peer at {server.address} refused (no-room): cannot accept the connection: Too many open files"
    ]
    assert not caplog.records


async def test_a_flood_from_many_clients_is_handled_in_parts_so_that_other_tasks_run(certified, nursery):
    clients, requests_each = 12, WORK_MAX // 2
    handled, handled_per_pass = [], []

    async def handle(connection: Connection) -> None:
        await connection.receive_loop(handled.extend)

    address = await nursery.start(serve, "127.0.0.1:0", certified.credentials(PeerRole.MANAGER, N2), handle)
    async with AsyncExitStack() as stack:
        admin = certified.credentials(PeerRole.ADMIN)
        connections = [await stack.enter_async_context(await dial(address, admin, N2)) for _ in range(clients)]
        await trio.testing.wait_all_tasks_blocked()
        for connection in connections:
            for id in range(requests_each):
                connection.post(Channel.CLIENT, Request(id, GetStatus()))
            connection.flush()
        with trio.fail_after(PATIENCE_S):
            while (before := len(handled)) < clients * requests_each:
                await trio.lowlevel.checkpoint()
                handled_per_pass.append(len(handled) - before)
    assert max(handled_per_pass) <= 3 * WORK_MAX  # this task runs first in some passes and last in others


async def test_data_after_a_tls_close_notify_ends_the_connection(certified):
    n1, n2 = certified.credentials(PeerRole.MANAGER, N1), certified.credentials(PeerRole.MANAGER, N2)
    async with tls_pair(n1, n2) as (left, right):
        stream = right._stream
        with pytest.raises(ssl.SSLWantReadError):
            stream._tls.unwrap()
        stream._socket.send(stream._outgoing.read() + b"x")
        assert await receive_all(left) == []
        assert left.ended == "the peer closed the connection"
