"""The node's connection to the host process."""

from contextlib import suppress
from pathlib import Path

import trio

from swarmtui.datadir.host_info import read_info
from swarmtui.datadir.layout import Layout, NodeLayout
from swarmtui.wire.calls import Answer, Call
from swarmtui.wire.certificates import HOST_ID, NotCertified, load_credentials
from swarmtui.wire.dial import DialFailed, dial
from swarmtui.wire.rpc import Caller, CallFailed


class HostLink:
    """Makes calls over one shared connection, which is opened on demand and runs in `nursery`."""

    def __init__(self, node_directory: Path, nursery: trio.Nursery) -> None:
        self._node = NodeLayout(node_directory)
        self._cluster = Layout(node_directory.parent.parent)
        self._nursery = nursery
        self._caller: Caller | None = None
        self._dialling = trio.Lock()

    async def ask(self, call: Call, timeout_s: float) -> Answer | None:
        """Return the host's answer, or None if it is unreachable or does not respond in time."""
        with trio.move_on_after(timeout_s), suppress(DialFailed, CallFailed, NotCertified, OSError):
            async with self._dialling:
                if self._caller is None or self._caller.connection.ended is not None:
                    self._caller = await self._nursery.start(self._connect)
            return await self._caller.call(call, timeout_s)
        return None

    async def _connect(self, task_status: trio.TaskStatus[Caller]) -> None:
        host = read_info(self._cluster)
        if host is None:
            raise DialFailed("the host is not listening")
        credentials = load_credentials(self._node.certificate, self._node.authority_certificate)
        async with await dial(host.address, credentials, HOST_ID) as connection:
            caller = Caller(connection)
            task_status.started(caller)
            await caller.run()
