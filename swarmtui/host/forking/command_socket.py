"""The socket on which commands reach the warm process (`cli.warm`), which the fork server starts on demand.

A warm process takes 25 MB, a third of the memory of a one-node cluster. With one node, it therefore starts at the first
command and exits after IDLE_S without a command. In a larger cluster it starts after the nodes and keeps running.
"""

import contextlib
import importlib
import os
import socket
import sys
import traceback
from pathlib import Path
from typing import NoReturn

from swarmtui.host.forking.forks import close_files, reset_signals, set_title
from swarmtui.util.imports import without_garbage_collection
from swarmtui.util.local_sockets import STARTING, installed_code_hash, listen_at, remove

WARM_PROGRAM = "swarmtui.cli.warm"
IDLE_S = 300.0


class CommandSocket:
    """Owns the listening socket and the warm process. `code_hash` is `installed_code_hash()` at import time.

    No method raises, because commands can always run as ordinary processes instead.
    """

    def __init__(self, path: str, directory: Path, code_hash: str) -> None:
        self._path = path
        self._directory = directory
        self._code_hash = code_hash
        self._listener: socket.socket | None = None
        self._is_closed = False
        self._warm: tuple[int, int] | None = None  # the warm process's pid, and a pipe that is closed to stop it
        self._stopping: set[int] = set()  # the pids of stopped warm processes that have not been reaped yet
        self.reap_and_restore_socket()

    @property
    def unserved_listeners(self) -> list[int]:
        """Return the listening socket's descriptor in a list, or [] if a warm process is already accepting on it."""
        return [self._listener.fileno()] if self._listener is not None and self._warm is None else []

    def reap_and_restore_socket(self) -> None:
        """Reap exited warm processes, and recreate the socket if it was deleted, as can happen at logout."""
        self._stopping = {pid for pid in self._stopping if not os.waitpid(pid, os.WNOHANG)[0]}
        if self._warm is not None:
            warm_pid, stop_pipe = self._warm
            ended_pid, status = os.waitpid(warm_pid, os.WNOHANG)
            if ended_pid:
                os.close(stop_pipe)
                self._warm = None
                if os.waitstatus_to_exitcode(status) > 0:  # The warm process failed, and a new one would fail too.
                    self.close()
        if not self._is_closed and (self._listener is None or not os.path.exists(self._path)):
            self._stop_listening()
            with contextlib.suppress(OSError):
                self._listener = socket.socket(fileno=listen_at(self._path))

    def accept(self, *, persistent: bool) -> None:
        """Accept a command's connection and start a warm process to serve it. See `start` for `persistent`."""
        assert self._listener is not None
        try:
            caller, _ = self._listener.accept()
        except OSError:  # Out of descriptors: stop listening, or poll() would spin.
            self._stop_listening()
            return
        with caller, contextlib.suppress(OSError):
            caller.send(STARTING)
            self.start(persistent=persistent, first_client=caller)

    def start(self, *, persistent: bool, first_client: socket.socket | None = None) -> None:
        """Fork a warm process unless one is running. It serves the accepted connection `first_client`, if given.

        A `persistent` one keeps running. Any other exits after IDLE_S without a command.
        """
        if not self.unserved_listeners:
            return
        with contextlib.suppress(OSError), contextlib.ExitStack() as closing:
            read_end, write_end = os.pipe()
            for end in (read_end, write_end):
                closing.callback(os.close, end)
            pid = os.fork()
            if pid == 0:
                self._become_warm_process(read_end, first_client, None if persistent else IDLE_S)
            closing.pop_all()
            os.close(read_end)
            self._warm = pid, write_end

    def close(self) -> None:
        self._is_closed = True
        self._stop_listening()

    def _stop_listening(self) -> None:
        if self._listener is not None:
            remove(self._path)
            self._listener.close()
        if self._warm is not None:
            warm_pid, stop_pipe = self._warm
            self._stopping.add(warm_pid)
            os.close(stop_pipe)
        self._listener = None
        self._warm = None

    def _become_warm_process(self, parent: int, first_client: socket.socket | None, idle_s: float | None) -> NoReturn:
        """Serve commands in the forked child, and exit. `parent` is a pipe that the fork server closes to stop it."""
        status = 1
        try:
            reset_signals()
            set_title(f"{sys.executable} -m {WARM_PROGRAM}")
            os.dup2(parent, 0)
            close_files(
                *(open_socket.fileno() for open_socket in (self._listener, first_client) if open_socket is not None)
            )
            if installed_code_hash() == self._code_hash:  # otherwise the package was replaced on disk
                with without_garbage_collection():
                    warm = importlib.import_module(WARM_PROGRAM)
                warm.Server(self._listener, 0, self._code_hash, self._directory).serve(first_client, idle_s)
                status = 0
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(status)
