"""Everything that the virtual cluster patches. `patched` undoes all of it, so other tests can share the process.

Only `_patch_scheduler` and `install_run_queue` use trio's internals.
"""

import contextlib
import errno
import fcntl
import gc
import importlib
import os
import pkgutil
import random
import secrets
import sys
import time
from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Mapping
from functools import cache, partial
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest
import trio
from trio._core import _run as trio_run

import swarmtui
from swarmtui.agent.processes import listeners
from swarmtui.client.verdict import edits
from swarmtui.host import retries
from swarmtui.host.events import EventRing
from swarmtui.host.network import bypasses
from swarmtui.host.node_control import NodeControl
from swarmtui.host.served_directory import ServedDirectory
from swarmtui.inspection import frozen_tasks
from swarmtui.platforms import files, ports, processes, sock_diag
from swarmtui.platforms import listeners as platform_listeners
from swarmtui.storage.files import RealFile
from swarmtui.stretched_clock import NODE_CLOCK, NodeClock
from swarmtui.wire import certificates, listener
from swarmtui.wire.dial import DIALLER
from swarmtui.wire.faults import LinkFaults
from tests.support.virtual_time import run_inline
from tests.system.virtual.processes import CURRENT, FIRST_PID

EPOCH = 1_800_000_000.0  # the wall clock at the start of every simulation
FOREIGN_PID = FIRST_PID - 2
NOT_SIMULATED = ("swarmtui.console", "swarmtui.lab", "swarmtui.sim", "swarmtui.demo.", "swarmtui.pytest_plugin")


@contextlib.contextmanager
def patched(
    clock: trio.abc.Clock, seed: int, environment: Mapping[str, str], on_error: Callable[[BaseException], None]
) -> Iterator[None]:
    """Patch the process for one simulation. `on_error` gets the errors that the host would only log."""
    _imported_names()
    with pytest.MonkeyPatch.context() as patch, contextlib.ExitStack() as cleanup:
        cleanup.callback(random.setstate, random.getstate())
        _patch_environment(patch, environment)
        _patch_clocks(patch, clock)
        _patch_chance(patch, seed)
        _patch_scheduler(patch, seed)
        _patch_scans(patch)
        _patch_published_ports(patch)
        _patch_tls(patch)
        _patch_syncs(patch)
        _patch_file_locks(patch)
        _close_afterwards(patch, RealFile, cleanup)
        _close_afterwards(patch, ServedDirectory, cleanup)
        patch.setattr(trio.to_thread, "run_sync", run_inline)
        patch.setattr(gc, "freeze", lambda: None)  # a node's call would keep each simulation in memory
        patch.setattr(gc, "unfreeze", lambda: None)
        patch.setattr(retries, "_log_traceback", on_error)
        yield


@cache
def _imported_names() -> dict[int, list[tuple[object, str]]]:
    """Return each module and name under which the product knows a function, by the function's ID.

    This imports the product first, because a module that was imported later would keep a patched function.
    """
    for module in pkgutil.walk_packages(swarmtui.__path__, "swarmtui."):
        if not module.name.startswith(NOT_SIMULATED) and not module.name.endswith("__main__"):
            importlib.import_module(module.name)
    names = defaultdict(list)
    for module_name, module in list(sys.modules.items()):
        if module_name.startswith("swarmtui."):
            for name in list(vars(module)):
                value = getattr(module, name)  # resolves a lazy import, which could otherwise keep a patched function
                if callable(value):
                    names[id(value)].append((module, name))
    return names


def _replace(patch: pytest.MonkeyPatch, module: object, name: str, function: Callable) -> None:
    """Replace a module's function, also wherever the product has imported it."""
    for importer, alias in _imported_names()[id(getattr(module, name))]:
        patch.setattr(importer, alias, function)
    patch.setattr(module, name, function)


def _patch_environment(patch: pytest.MonkeyPatch, environment: Mapping[str, str]) -> None:
    for name in list(os.environ):
        patch.delenv(name)
    for name, value in environment.items():
        patch.setenv(name, value)
    patch.chdir(environment["HOME"])


def _patch_clocks(patch: pytest.MonkeyPatch, clock: trio.abc.Clock) -> None:
    virtual = {time.time: lambda: EPOCH + clock.current_time(), time.monotonic: clock.current_time}
    for function in (LinkFaults.__init__, EventRing.__init__, NodeControl.__init__, listener.serve):
        defaults = {name: virtual.get(value, value) for name, value in function.__kwdefaults__.items()}
        patch.setattr(function, "__kwdefaults__", defaults)
    for real, function in virtual.items():
        _replace(patch, time, real.__name__, function)
    patch.setattr(NODE_CLOCK, "__dict__", vars(NodeClock()))


def _patch_chance(patch: pytest.MonkeyPatch, seed: int) -> None:
    random.seed(seed)
    patch.setattr(random, "SystemRandom", lambda: random.Random(random.getrandbits(64)))
    patch.setattr(secrets, "randbelow", random.randrange)
    patch.setattr(secrets, "randbits", random.getrandbits)
    patch.setattr(secrets, "token_bytes", random.randbytes)


def _patch_published_ports(patch: pytest.MonkeyPatch) -> None:
    """Let the host listen on any free port, because another test or program may hold the published one."""
    open_listeners = trio.open_tcp_listeners
    patch.setattr(trio, "open_tcp_listeners", lambda port, *, host: open_listeners(0, host=host))
    _replace(patch, ports, "hold_port", lambda host, port: contextlib.nullcontext())
    _replace(patch, ports, "check_before_bind", _check_before_bind)
    _replace(patch, platform_listeners, "find_listener", _find_foreign_server)


