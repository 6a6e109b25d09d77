"""A listening server, and the check that it still accepts a node."""

import trio
import trio.testing

from swarmtui.wire.calls import PeerRole
from swarmtui.wire.connection import Connection
from swarmtui.wire.dial import dial
from swarmtui.wire.listener import serve
from tests.support.waiting import PATIENCE_S
from tests.wire.connections import N1, N2


class Server:
    """A listening node that records its connections and refusals."""

    def __init__(self, credentials, nursery, **options) -> None:
        self.refused: list = []
        self.connections: list[Connection] = []
        self.refused_event = trio.Event()
        self._options = options
        self._credentials = credentials
        self._nursery = nursery
        self.address = ""
        self._hear, self._heard = trio.open_memory_channel(10)

    async def start(self) -> Server:
        self.address = await self._nursery.start(self._serve)
        return self

    async def _serve(self, task_status) -> None:
        await serve(
            "127.0.0.1:0",
            self._credentials,
            self._handle,
            on_refused=self._refused,
            task_status=task_status,
            **self._options,
        )

    def _refused(self, refusal) -> None:
        self.refused.append(refusal)
        self.refused_event.set()

    async def _handle(self, connection: Connection) -> None:
        self.connections.append(connection)
        await connection.receive_loop(self._take)

    def _take(self, messages) -> None:
        for received in messages:
            self._hear.send_nowait(received)

    async def heard(self):
        return await self._heard.receive()

    async def first_refusal(self):
        with trio.fail_after(PATIENCE_S):
            await self.refused_event.wait()
        return self.refused[0]


async def assert_accepts_a_node(server: Server, certified) -> None:
    async with await dial(server.address, certified.credentials(PeerRole.MANAGER, N1), N2) as connection:
        assert connection.identity.node_id == N2
