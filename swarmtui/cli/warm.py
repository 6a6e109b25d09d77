"""A cluster's warm process, which preloads the commands and forks to run each one.

It is forked from the host's fork server (`host.forking.command_socket`). `handover` is the client and describes the
protocol, and `warm_fork` is what each fork runs. One spare fork is made in advance.
"""

import contextlib
import os
import select
import signal
import socket
from importlib import import_module
from pathlib import Path
from typing import NamedTuple

import swarmtui.cli.run_command  # a command imports these two only when it runs
import swarmtui.client.cluster  # noqa: F401
from swarmtui.cli.handover import GO
from swarmtui.cli.warm_fork import run_command_and_exit
from swarmtui.commands.registry import REGISTRY
from swarmtui.datadir.layout import Layout
from swarmtui.interpreter.grammar import parse
from swarmtui.objects.encoding.codec import converter
from swarmtui.objects.manifest import Manifest
from swarmtui.parsing.located import SourceFile
from swarmtui.parsing.yaml import read_yaml
from swarmtui.util.descriptors import nonblocking_pipe
from swarmtui.util.imports import without_garbage_collection
from swarmtui.util.local_sockets import STARTING, installed_code_hash, is_peer_same_user
from swarmtui.wire import codec
from swarmtui.wire.certificates import NotCertified, preload_credentials

# What `up` and `down` import only when they run.
PRELOADED = (
    "swarmtui.commands.local.up.bring_up",
    "swarmtui.commands.local.up.apply",
    "swarmtui.commands.local.up.compose_data",
    "swarmtui.commands.local.up.engine_facts",
    "swarmtui.commands.local.up.set_aside_containers",
    "swarmtui.commands.local.up.taken_names",
    "swarmtui.commands.local.down.bring_down",
    "swarmtui.commands.local.edits.scan",
    "swarmtui.commands.local.images.early_pulls",
    "swarmtui.commands.local.images.provide",
    "swarmtui.commands.local.ports.shared_networks",
    "swarmtui.commands.machine.force_down",
)
CHECK_INTERVAL_S = 0.01  # during the preloading; it must be well below `handover.RESPONSE_TIMEOUT_S`


def preload_for_forks(directory: Path) -> None:
    """Import and set up what commands need, so that each fork inherits it. `directory` is the cluster's."""
    for name in PRELOADED:
        import_module(name)
    for _ in REGISTRY.values():
        pass  # the registry imports each command's module on first access
    converter.get_structure_hook(Manifest)
    codec.prepare()  # The imports above registered more classes.
    # These two calls are only for what they import and cache on their first use.
    parse(["status"])
    read_yaml("services: {web: {scale: 1}}", SourceFile("compose.yaml"))
    layout = Layout(directory)
    with contextlib.suppress(OSError, NotCertified):  # each command will report the error itself
        preload_credentials(layout.certificate("admin"), layout.authority_certificate)


class Fork(NamedTuple):
    """A fork that waits to receive a client's connection on `channel`, and exits if the channel closes."""

    pid: int
    channel: socket.socket


class _ParentExited(BaseException):
    """Ends the preloading. No library that is being imported catches a BaseException."""


