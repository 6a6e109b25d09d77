"""Calls the container engine directly for terminals, resource usage and a stack's networks.

This module is slow to import, so callers import it only when they encounter a container.
"""

import contextlib
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path
from typing import Any

import attrs
import trio

from swarmtui.commands.interactive.attach import TaskUnreachable, relay_terminal
from swarmtui.commands.interactive.unread_output import UnreadOutput
from swarmtui.engine.address import unreachable_text
from swarmtui.engine.api import Attachment, Engine, EngineAway, EngineRefused
from swarmtui.engine.hosts_file import BRIDGE_NAME, stack_file_path
from swarmtui.engine.labels import network_labels
from swarmtui.engine.leftovers import node_engines
from swarmtui.inspection.container_usage import read_usage
from swarmtui.inspection.usage import Usage
from swarmtui.util.exception_groups import open_unwrapping_nursery

USAGE_TIMEOUT_S = 5.0


@contextlib.asynccontextmanager
async def connect_to_engine(address: str) -> AsyncIterator[Engine]:
    """Connect to a container engine, translating its errors into TaskUnreachable."""
    try:
        async with contextlib.aclosing(Engine(address)) as engine:
            yield engine
    except EngineAway as error:
        raise TaskUnreachable(unreachable_text(address, error)) from None
    except EngineRefused as error:
        raise TaskUnreachable(str(error)) from None


async def remove_stack_network(directory: Path, cluster_id: str, stack: str) -> None:
    """Remove a stopped stack's networks, because an engine has room for only about 30. Raises TaskUnreachable."""
    for address in node_engines(directory):
        async with connect_to_engine(address) as engine:
            for network in await engine.networks(network_labels(cluster_id, stack)):
                await engine.remove_network(network)
    stack_file_path(directory, BRIDGE_NAME, stack).unlink(missing_ok=True)


# -------------------------------------------------------------------------------------------------------------- attach


@attrs.frozen
class _ContainerEndpoint:
    """A `TaskEndpoint` for a container. It translates between the launcher's frames and the engine's API."""

    _engine: Engine
    _id: str
    _attachment: Attachment
    _exit_code: Callable[[], Awaitable[int]]
    _unread: UnreadOutput = attrs.field(factory=UnreadOutput)

    async def send(self, **frame: Any) -> None:
        with contextlib.suppress(EngineAway, EngineRefused):  # the container has exited, which `frames` reports
            if "type" in frame:
                await self._attachment.write(frame["type"].encode("latin-1"))
            elif "size" in frame:
                await self._engine.resize(self._id, *frame["size"])

    async def receive_output(self) -> None:
        with contextlib.suppress(EngineAway):  # the request for the exit code reports the error
            await self._unread.fill(self._attachment)

    async def frames(self) -> AsyncIterator[dict[str, Any]]:
        async for frame in self._unread.frames():
            yield frame
        yield {"exit": await self._exit_code()}


async def attach(address: str, id: str, *, is_terminal: bool, keys: bytes | None) -> int:
    """Attach to a container. The exit code is requested in advance, because the node removes exited containers."""
    async with (
        connect_to_engine(address) as engine,
        engine.begin_wait(id) as exit_code,
        contextlib.aclosing(await engine.attach(id, is_terminal=is_terminal)) as attachment,
        open_unwrapping_nursery() as nursery,
    ):
        endpoint = _ContainerEndpoint(engine, id, attachment, exit_code)
        nursery.start_soon(endpoint.receive_output)
        code = await relay_terminal(endpoint, is_terminal=is_terminal, keys=keys)
        nursery.cancel_scope.cancel()
    return code


# --------------------------------------------------------------------------------------------------------------- usage


async def usage_of_container(address: str, id: str) -> Usage | None:
    """Return a container's resource usage, or None if it has exited or the engine does not respond."""
    with trio.move_on_after(USAGE_TIMEOUT_S), contextlib.suppress(TaskUnreachable):
        async with connect_to_engine(address) as engine:
            return read_usage(await engine.stats(id), time.monotonic())
    return None
