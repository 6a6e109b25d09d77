"""The fork server: imports a node's code once, then forks a process for each node. Linux only.

   host --{"fork": directory} + power pipe + log--> fork server --fork--> node
   host <--{"forked": pid}, {"ended": pid, "status": n}---------------'

The host forks the server after its imports and before any other work, so host, nodes and commands share most of their
memory. The server is single-threaded and has never run trio, which makes it safe to fork.

It exits only when the host closes its socket. It ignores termination signals, because a system shutdown signals every
process at once, and the host still needs the nodes' exit statuses. Nodes survive the server's death, since their power
pipes belong to the host. A node is reaped only after the host sends {"seen": pid}, so that its pid cannot be reused
before the host has opened the process.

On {"commands": path}, the server listens at that path and starts the warm process (see `command_socket`).

This module imports very little, so that the host can take its lock before the slow imports.
"""

import contextlib
import errno
import importlib
import json
import os
import select
import signal
import socket
import sys
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple, NoReturn

from swarmtui.host.forking.command_socket import CommandSocket
from swarmtui.host.forking.forks import ENDING_SIGNALS, close_files, release_memory, reset_signals, set_title
from swarmtui.util.descriptors import nonblocking_pipe
from swarmtui.util.imports import without_garbage_collection
from swarmtui.util.local_sockets import installed_code_hash, is_warm_process_enabled, remove_abandoned

MESSAGE_BYTES_MAX = 64 * 1024
NODE_PROGRAM = "swarmtui.node.__main__"
POLL_INTERVAL_MS = 60_000  # the interval between checks of the command socket
QUIET_MS = 2_000  # idle time before the warm process starts, so that it does not slow down starting nodes
CHILD_EXIT_TIMEOUT_MS = 100  # how long to wait for each child to exit once the host is gone
WARM = ("swarmtui.node.run", "swarmtui.host.process", "swarmtui.host.forking.preload")
"""Modules to preload for the nodes and the host. If a module defines `warm_up()`, that is called too."""


class Prepared(NamedTuple):
    """A program whose modules are all imported, ready to be forked."""

    run: Callable[[list[str]], int]  # the program's `main`
    title: str  # the module name that `ps` shows for a fork
    code_hash: str  # `installed_code_hash()` at import time, or "" if the warm process is disabled


def prepare(program: str, preload: tuple[str, ...]) -> Prepared:
    """Import `program`, a module with `main(arguments) -> status`, and the `preload` modules that it will need."""
    code_hash = installed_code_hash() if is_warm_process_enabled() else ""  # first, to detect an upgrade during imports
    with without_garbage_collection():
        run = importlib.import_module(program).main
        for name in preload:
            getattr(importlib.import_module(name), "warm_up", _do_nothing)()
    release_memory()
    return Prepared(run, program.removesuffix(".__main__"), code_hash)


def start_fork_server(prepared: Prepared) -> socket.socket | None:
    """Fork the server and return the host's end of its socket, or None if the fork fails.

    Call this before creating anything that nodes must not inherit: threads, connections or signal handlers.
    """
    host_end, server_end = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with server_end:
        try:
            pid = os.fork()
        except OSError:  # the nodes will start as fresh interpreters instead
            host_end.close()
            return None
        if pid == 0:
            _become_fork_server(server_end, prepared)
    return host_end


def _become_fork_server(control: socket.socket, prepared: Prepared) -> NoReturn:
    try:
        for number in ENDING_SIGNALS:
            signal.signal(number, signal.SIG_IGN)
        close_files(control.fileno())  # this also closes the inherited descriptor of host.lock
        set_title(f"{sys.executable} -m swarmtui.host.forking.fork_server")
        _ForkServer(control, *prepared).serve()
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(0)


def _do_nothing() -> None:
    """Do nothing. Used for modules that define no `warm_up`."""


