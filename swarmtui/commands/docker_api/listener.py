"""Offers the API on a Unix socket that only this user can open."""

import os
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial

import trio

from swarmtui.commands.docker_api.engine_routes import is_upload
from swarmtui.commands.docker_api.routes import route_request, to_api_error
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.docker_swarm.api_server import ApiConnection
from swarmtui.engine.address import OWN_API_PREFIX
from swarmtui.util import local_sockets

SOCKET_MODE = 0o600


@asynccontextmanager
async def serve_api(context: Context, name: str) -> AsyncIterator[str]:
    """Serve the API and yield its address. The socket is outside the project, because socket paths must be short."""

    async def serve(stream: trio.SocketStream) -> None:
        answer = partial(route_request, context)
        explain = partial(to_api_error, context.out)
        await ApiConnection(stream, answer, explain, is_upload=is_upload).serve()

    path = f"{local_sockets.socket_directory()}/{OWN_API_PREFIX}{name}"
    listener = _listen(path)
    async with trio.open_nursery() as nursery:
        try:
            nursery.start_soon(trio.serve_listeners, serve, [listener])
            yield f"unix://{path}"
        finally:
            local_sockets.remove(path)
            nursery.cancel_scope.cancel()


def _listen(path: str) -> trio.SocketListener:
    local_sockets.remove_abandoned()
    if path in local_sockets.socket_paths():
        raise CommandFailed(f"the Docker API of this cluster is already served at unix://{path}")
    try:
        listener = socket.socket(fileno=local_sockets.listen_at(path))
        os.chmod(path, SOCKET_MODE)  # until this call, only the private directory protects the socket
    except OSError as error:
        raise CommandFailed(
            f"cannot listen on {path}: {error.strerror or error}; set XDG_RUNTIME_DIR to another directory"
        ) from None
    return trio.SocketListener(trio.socket.from_stdlib_socket(listener))
