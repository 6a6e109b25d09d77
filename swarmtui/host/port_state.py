"""The state of a published port, which its listener (`ports`) and its connections (`port_forwarding`) share."""

from __future__ import annotations

import itertools
from collections.abc import Iterator

import trio
from msgspec import Struct, field

from swarmtui.objects.records import Service, Task
from swarmtui.objects.specs import PortConfig


class PortState(Struct):
    """The state of one published port.

    `problem` is why the host cannot listen on it, `full` is why new connections have to wait, and `unresponsive_task`
    is the ID of a running task that accepted no connection. `killed` is a task that was killed since the port last
    reached a task.
    """

    port: int
    service: Service
    config: PortConfig
    scope: trio.CancelScope
    listening: bool = False
    problem: str = ""
    bind_errno: int = 0
    full: str = ""
    unresponsive_task: str = ""
    killed: Task | None = None
    full_reported_at: float = float("-inf")  # on trio's clock
    connections: int = 0
    turn: Iterator[int] = field(default_factory=itertools.count)
