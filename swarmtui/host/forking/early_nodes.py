"""Starts the nodes' interpreters before the host's slow imports, on systems that have no fork server.

A node imports its modules and then waits for the first line on its power pipe, without touching its data. The host
sends that line only after the checks that precede every start of a node (`supervisor`).
"""

from __future__ import annotations

import contextlib
import os
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from swarmtui.datadir.layout import Layout
from swarmtui.util.descriptors import with_original_limit


class Interpreter(NamedTuple):
    """A node's process, the write end of its power pipe, and the file that it logs to."""

    process: subprocess.Popen[bytes]
    pipe: int
    log: os.stat_result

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
    return os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, 0o600)


class EarlyNodes:
    """The interpreters that wait for their node's first start."""

    def __init__(self) -> None:
        self._waiting: dict[Path, Interpreter] = {}

    def start(self, cluster: Path, command: Callable[[Path], Sequence[str]]) -> None:
        """Start one for each node's directory. After an error, the node's ordinary start tries again and reports it."""
        layout = Layout(cluster)
        for directory in sorted(layout.nodes.glob("*")):
            node = layout.node(directory.name)
            with contextlib.suppress(OSError), contextlib.ExitStack() as closing:
                if node.node_json.is_file():  # otherwise the host must first repair or refuse the directory
                    log = open_log(node.log)
                    closing.callback(os.close, log)
                    self._waiting[node.directory] = start_interpreter(command(node.directory), log)

    def take(self, directory: Path, log: int) -> Interpreter | None:
        """Return this node's interpreter, unless it has exited or the directory was replaced meanwhile."""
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
