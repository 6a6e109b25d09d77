"""Starts the nodes' interpreters before the host's slow imports, on systems that have no fork server.

A node's standard input is a pipe from the host, called its power pipe because the node exits when it closes. A node
imports its modules and then waits for the first line on that pipe, without touching its data. The host sends that line
only after the checks that precede every start of a node (`supervisor`), so starting the interpreter early is harmless.
"""

import contextlib
import os
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from swarmtui.datadir.layout import Layout
from swarmtui.util.descriptors import with_original_limit


class Interpreter(NamedTuple):
    """A Python process that was started to run a node."""

    process: subprocess.Popen[bytes]
    pipe: int  # the host's end of the process's standard input
    log: os.stat_result  # identifies the file that the process logs to

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        os.close(self.pipe)


def start_interpreter(command: Sequence[str], log: int) -> Interpreter:
    """Start a node's process with a new power pipe as its input and `log` as its output. Raises OSError."""
    read_end, write_end = os.pipe()
    try:
        process = subprocess.Popen(
            with_original_limit(command), stdin=read_end, stdout=log, stderr=log, cwd="/", process_group=0
        )
    except BaseException:
        os.close(write_end)
        raise
    finally:
        os.close(read_end)
    return Interpreter(process, write_end, os.fstat(log))


def open_log(path: Path) -> int:
    """Open a node's log for appending, creating it if necessary, and return the descriptor."""
    return os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, 0o600)


class EarlyNodes:
    """The interpreters that were started early, and wait for the host to start their nodes."""

    def __init__(self) -> None:
        self._waiting: dict[Path, Interpreter] = {}  # by the node's directory

    def start(self, cluster: Path, command: Callable[[Path], Sequence[str]]) -> None:
        """Start an interpreter for each node in the directory `cluster`. `command` builds its command line.

        Errors are ignored. The node then has no early interpreter, so its ordinary start tries again and reports them.
        """
        layout = Layout(cluster)
        for directory in sorted(layout.nodes.glob("*")):
            node = layout.node(directory.name)
            with contextlib.suppress(OSError), contextlib.ExitStack() as closing:
                if node.node_json.is_file():  # otherwise the host must first repair or refuse the directory
                    log = open_log(node.log)
                    closing.callback(os.close, log)
                    self._waiting[node.directory] = start_interpreter(command(node.directory), log)

    def take(self, directory: Path, log: int) -> Interpreter | None:
        """Hand over the interpreter of the node in `directory`, or return None if it has no usable one.

        `log` is the descriptor of the node's log, opened just now. If the interpreter writes to another file, the
        node's directory has been replaced since the interpreter started, so that interpreter is killed.
        """
        interpreter = self._waiting.pop(directory, None)
        if interpreter is None:
            return None
        if interpreter.process.poll() is None and os.path.samestat(interpreter.log, os.fstat(log)):
            return interpreter
        interpreter.kill()
        return None

    def discard(self) -> None:
        """Kill the interpreters of the nodes that were not started."""
        while self._waiting:
            _, interpreter = self._waiting.popitem()
            interpreter.kill()