class Server:
    """The warm process's main loop, which ends when the pipe `parent` closes.

    `code_id` identifies the loaded code, and `directory` is the cluster's.
    """

    def __init__(self, listener: socket.socket, parent: int, code_id: str, directory: Path) -> None:
        self._directory = directory
        self._listener = listener
        self._parent = parent
        self._code_id = code_id
        self._forks: dict[int, socket.socket] = {}  # the client connection of each busy fork, keyed by pid
        self._spare: Fork | None = None
        self._signals, self._signal_writer = nonblocking_pipe()

    def serve(self, first_client: socket.socket | None, idle_s: float | None) -> None:
        """Serve commands until the parent exits or none arrives for `idle_s`. Then wait for the running commands."""
        signal.set_wakeup_fd(self._signal_writer, warn_on_full_buffer=False)
        signal.signal(signal.SIGCHLD, lambda number, frame: None)  # only a handled signal is written to the wakeup pipe
        if first_client is not None:  # its fork imports only what this command needs, which is quicker than waiting
            self._dispatch(first_client)
        try:
            with contextlib.suppress(_ParentExited):
                for client in self._preload():
                    self._dispatch(client)
                self._accept_clients(idle_s)
        finally:
            self._listener.close()
            if self._spare is not None:
                os.kill(self._spare.pid, signal.SIGKILL)
            while self._forks or self._spare is not None:
                self._wait_readable()

    def _preload(self) -> list[socket.socket]:
        """Run `preload_for_forks`, and return the clients that have connected meanwhile and were told to wait."""
        clients = []

        def check(*_: object) -> None:
            ready = self._wait_readable(self._listener.fileno(), self._parent, limit_s=0)
            if self._parent in ready:
                raise _ParentExited
            if self._listener.fileno() in ready:
                with contextlib.suppress(OSError):
                    clients.append(self._listener.accept()[0])
                    clients[-1].send(STARTING)
            signal.setitimer(signal.ITIMER_REAL, CHECK_INTERVAL_S)

        signal.signal(signal.SIGALRM, check)
        try:
            check()
            with without_garbage_collection():
                preload_for_forks(self._directory)
        finally:
            signal.signal(signal.SIGALRM, lambda number, frame: None)
            signal.setitimer(signal.ITIMER_REAL, 0)
        if installed_code_hash() != self._code_id:
            raise ImportError("the package was replaced during the imports")
        return clients

    def _accept_clients(self, idle_s: float | None) -> None:
        while True:
            if self._spare is None and not self._forks:
                with contextlib.suppress(OSError):  # out of processes
                    self._spare = self._fork(is_spare=True)
            limit_s = None if self._forks else idle_s
            ready = self._wait_readable(self._listener.fileno(), self._parent, limit_s=limit_s)
            if self._parent in ready or not ready:
                return
            if self._listener.fileno() in ready:
                self._dispatch(self._listener.accept()[0])

    def _wait_readable(self, *descriptors: int, limit_s: float | None = None) -> set[int]:
        """Return the descriptors that become readable. Also reap exited forks, and kill those whose client has gone."""
        poller = select.poll()
        for descriptor in (self._signals, *descriptors):
            poller.register(descriptor, select.POLLIN)
        for connection in self._forks.values():
            poller.register(connection, 0)  # poll reports a hangup even with an empty mask
        timeout_ms = None if limit_s is None else limit_s * 1000
        ready = {descriptor for descriptor, _ in poller.poll(timeout_ms)}
        for pid, connection in self._forks.items():
            if connection.fileno() in ready:
                os.kill(pid, signal.SIGKILL)  # the fork is not reaped yet, so the pid is still valid
        if self._signals in ready:
            os.read(self._signals, 4096)
            self._reap_forks()
        return ready

    def _dispatch(self, connection: socket.socket) -> None:
        """Pass a client's connection to the spare fork or to a new one. On failure, close it, which declines it."""
        if not is_peer_same_user(connection):
            connection.close()
            return
        try:
            spare = self._spare or self._fork(is_spare=False)
            self._spare = None
            with spare.channel:
                socket.send_fds(spare.channel, [GO], [connection.fileno()])
        except OSError:  # out of processes, or the spare fork was killed
            connection.close()
        else:
            self._forks[spare.pid] = connection

    def _fork(self, *, is_spare: bool) -> Fork:
        """Fork a process for one command. `is_spare` means that no client is waiting for it yet. Raises OSError."""
        our_end, fork_end = socket.socketpair()
        with fork_end:
            pid = os.fork()
            if pid == 0:
                run_command_and_exit(fork_end, self._code_id, is_spare=is_spare)
        return Fork(pid, our_end)

    def _reap_forks(self) -> None:
        with contextlib.suppress(ChildProcessError):  # no children are left
            while True:
                pid, status = os.waitpid(-1, os.WNOHANG)
                if not pid:
                    break
                if self._spare is not None and self._spare.pid == pid:
                    self._spare.channel.close()
                    self._spare = None
                elif pid in self._forks:
                    with self._forks.pop(pid) as connection, contextlib.suppress(OSError):
                        code = os.waitstatus_to_exitcode(status)
                        if code < 0:  # killed by a signal, so the fork could not report its own exit code
                            connection.send(str(code).encode())