def _bind_error(host: str, port: int, *_, **__) -> int:
    return errno.EADDRINUSE if port in DIALLER.get().foreign_servers else 0


def _check_before_bind(host: str, port: int, **_) -> None:
    if number := _bind_error(host, port):
        raise OSError(number, os.strerror(number))


def _find_foreign_server(port: int, host: str = "") -> SimpleNamespace | None:
    name = DIALLER.get().foreign_servers.get(port)
    if name is None:
        return None
    return SimpleNamespace(pid=FOREIGN_PID, name=lambda: name, cmdline=lambda: [name], cwd=lambda: "/")


def _patch_scans(patch: pytest.MonkeyPatch) -> None:
    """Hide this machine's real processes and ports, which would make a run slow and unrepeatable."""
    _replace(patch, processes, "pids", list)
    # Files have real times. Unless a test says otherwise, one has just been edited.
    _replace(patch, edits, "seconds_since_edit", lambda paths, limit_s: 0.0)
    _replace(patch, bypasses, "scan_task_sockets", lambda *_, **__: bypasses.SocketScan())
    _replace(patch, ports, "bind_error", _bind_error)
    _replace(patch, ports, "is_unclaimed", lambda host, port, **_: not DIALLER.get().is_listening(f"{host}:{port}"))
    _replace(patch, ports, "try_lock_port", lambda port: contextlib.ExitStack())
    _replace(patch, sock_diag, "is_available", lambda: True)
    _replace(patch, sock_diag, "listeners", _listeners)
    _replace(patch, frozen_tasks, "is_stopped", lambda pid, **_: False)
    _replace(patch, sock_diag, "connections", list)
    _replace(patch, listeners, "find_own_sockets", _find_own_sockets)
    _replace(patch, listeners, "describe_other_holder", _describe_other_holder)
    _replace(patch, listeners, "may_listen_unseen", lambda task_pid: False)
    patch.setattr(psutil, "process_iter", lambda *_: iter(()))


def _listeners(only_port: int = 0) -> list[sock_diag.Socket]:
    return [
        sock_diag.Socket(("127.0.0.1", port), ("", 0), sock_diag.TCP_LISTEN, 0, inode=process.pid)
        for port, process in DIALLER.get().holders().items()
        if only_port in (0, port)
    ]


def _find_own_sockets(task_pids) -> dict[int, listeners.OwnSockets]:
    return {pid: listeners.OwnSockets(frozenset([pid])) for pid in task_pids}


def _describe_other_holder(port: int, task_pid: int) -> str:
    holder = DIALLER.get().holders().get(port)
    return "" if holder is None or holder.pid == task_pid else holder.name


def _patch_tls(patch: pytest.MonkeyPatch) -> None:
    """Skip building TLS contexts, which is slow. Virtual connections use only the identity in a certificate."""
    unused = object()
    _replace(patch, certificates, "client_context", lambda *_: unused)
    _replace(patch, certificates, "server_context", lambda *_: unused)
    read_identity = certificates.read_identity  # it runs a handshake
    identities = {}

    def read_identity_once(file: Path) -> certificates.Identity:
        contents = file.read_bytes()
        if contents not in identities:
            identities[contents] = read_identity(file)
        return identities[contents]

    _replace(patch, certificates, "read_identity", read_identity_once)


def _patch_syncs(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(os, "fsync", lambda descriptor: None)
    _replace(patch, files, "sync", lambda descriptor: None)
    _replace(patch, files, "write_and_sync", os.pwrite)
    _replace(patch, files, "allocate", os.ftruncate)


def _patch_file_locks(patch: pytest.MonkeyPatch) -> None:
    """Release a process's locks when it is killed. Waiting for a lock fails, because it would block every process."""
    real_flock = fcntl.flock
    owners = {}

    def release(descriptor: int, process: object) -> None:
        if owners[descriptor] is process:
            with contextlib.suppress(OSError):  # it is closed already
                real_flock(descriptor, fcntl.LOCK_UN)

    def flock(file, operation: int) -> None:
        descriptor = file if isinstance(file, int) else file.fileno()
        real_flock(descriptor, operation | fcntl.LOCK_NB)
        process = owners[descriptor] = CURRENT.get()
        process.at_exit["lock", descriptor] = partial(release, descriptor, process)

    patch.setattr(fcntl, "flock", flock)


def _close_afterwards(patch: pytest.MonkeyPatch, kind: type, cleanup: contextlib.ExitStack) -> None:
    """Close the descriptors that this class leaves open until its process exits."""
    real_init, real_close = kind.__init__, kind.close
    still_open = set()

    def init(self, *arguments) -> None:
        real_init(self, *arguments)
        still_open.add(self)

    def close(self) -> None:
        still_open.remove(self)
        real_close(self)

    @cleanup.callback
    def close_all() -> None:
        while still_open:
            real_close(still_open.pop())

    patch.setattr(kind, "__init__", init)
    patch.setattr(kind, "close", close)


def _patch_scheduler(patch: pytest.MonkeyPatch, seed: int) -> None:
    patch.setattr(trio_run, "_ALLOW_DETERMINISTIC_SCHEDULING", True)
    patch.setattr(trio_run, "_r", random.Random(seed))


class _RunQueue(deque):
    """Trio's run queue, which trio copies and clears for each batch. It omits the tasks of stopped processes."""

    def __iter__(self):
        for task in super().__iter__():
            process = task.context.get(CURRENT)
            if process is None or process.is_scheduled:
                yield task
            else:
                process.set_aside.append(partial(self.append, task))


def install_run_queue() -> None:
    """Let processes be paused in the current `trio.run`."""
    runner = trio_run.GLOBAL_RUN_CONTEXT.runner
    runner.runq = _RunQueue(runner.runq)
