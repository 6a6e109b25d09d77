"""The admin socket admits only the admin, and any obstacle makes the client fall back to TLS."""

import os
import socket
import sys
import tempfile
from functools import partial
from pathlib import Path

import attrs
import pytest
import trio

from swarmtui.util.local_sockets import listen_at, remove_abandoned
from swarmtui.wire import admin_socket
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.dial import dial
from swarmtui.wire.listener import serve
from tests.wire.connections import N1

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="there is only the port elsewhere")


@pytest.fixture
def sockets(monkeypatch: pytest.MonkeyPatch):
    with tempfile.TemporaryDirectory() as runtime:
        monkeypatch.setenv("XDG_RUNTIME_DIR", runtime)
        yield Path(runtime, "swarmtui")


@pytest.mark.parametrize(
    "obstacle", ["", "not wanted", "observer", "other key", "ended", "other user", "open directory", "no socket"]
)
async def test_the_admin_socket_is_used_unless_an_obstacle_forces_tls(
    certified, sockets: Path, monkeypatch, obstacle: str
) -> None:
    role = PeerRole.OBSERVER if obstacle == "observer" else PeerRole.ADMIN
    caller = attrs.evolve(certified.credentials(role), prefers_socket=obstacle != "not wanted")
    node = certified.credentials(PeerRole.MANAGER, N1)
    arrive, arrived = trio.open_memory_channel(1)

    async def handle(connection) -> None:
        await arrive.send(connection)
        await trio.sleep_forever()

    async with trio.open_nursery() as nursery:
        address = await nursery.start(
            partial(serve, "127.0.0.1:0", node, handle, admin_pem=certified.pem(PeerRole.ADMIN))
        )
        add_obstacle(obstacle, caller, sockets, monkeypatch)
        async with await dial(address, caller, N1) as connection:
            assert (connection.identity, connection.identity.name) == (node.identity, "n1")
            other_end = await arrived.receive()
        assert other_end.identity == caller.identity
        assert other_end.address.startswith("127.0.0.1:") == bool(obstacle)
        nursery.cancel_scope.cancel()
    assert os.listdir(sockets) == []


def add_obstacle(obstacle: str, caller, sockets: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    if obstacle == "other key":
        caller.digest = bytes(admin_socket.DIGEST_BYTES)
    elif obstacle == "ended":
        caller.identity = attrs.evolve(caller.identity, until=0)
    elif obstacle == "other user":  # only the listener's check fails; the client's socket is a plain one
        monkeypatch.setattr(admin_socket, "is_peer_same_user", lambda end: isinstance(end, socket.socket))
    elif obstacle == "open directory":
        sockets.chmod(0o755)
    elif obstacle == "no socket":
        next(sockets.iterdir()).unlink()


def test_only_sockets_without_a_listener_are_cleared_away(sockets: Path) -> None:
    os.close(listen_at(f"{sockets}/left-over"))
    with socket.socket(fileno=listen_at(f"{sockets}/in-use")) as listener:
        remove_abandoned()
        listener.setblocking(False)
        with pytest.raises(BlockingIOError):
            listener.accept()
    assert os.listdir(sockets) == ["in-use"]
