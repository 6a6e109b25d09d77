"""The fork server: imports a node's code once, then forks a process for each node.

    host --{"fork": directory} + power pipe + log--> fork server --fork--> node
    host <--{"forked": pid}, {"ended": pid, "status": n}---------------'

It is itself a copy of the host, made when that has imported everything and done nothing yet: host, nodes and commands
share most of their memory. Single-threaded and idle; nothing of trio has run in it, so a copy is as good as new. It ends
with its host (end-of-file on its socket) and with nothing else: a machine that shuts down signals every process at once, and the nodes are to end
in order, which the host awaits. Without it the nodes do not notice, for their power pipe is the host's. A node is not
reaped before the host has said that it has seen it, so that its pid cannot become a stranger's. Linux only; elsewhere
nodes are fresh interpreters.

Told {"commands": path} it listens there, and makes the warm process that runs commands (`command_socket`).

Imports next to nothing at the top: a host takes its lock first.
"""

from __future__ import annotations

import contextlib
import errno
import gc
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
from swarmtui.host.forking.forks import ENDING_SIGNALS, close_files, forget_signals, set_title, tidy_memory
from swarmtui.util.descriptors import nonblocking_pipe
from swarmtui.util.local_sockets import fingerprint, remove_abandoned, runs_commands

MESSAGE_BYTES_MAX = 64 * 1024
NODE_PROGRAM = "swarmtui.node.__main__"
LOOK_MS = 60_000  # between two looks at the socket for commands
QUIET_MS = 2_000  # without an order: the nodes have had the processor for themselves
CHILDREN_MS = 100  # for each to end after the host
WARM = ("swarmtui.node.run", "swarmtui.host.process", "swarmtui.host.forking.preload")
"""What node and host import later, when they run; `warm_up()` of each is called, if it has one."""


class Prepared(NamedTuple):
    """A program that is in memory."""

    run: Callable[[list[str]], int]
    title: str
    imported: str  # fingerprint; "" if no commands are to be run


def prepare(program: str, warm: tuple[str, ...]) -> Prepared:
    """Imports all of this program, a module with `main(arguments) -> status`."""
    imported = fingerprint() if runs_commands() else ""  # of what is about to be
    thresholds = gc.get_threshold()
    gc.set_threshold(
        *thresholds[:2], 1_000_000
    )  # the garbage of imports dies young: a look through everything finds none
    run = importlib.import_module(program).main
    for name in warm:
        getattr(importlib.import_module(name), "warm_up", _nothing)()
    gc.collect(1)
    gc.set_threshold(*thresholds)
    gc.freeze()  # what is there now stays shared between all copies
    tidy_memory()
    return Prepared(run, program.removesuffix(".__main__"), imported)


def start_fork_server(prepared: Prepared) -> socket.socket | None:
    """Makes the fork server of this program; returns the host's end of its socket. None if no process can be had for one now.

    To be called before this process has done anything that a copy should not have: a thread, a connection, a handler."""
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with theirs:
        try:
            pid = os.fork()
        except OSError:  # refused: the nodes will be fresh interpreters
            ours.close()
            return None
        if pid == 0:
            _become_fork_server(theirs, prepared)
    return ours


def _become_fork_server(control: socket.socket, prepared: Prepared) -> NoReturn:
    try:
        for number in ENDING_SIGNALS:
            signal.signal(number, signal.SIG_IGN)
        close_files(control.fileno())  # the host's lock above all
        set_title(f"{sys.executable} -m swarmtui.host.forking.fork_server")
        _ForkServer(control, *prepared).serve()
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(0)


def _nothing() -> None:
    """What a module without `warm_up` does."""


class _ForkServer:
    def __init__(self, control: socket.socket, run: Callable[[list[str]], int], title: str, imported: str = "") -> None:
        self._control = control
        self._run = run
        self._title = title
        self._imported = imported
        self._commands: CommandSocket | None = None
        self._nodes: set[str] = set()  # the directories of all that were asked for
        self._seen: set[int] = set()  # by the host, so they may be reaped
        self._signals, self._signal_writer = nonblocking_pipe()

    def serve(self) -> None:
        """Until the host has ended."""
        signal.set_wakeup_fd(self._signal_writer, warn_on_full_buffer=False)
        signal.signal(signal.SIGCHLD, lambda number, frame: None)
        remove_abandoned()
        while self._step():
            self._reap()
        if self._commands is not None:
            self._commands.close()
        self._await_children()
        remove_abandoned()

    def _step(self) -> bool:
        commands, is_large = self._commands, len(self._nodes) > 1
        unattended = commands.unattended if commands is not None else []
        ready = _readable(
            [self._control.fileno(), self._signals, *unattended], QUIET_MS if unattended and is_large else LOOK_MS
        )
        if self._signals in ready:
            os.read(self._signals, 4096)
        if commands is not None:
            if ready.intersection(unattended):
                commands.answer(stays=is_large)
            elif not ready and is_large:
                commands.start(stays=True)
            commands.look()
        return self._control.fileno() not in ready or self._obey()

    def _await_children(self) -> None:
        """Without their host nodes end at once, and leave their sockets."""
        with contextlib.suppress(ChildProcessError):
            while True:
                if not os.waitpid(-1, os.WNOHANG)[0]:
                    if not _readable([self._signals], CHILDREN_MS):
                        return
                    os.read(self._signals, 4096)

    def _obey(self) -> bool:
        try:
            data, descriptors, _, _ = socket.recv_fds(self._control, MESSAGE_BYTES_MAX, 2)
        except ConnectionResetError:  # the host has ended with a message unread
            return False
        if not data:
            return False
        order: dict[str, Any] = json.loads(data)
        if "seen" in order:
            self._seen.add(order["seen"])
            return True
        if "commands" in order:
            self._commands = CommandSocket(order["commands"], Path(order["directory"]), self._imported)
            return True
        self._nodes.add(order["fork"])
        answer = {"number": order["number"]}
        try:
            if len(descriptors) < 2:  # there was no room for what came with the order
                raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))
            pid = os.fork()
            if pid == 0:
                self._become_node(order["fork"], *descriptors)
            answer["forked"] = pid
        except OSError as error:
            answer["refused"] = error.errno
        finally:
            for descriptor in descriptors:
                os.close(descriptor)
        return self._tell(answer)

    def _reap(self) -> None:
        for pid in tuple(self._seen):
            ended, status = os.waitpid(pid, os.WNOHANG)
            if ended:
                self._seen.discard(pid)
                self._tell({"ended": pid, "status": os.waitstatus_to_exitcode(status)})

    def _tell(self, message: dict[str, int]) -> bool:
        try:
            self._control.send(json.dumps(message).encode())
        except OSError:
            return False  # the host has ended
        return True

    def _become_node(self, directory: str, power: int, log: int) -> None:
        """Never returns: what a fresh interpreter would do with this program, and nothing of the fork server left."""
        status = 1
        try:
            forget_signals()
            for standard, descriptor in enumerate((power, log, log)):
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


def _readable(descriptors: list[int], limit_ms: int) -> set[int]:
    waiting = select.poll()  # select(2) knows no descriptor above 1,023, and we may have inherited as many
    for descriptor in descriptors:
        waiting.register(descriptor, select.POLLIN)
    return {descriptor for descriptor, _ in waiting.poll(limit_ms)}
