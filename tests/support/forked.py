"""Runs commands and hosts as forks of a server that has already imported them, which saves most of their startup.

Each fork has its own directory, environment and streams, and starts as `python -m` does. It inherits the server's
import path, locale, signals and limits, so a test of those needs a fresh interpreter.
"""

import contextlib
import gc
import json
import os
import pkgutil
import runpy
import select
import signal
import socket
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Callable, Mapping, Sequence
from functools import cache
from importlib import import_module
from pathlib import Path

from swarmtui.datadir.layout import Layout
from swarmtui.host.forking.forks import TITLE_ROOM
from swarmtui.program import command

LAZY = ("swarmtui.cli.start", "swarmtui.host.main", "swarmtui.host.provision.create", "ruamel.yaml")
LAZY_PACKAGES = ("commands", "client", "project", "parsing", "engine", "interpreter")
EXIT_LIMIT_S = 30.0
OUTPUT_BYTES_MAX = 4000  # of a command that timed out, in the error
FORKS_HOSTS = sys.platform == "linux"  # a host is identified by its command line, which a fork must overwrite


class Forked:
    """A forked process. It writes two lines to its channel: its pid, and its exit code unless it is killed."""

    def __init__(self, channel: socket.socket) -> None:
        self._channel = channel
        self.returncode: int | None = None
        self.pid = int(self._line())

    def __del__(self) -> None:
        self._channel.close()

    def poll(self, timeout_s: float = 0.0) -> int | None:
        """Return the exit code, or None if the process is still running after `timeout_s`."""
        waiting = select.poll()
        waiting.register(self._channel, select.POLLIN)
        if self.returncode is None and waiting.poll(timeout_s * 1000):
            self.returncode = int(self._line() or -1)
        return self.returncode

    def kill(self) -> None:
        if self.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, signal.SIGKILL)

    def wait(self) -> None:
        self.poll(EXIT_LIMIT_S)

    def _line(self) -> bytes:
        with self._channel.makefile("rb", buffering=0) as lines:
            return lines.readline()


class Forks:
    """A connection to the fork server, which exits when its last connection is closed."""

    def __init__(self, requests: socket.socket, server: subprocess.Popen[bytes] | None = None) -> None:
        self._requests = requests
        self._server = server

    def run(
        self, words: Sequence[str], directory: Path, environment: Mapping[str, str], timeout_s: float
    ) -> subprocess.CompletedProcess[str]:
        """Run `swarmtui WORDS` without input, like `subprocess.run`."""
        with tempfile.TemporaryFile("w+") as out, tempfile.TemporaryFile("w+") as err:
            process = self._fork(["swarmtui", *words], directory, environment, out.fileno(), err.fileno())
            try:
                if (code := process.poll(timeout_s)) is None:
                    error = subprocess.TimeoutExpired(words, timeout_s)
                    for file in (out, err):
                        error.add_note(os.pread(file.fileno(), OUTPUT_BYTES_MAX, 0).decode(errors="replace"))
                    raise error
            except BaseException:
                os.kill(process.pid, signal.SIGKILL)
                raise
            out.seek(0)
            err.seek(0)
            return subprocess.CompletedProcess(words, code, out.read(), err.read())

    def spawn_host(self, layout: Layout, host_command: Callable[[Path], Sequence[str]]) -> Forked:
        """Fork a host process. This replaces the function with which `start_host` spawns one."""
        argv = host_command(layout.directory)[command("").index("") :]
        log = os.open(layout.host_log, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
        try:
            return self._fork(argv, Path("/"), os.environ, log, log)
        finally:
            os.close(log)

    def _fork(self, argv: Sequence[str], directory: Path, environment: Mapping[str, str], out: int, err: int) -> Forked:
        ours, theirs = socket.socketpair()
        with theirs:
            socket.send_fds(self._requests, [b"."], [theirs.fileno(), self._requests.fileno(), out, err])
        ours.sendall(json.dumps([argv, str(directory), dict(environment)]).encode() + b"\n")
        return Forked(ours)


@cache
def forks(**variables: str) -> Forks:
    """Return the fork server that was started with these extra variables. It exits with this process."""
    ours, theirs = socket.socketpair()
    with theirs:
        argv = command(__name__, *TITLE_ROOM)
        return Forks(ours, subprocess.Popen(argv, stdin=theirs, stdout=subprocess.DEVNULL, env=os.environ | variables))


def _import_all() -> None:
    from swarmtui.host.forking import fork_server

    fork_server.prepare(fork_server.NODE_PROGRAM, fork_server.WARM)
    for name in LAZY:
        import_module(name)
    for name in LAZY_PACKAGES:
        package = import_module(f"swarmtui.{name}")
        for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
            if not module.name.endswith("__main__"):
                import_module(module.name)
    import_module("swarmtui.cli.warm").preload_for_forks(Path(os.devnull))
    gc.freeze()


def _serve() -> None:
    _import_all()
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    requests = socket.socket(fileno=0)
    while files := socket.recv_fds(requests, 1, 4)[1]:
        if os.fork() == 0:
            try:
                _become_program(*files)
            except BaseException:
                traceback.print_exc()
            finally:
                os._exit(0)
        for file in files:
            os.close(file)


def _become_program(channel: int, requests: int, out: int, err: int) -> None:
    from swarmtui.commands.machine import early_host
    from swarmtui.commands.machine import start_host as start

    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    for file in (channel, requests):
        os.set_inheritable(file, False)
    for standard, file in enumerate((os.open(os.devnull, os.O_RDONLY), out, err)):
        os.dup2(file, standard)
        os.close(file)
    with open(channel, closefd=False) as request:
        sys.argv, directory, environment = json.loads(request.readline())
    os.write(channel, b"%d\n" % os.getpid())
    os.chdir(directory)
    os.environ.clear()
    os.environ.update(environment)
    if sys.argv[0] != "swarmtui":  # a host
        os.setsid()
        os.close(requests)
    elif FORKS_HOSTS:
        start._spawn_host = Forks(socket.socket(fileno=requests)).spawn_host
        early_host.early_host = contextlib.nullcontext
    code = 0
    try:
        runpy.run_module(sys.argv[0], run_name="__main__")
    except SystemExit as end:
        code = end.code or 0
    sys.stderr.flush()
    with contextlib.suppress(BrokenPipeError):  # a host outlives the command that started it
        os.write(channel, b"%d\n" % code)


if __name__ == "__main__":
    _serve()
