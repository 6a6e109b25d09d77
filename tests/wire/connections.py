"""A cluster's certificates, and connections over real TLS or in memory."""

from contextlib import asynccontextmanager
from pathlib import Path

import trio
import trio.testing

from swarmtui.wire.authority import Authority, create_authority
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.certificates import Credentials, Identity, load_credentials
from swarmtui.wire.connection import Connection
from swarmtui.wire.dial import dial
from swarmtui.wire.faults import LinkFaults
from swarmtui.wire.incoming import Received
from swarmtui.wire.listener import serve

CLUSTER = "c" * 25
N1, N2, W1 = "n1".ljust(25, "0"), "n2".ljust(25, "0"), "w1".ljust(25, "0")


class Certified:
    """One cluster's authority, which issues credentials into a directory on demand."""

    def __init__(self, directory: Path, cluster: str = CLUSTER) -> None:
        self.directory = directory
        self.authority: Authority = create_authority(cluster)
        self.ca = directory / "ca.pem"
        self.ca.write_bytes(self.authority.certificate_pem)
        self._made: dict[tuple[PeerRole, str], Credentials] = {}

    def pem(self, role: PeerRole, node_id: str = "") -> Path:
        path = self.directory / f"{role}-{node_id}.pem"
        if not path.exists():
            path.write_bytes(self.authority.issue(role, node_id, node_id[:2]).pem)
        return path

    def credentials(self, role: PeerRole, node_id: str = "") -> Credentials:
        key = (role, node_id)
        if key not in self._made:
            self._made[key] = load_credentials(self.pem(role, node_id), self.ca)
        return self._made[key]


def identity(role: PeerRole, node_id: str = "") -> Identity:
    return Identity(CLUSTER, role, node_id or str(role))


class MemoryStream:
    """An in-memory stream for a `Connection`. `write` only buffers, and `drain` sends."""

    def __init__(self, stream) -> None:
        self._stream = stream
        self._unsent = b""
        self.receive_some, self.aclose = stream.receive_some, stream.aclose

    def write(self, data: bytes) -> bool:
        self._unsent += data
        return False

    async def drain(self) -> None:
        unsent, self._unsent = self._unsent, b""
        await self._stream.send_all(unsent)


async def receive(connection: Connection) -> Received:
    """Return the next batch of messages, or an empty list once the connection has ended."""
    received: Received = []
    with trio.CancelScope() as scope:

        def take(messages: Received) -> None:
            received.extend(messages)
            scope.cancel()

        await connection.receive_loop(take)
    return received


async def receive_all(connection: Connection) -> Received:
    """Return all messages until the connection ends."""
    received: Received = []
    await connection.receive_loop(received.extend)
    return received


def memory_pair(left: Identity, right: Identity, **options) -> tuple[Connection, Connection]:
    """Return the two ends of an in-memory connection, with the identities `left` and `right`."""
    streams = [MemoryStream(end) for end in trio.testing.memory_stream_pair()]
    return Connection(streams[0], left, right, **options), Connection(streams[1], right, left, **options)


def set_faults(connection: Connection, faults: LinkFaults) -> LinkFaults:
    """Apply link faults to an existing connection."""
    connection._faults = connection._outgoing._faults = faults
    return faults


@asynccontextmanager
async def tls_pair(dialler: Credentials, listener: Credentials, **options):
    """Yield the two ends of a TLS connection over loopback, the dialling end first."""
    accepted: list[Connection] = []
    arrived, leave = trio.Event(), trio.Event()

    async def handler(connection: Connection) -> None:
        accepted.append(connection)
        arrived.set()
        await leave.wait()

    async with trio.open_nursery() as nursery:
        address = await nursery.start(
            lambda task_status: serve("127.0.0.1:0", listener, handler, task_status=task_status, **options)
        )
        async with await dial(address, dialler, listener.identity.node_id) as connection:
            await arrived.wait()
            yield connection, accepted[0]
        leave.set()
        nursery.cancel_scope.cancel()
