"""The state of a published port, which its listener (`published`) and its connections (`forwarding`) share."""

import itertools
from collections.abc import Iterator

import trio
from msgspec import Struct, field

from swarmtui.objects.records import Service, Task
from swarmtui.objects.specs import PortConfig


class BindFailure(Struct, frozen=True):
    errno: int
    text: str
    time: float  # on trio's clock


class PortState(Struct):
    """One published port. Cancelling `scope` closes its listener for good."""

    port: int
    service: Service
    config: PortConfig
    scope: trio.CancelScope
    is_listening: bool = False  # whether the host holds the port
    is_refusing: bool = False  # whether it still refuses callers, because the service has never listened
    bind_failure: BindFailure | None = None  # the latest, for as long as the host keeps trying
    wait_reason: str = ""  # why new connections have to wait
    why_turning_away: str = ""  # as last told in an event
    killed_task: Task | None = None  # a task that was killed since the port last reached one
    wait_reported_at: float = float("-inf")  # on trio's clock
    connections: int = 0  # how many are open
    round_robin: Iterator[int] = field(default_factory=itertools.count)  # counts up, to choose the task to try first

    @property
    def bind_errno(self) -> int:
        return self.bind_failure.errno if self.bind_failure else 0
