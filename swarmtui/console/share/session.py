"""Runs the server in a thread that outlives the application, so that a lesson can restart and keep its viewers."""

import ipaddress
import socket
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import contextmanager

import psutil
import trio

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.share import ShareAddress
from swarmtui.console.share.presenter import Share
from swarmtui.console.share.server import ShareServer


@contextmanager
def serve_viewers(address: ShareAddress) -> Iterator[Share]:
    """Serve viewers until the block ends. Raises CommandFailed if the address cannot be used."""
    started: Future[trio.lowlevel.TrioToken] = Future()
    scope = trio.CancelScope()

    async def serve() -> None:
        started.set_result(trio.lowlevel.current_trio_token())
        listeners = [trio.SocketListener(trio.socket.from_stdlib_socket(listener))]
        with scope:
            await trio.serve_listeners(server.serve_connection, listeners)

    with _listen(address) as listener:
        bound, port = listener.getsockname()[:2]
        host = _network_address(listener.family) if ipaddress.ip_address(bound).is_unspecified else address.host
        server = ShareServer(host)
        thread = threading.Thread(target=trio.run, args=(serve,), name="share", daemon=True)
        thread.start()
        token = started.result()
        try:
            yield Share(f"http://{_authority(host, port)}{server.path}", server, token)
        finally:
            token.run_sync_soon(scope.cancel)
            thread.join()


def _listen(address: ShareAddress) -> socket.socket:
    family = socket.AF_INET6 if ":" in address.host else socket.AF_INET
    try:
        return socket.create_server((address.host, address.port), family=family)
    except OSError as error:
        reason = (error.strerror or str(error)).partition(" (while")[0].lower()
        raise CommandFailed(f"cannot share on {_authority(address.host, address.port)}: {reason}") from None


def _authority(host: str, port: int) -> str:
    """Return the host and port as they are written in a URL."""
    if ":" in host:
        host = f"[{host}]"
    return f"{host}:{port}" if port else host


def _network_address(family: socket.AddressFamily) -> str:
    """Return the first address of this machine that other machines could reach, or else the loopback address."""
    running = {name for name, status in psutil.net_if_stats().items() if status.isup}
    addresses = (
        ipaddress.ip_address(entry.address)
        for name, entries in psutil.net_if_addrs().items()
        for entry in entries
        if name in running and entry.family == family
    )
    loopback = "::1" if family == socket.AF_INET6 else "127.0.0.1"
    return next(
        (str(address) for address in addresses if not address.is_loopback and not address.is_link_local), loopback
    )