class _ForkServer:
    """The server's loop. `control` is its socket to the host, and the other arguments are those of `Prepared`."""

    def __init__(
        self, control: socket.socket, run: Callable[[list[str]], int], title: str, code_hash: str = ""
    ) -> None:
        self._control = control
        self._run = run
        self._title = title
        self._code_hash = code_hash
        self._commands: CommandSocket | None = None
        self._nodes: set[str] = set()  # the directories of all nodes requested so far
        self._reapable_pids: set[int] = set()  # pids that the host has acknowledged, which may be reaped
        self._signals, self._signal_writer = nonblocking_pipe()

    def serve(self) -> None:
        signal.set_wakeup_fd(self._signal_writer, warn_on_full_buffer=False)
        signal.signal(signal.SIGCHLD, lambda number, frame: None)  # does nothing, but makes the signal wake the poll
        remove_abandoned()
        while self._run_once():
            self._reap_children()
        if self._commands is not None:
            self._commands.close()
        self._wait_for_children()
        remove_abandoned()

    def _run_once(self) -> bool:
        """Wait for a request, a signal or a command, and handle it. Return False once the host has exited."""
        commands = self._commands
        has_several_nodes = len(self._nodes) > 1
        unserved_listeners = commands.unserved_listeners if commands is not None else []
        timeout_ms = QUIET_MS if unserved_listeners and has_several_nodes else POLL_INTERVAL_MS
        ready = _wait_readable([self._control.fileno(), self._signals, *unserved_listeners], timeout_ms)
        if self._signals in ready:
            os.read(self._signals, 4096)
        if commands is not None:
            if ready.intersection(unserved_listeners):
                commands.accept(persistent=has_several_nodes)
            elif not ready and has_several_nodes:
                commands.start(persistent=True)
            commands.reap_and_restore_socket()
        if self._control.fileno() in ready:
            return self._handle_request()
        return True

    def _wait_for_children(self) -> None:
        """Wait briefly for the nodes, which exit along with the host, so that their sockets can be removed."""
        with contextlib.suppress(ChildProcessError):
            while True:
                if not os.waitpid(-1, os.WNOHANG)[0]:
                    if not _wait_readable([self._signals], CHILD_EXIT_TIMEOUT_MS):
                        return
                    os.read(self._signals, 4096)

    def _handle_request(self) -> bool:
        """Handle one message from the host. Return False if the host has exited."""
        try:
            data, descriptors, _, _ = socket.recv_fds(self._control, MESSAGE_BYTES_MAX, 2)
        except ConnectionResetError:  # the host exited with a message unread
            return False
        if not data:
            return False
        request: dict[str, Any] = json.loads(data)
        if "seen" in request:
            self._reapable_pids.add(request["seen"])
            return True
        if "commands" in request:
            self._commands = CommandSocket(request["commands"], Path(request["directory"]), self._code_hash)
            return True
        self._nodes.add(request["fork"])
        answer = {"number": request["number"]}
        try:
            if len(descriptors) < 2:  # the kernel drops passed descriptors when our table is full
                raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))
            pid = os.fork()
            if pid == 0:
                self._become_node(request["fork"], *descriptors)
            answer["forked"] = pid
        except OSError as error:
            answer["refused"] = error.errno
        finally:
            for descriptor in descriptors:
                os.close(descriptor)
        return self._send(answer)

    def _reap_children(self) -> None:
        for pid in tuple(self._reapable_pids):
            ended_pid, status = os.waitpid(pid, os.WNOHANG)
            if ended_pid:
                self._reapable_pids.discard(pid)
                self._send({"ended": pid, "status": os.waitstatus_to_exitcode(status)})

    def _send(self, message: dict[str, int]) -> bool:
        """Send a message to the host. Return False if the host has exited."""
        try:
            self._control.send(json.dumps(message).encode())
        except OSError:
            return False  # the host has exited
        return True

    def _become_node(self, directory: str, power_pipe: int, log: int) -> None:
        """Drop the fork server's state in the forked child, run the node's `main` and exit. Never returns."""
        status = 1
        try:
            reset_signals()
            for standard, descriptor in enumerate((power_pipe, log, log)):
                os.dup2(descriptor, standard)
            close_files()
            sys.argv = [self._title, directory]
            set_title(f"{sys.executable} -m {self._title} {directory}")
            status = self._run([directory])
        except SystemExit as end:
            status = end.code if isinstance(end.code, int) else 1
        except BaseException:
            traceback.print_exc()
        finally:
            with contextlib.suppress(OSError):
                sys.stdout.flush()
                sys.stderr.flush()
            os._exit(status)


def _wait_readable(descriptors: list[int], limit_ms: int) -> set[int]:
    poller = select.poll()  # select(2) cannot handle descriptors above 1,023, which we may have
    for descriptor in descriptors:
        poller.register(descriptor, select.POLLIN)
    return {descriptor for descriptor, _ in poller.poll(limit_ms)}
