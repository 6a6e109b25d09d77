"""The interface of a system under comparison."""

import socket
from collections.abc import Mapping
from pathlib import Path
from typing import Protocol

from tests.bench.compare.loader import Answer, Order


class Missing(Exception):
    """A program that the comparison needs is not installed; the text says how to install it."""


class Contender(Protocol):
    name: str

    def describe(self) -> str:
        """Return the version, and what is on disk when a write is acknowledged."""
        ...

    def start(self, directory: Path) -> None:
        """Start three members on loopback, with data under `directory`, and a load generator. Raises Missing."""
        ...

    def pids(self) -> Mapping[str, int]:
        """Return the process IDs by role: leader, follower 1, follower 2, client and client 2."""
        ...

    def can(self, order: Order) -> bool: ...

    def load(self, order: Order) -> Answer: ...

    def end(self) -> None:
        """Stop every process that was started. It is safe to call this twice."""
        ...


def free_ports(count: int) -> list[int]:
    """Return ports that are free now."""
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [one.getsockname()[1] for one in sockets]
    for one in sockets:
        one.close()
    return ports
