"""Gives a task time to finish its requests before it is stopped.

The host process forwards the connections to published ports, so only it knows which are open. It responds at once if
the task has none. If the host is unreachable, the task is stopped without waiting.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

import trio

from swarmtui.datadir.host_info import read_info
from swarmtui.datadir.layout import Layout, NodeLayout
from swarmtui.objects.compose_containers import is_compose_container
from swarmtui.objects.fixed_ports import is_bound_directly
from swarmtui.objects.records import Task
from swarmtui.wire.certificates import HOST_ID, NotCertified, load_credentials
from swarmtui.wire.dial import DialFailed, dial
from swarmtui.wire.host_calls import CONNECTION_DRAIN_S, DrainTask
from swarmtui.wire.node_calls import Done
from swarmtui.wire.rpc import Caller, CallFailed


class PortDrain:
    """Drains tasks over one shared connection to the host, which is opened on demand and runs in `nursery`."""

    def __init__(self, node_directory: Path, nursery: trio.Nursery) -> None:
        self._node = NodeLayout(node_directory)
        self._cluster = Layout(node_directory.parent.parent)
        self._nursery = nursery
        self._caller: Caller | None = None
        self._dialling = trio.Lock()

    async def drain(self, task: Task) -> bool:
        """Have the host stop routing to the task, and wait up to CONNECTION_DRAIN_S for its connections to close.

        Return whether the task should next be removed from its service's DNS names (`containers.discovery`). That
        reconnects the container, which closes any connections that the host still forwards to it. So the answer is
        False if some may remain. It is also False if the whole cluster is stopping, or if the task has neither
        forwarded ports nor names that follow its health.
        """
        is_forwarded = not all(map(is_bound_directly, task.ports))
        if not is_forwarded and (not task.spec.is_container or is_compose_container(task.spec)):
            return False
        with trio.move_on_after(CONNECTION_DRAIN_S), suppress(DialFailed, CallFailed, NotCertified, OSError):
            async with self._dialling:
                if self._caller is None or self._caller.connection.ended is not None:
                    self._caller = await self._nursery.start(self._connect)
            answer = await self._caller.call(DrainTask(task.id))
            return isinstance(answer, Done) and not answer.refused
        return not is_forwarded

    async def _connect(self, task_status: trio.TaskStatus[Caller]) -> None:
        host = read_info(self._cluster)
        if host is None:
            raise DialFailed("the host is not listening")
        credentials = load_credentials(self._node.certificate, self._node.authority_certificate)
        async with await dial(host.address, credentials, HOST_ID) as connection:
            caller = Caller(connection)
            task_status.started(caller)
            await caller.run()
