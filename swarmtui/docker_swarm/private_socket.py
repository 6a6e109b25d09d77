"""Serves Unix sockets that only this user can reach, and finds out whether docker or ssh can connect to one."""

import os
import socket
import subprocess
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress

import trio

from swarmtui.util.exception_groups import open_unwrapping_nursery

USUAL_PARENT = "/tmp"  # TMPDIR may be too long for a socket's path
PROBE_LIMIT_S = 30.0


@asynccontextmanager
async def serve_private_socket(
    handler: Callable[[trio.SocketStream], Awaitable[None]], parent: str
) -> AsyncIterator[str]:
    """Serve a socket in a temporary directory below `parent`, and yield its path."""
    with tempfile.TemporaryDirectory(prefix="swarmtui-", dir=parent) as directory, socket.socket(socket.AF_UNIX) as raw:
        path = f"{directory}/socket"
        raw.bind(path)
        raw.listen()
        listener = trio.SocketListener(trio.socket.from_stdlib_socket(raw))
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(trio.serve_listeners, handler, [listener])
            yield path
            nursery.cancel_scope.cancel()


async def can_connect(
    command_for: Callable[[str], Sequence[str]], environment: Mapping[str, str], parent: str = USUAL_PARENT
) -> bool:
    """Whether a program connects to a socket below `parent`. `command_for` gets its path. The socket leads nowhere."""
    connected = trio.Event()

    async def note_connection(_: trio.SocketStream) -> None:
        connected.set()

    with trio.move_on_after(PROBE_LIMIT_S), suppress(OSError):
        async with serve_private_socket(note_connection, parent) as path:
            await trio.run_process(
                command_for(path),
                env=environment,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                check=False,
                start_new_session=True,
            )
    return connected.is_set()


async def find_parent_for_docker(environment: Mapping[str, str]) -> str:
    """Return a directory whose sockets the docker command can reach.

    Docker from Ubuntu's snap has its own /tmp, but can use the home directory, except for its hidden directories.
    """
    for parent in (USUAL_PARENT, os.path.expanduser("~")):  # noqa: ASYNC240  (it reads a variable)
        if await can_connect(lambda path: ["docker", "--host", f"unix://{path}", "version"], environment, parent):
            return parent
    return USUAL_PARENT  # the real command will report why it fails
