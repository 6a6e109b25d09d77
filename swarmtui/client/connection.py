"""`connect`: one client, entered from trio, from asyncio or from a program without an event loop."""

import select
import sys
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from pathlib import Path
from typing import Any

import trio

from swarmtui.client.blocking_bridge import BlockingConnection
from swarmtui.client.cluster import Cluster, connect_to
from swarmtui.client.discovery import find_cluster
lazy from swarmtui.client.asyncio_bridge import AsyncioConnection
lazy from swarmtui.client.blocking import BlockingCluster


def connect(directory: Path | str | None = None, *, role: str = "") -> Connection:
    """Connect to a cluster, given by directory or name; by default, the one that the command line would use here. Use
    `async with` in trio and asyncio, or `with` for blocking calls. `role` selects the certificate: `admin` has full
    access, `observer` can read everything (including `kv`) except environment and config values, and `task` can only
    use `kv`. The default is `admin`, or `task` inside a task. Raises NoCluster."""
    return Connection(connect_to(find_cluster(directory), role, warns=True))


class Connection:
    """The single-use context manager that `connect` and `start` return. Outside trio, the client runs in a thread."""

    _blocking: AbstractContextManager[BlockingCluster]

    def __init__(self, connection: AbstractAsyncContextManager[Cluster]) -> None:
        _refuse_gevent()
        self._connection = connection
        self._used = False

    async def __aenter__(self) -> Cluster:
        self._mark_used()
        if not trio.lowlevel.in_trio_task():
            self._connection = AsyncioConnection(self._connection)
        return await self._connection.__aenter__()

    async def __aexit__(self, *error: Any) -> None:
        await self._connection.__aexit__(*error)

    def __enter__(self) -> BlockingCluster:
        self._mark_used()
        self._blocking = BlockingConnection(self._connection)
        return self._blocking.__enter__()

    def __exit__(self, *error: Any) -> None:
        self._blocking.__exit__(*error)

    def _mark_used(self) -> None:
        if self._used:
            raise RuntimeError("a connection can only be used once; call connect() or start() again")
        self._used = True


def _refuse_gevent() -> None:
    """Raise RuntimeError if gevent has replaced what trio needs. trio's own error would not name the cause."""
    monkey = sys.modules.get("gevent.monkey")
    if monkey is None:
        return
    lacks_poller = monkey.is_module_patched("select") and not (hasattr(select, "epoll") or hasattr(select, "kqueue"))
    if lacks_poller or monkey.is_module_patched("threading"):
        raise RuntimeError(
            "swarmtui's client cannot run after gevent has patched threading or select, as patch_all does; "
            "use it in a process without gevent, such as gunicorn's gthread worker, or run the swarmtui command"
        )
