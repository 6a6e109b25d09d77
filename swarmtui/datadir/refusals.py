"""Tells a temporary cluster's user which connections the development cluster has refused because of that cluster.

The development cluster's host appends a line before it closes each connection, so a test that has seen the connection
fail finds the line.
"""

from __future__ import annotations

import os
from collections import Counter
from contextlib import suppress
from pathlib import Path

from msgspec import Struct

FILE_NAME = "refusals"  # next to the temporary cluster's `.swarmtui/`, which is the `directory` below
_TASK, _UNIDENTIFIED = "task", "unidentified"


class Refusal(Struct, frozen=True):
    """The refused connections to one port, either of the temporary cluster's tasks or of callers that may be."""

    port: int
    is_task: bool
    count: int

    def __str__(self) -> str:
        connections = f"{self.count} connection{'' if self.count == 1 else 's'} to its port {self.port}"
        if self.is_task:
            advice = f"a service that still uses port {self.port} is refused, so take the address from a variable"
            return f"the development cluster closed {connections} from the test's tasks; {advice}"
        return (
            f"the development cluster dropped the data of {connections}, because it could not tell the caller from "
            "the test's tasks; if that was not the test, the development data lacks these writes"
        )


def create_refusals(base: Path) -> None:
    (base / FILE_NAME).touch()


def record_refusal(directory: Path, port: int, *, is_task: bool) -> None:
    """This does not create the file, which could keep the cluster's directory from being deleted."""
    with suppress(OSError), open(os.open(directory.parent / FILE_NAME, os.O_WRONLY | os.O_APPEND), "w") as file:
        file.write(f"{port} {_TASK if is_task else _UNIDENTIFIED}\n")


class RefusalReader:
    def __init__(self, directory: Path) -> None:
        self._path, self._offset = directory.parent / FILE_NAME, 0

    def take(self) -> list[Refusal]:
        """Return the refusals since the last call."""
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
        return [Refusal(port, is_task, count) for (port, is_task), count in sorted(counts.items())]
