"""Tells a test which connections to the development cluster came from its tasks, or may have.

A test runs the project in a temporary cluster, on other ports than the *development cluster* that `up` runs. A task
that has one of the *old ports* hard-coded would reach the development cluster and its data.

The development cluster's host appends a line before it closes or forwards each connection, so a test that has seen the
result finds the line.
"""

import os
from collections import Counter
from contextlib import suppress
from pathlib import Path

from msgspec import Struct

FILE_NAME = "refusals"  # next to the temporary cluster's `.swarmtui/`, which is the `directory` below
_TASK = "task"
_UNIDENTIFIED = "unidentified"


class OldPortUse(Struct, frozen=True):
    """The connections to one port: the refused ones of the test's tasks, or the served ones of unidentified callers."""

    port: int
    is_task: bool
    count: int

    def __str__(self) -> str:
        noun = "connection" if self.count == 1 else "connections"
        connections = f"{self.count} {noun} to its port {self.port}"
        if self.is_task:
            advice = f"a service that still uses port {self.port} is refused, so take the address from a variable"
            return f"the development cluster closed {connections} from the test's tasks; {advice}"
        return (
            f"the development cluster could not tell whether {connections} came from the test's tasks; "
            "if so, the test may have changed the development data"
        )


def create_use_file(base: Path) -> None:
    (base / FILE_NAME).touch()


def record_use(directory: Path, port: int, *, is_task: bool) -> None:
    """Append a line for one connection, if the file exists.

    `is_task` means that it came from one of the test's tasks. Otherwise the caller could not be identified.
    """
    # Creating the file here could keep the cluster's directory from being deleted.
    caller = _TASK if is_task else _UNIDENTIFIED
    with suppress(OSError), open(os.open(directory.parent / FILE_NAME, os.O_WRONLY | os.O_APPEND), "w") as file:
        file.write(f"{port} {caller}\n")


class OldPortReader:
    def __init__(self, directory: Path) -> None:
        self._path = directory.parent / FILE_NAME
        self._offset = 0

    def take(self) -> list[OldPortUse]:
        """Return the uses since the last call."""
        counts = Counter[tuple[int, bool]]()
        with suppress(OSError), self._path.open("rb") as file:
            file.seek(self._offset)
            for line in file:
                if not line.endswith(b"\n"):
                    break
                self._offset += len(line)
                port, _, caller = line.decode(errors="replace").strip().partition(" ")
                if port.isdecimal():  # a full disk can damage a line
                    counts[int(port), caller == _TASK] += 1
        return [OldPortUse(port, is_task, count) for (port, is_task), count in sorted(counts.items())]
