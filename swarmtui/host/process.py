"""Runs the host once it holds the lock: sets up logging and signals, and reports fatal errors."""

import signal
import socket
import traceback
from collections.abc import Callable, Sequence
from pathlib import Path

import trio

from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import UnreadableCluster, read_manifest
from swarmtui.host.events import EventRing
from swarmtui.host.forking import preload
from swarmtui.host.forking.early_nodes import EarlyNodes
from swarmtui.host.forking.spawning import ForkServer, forking_spawner, interpreter_spawner
from swarmtui.host.host import Host
from swarmtui.host.log import HostLog
from swarmtui.host.provision.node_directories import reconcile_manifest
from swarmtui.objects.events import EventKind
from swarmtui.util.exception_groups import primary_error
from swarmtui.wire.certificates import NotCertified


def serve_directory(
    directory: Path, command: Callable[[Path], Sequence[str]], control: socket.socket | None, early_nodes: EarlyNodes
) -> int:
    """Run the host until it shuts down, and return the exit status. `control` is the socket to the fork server."""
    layout = Layout(directory)
    log = HostLog(layout.host_log)
    spawn = interpreter_spawner(command, early_nodes)
    fork_server = None
    if control is not None:
        fork_server = ForkServer(control)
        spawn = forking_spawner(fork_server, spawn)
    try:
        log.open()
        preload.warm_up()
        log.write("all modules are loaded: the package may be replaced")
        manifest = reconcile_manifest(layout, read_manifest(directory))
        events = EventRing(on_event=log.event)
        host = Host(directory, manifest, events, spawn=spawn, early_nodes=early_nodes, fork_server=fork_server)
        trio.run(_run, host)
    except BaseException as error:
        log.write(_fatal_error_message(primary_error(error), error, directory))
        return 1
    finally:
        early_nodes.discard()
    return 0


async def _run(host: Host) -> None:
    async with trio.open_nursery() as nursery:
        nursery.start_soon(_shut_down_on_signals, host)
        await host.run()
        nursery.cancel_scope.cancel()


async def _shut_down_on_signals(host: Host) -> None:
    """Shut down gracefully, as `down` does, on SIGTERM, SIGINT or SIGHUP."""
    with trio.open_signal_receiver(signal.SIGTERM, signal.SIGINT, signal.SIGHUP) as received:
        async for number in received:
            host.events.emit(EventKind.HOST, f"{signal.Signals(number).name} received")
            host.shut_down()


def _fatal_error_message(cause: BaseException, error: BaseException, directory: Path) -> str:
    """Return a one-line reason for `up` to show, after printing the traceback if the error is unexpected."""
    if isinstance(cause, (UnreadableCluster, NotCertified)):
        return str(cause)
    if isinstance(cause, OSError):
        return f"{cause.filename or directory}: {cause.strerror or cause}"
    traceback.print_exception(error)
    return f"{type(cause).__name__}: {cause}"
