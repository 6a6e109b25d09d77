"""Allocates task ports from the cluster's range, preferring the slot's previous port.

A port is only checked, not held: the task binds it a moment later. All nodes of a machine share the range, so the
search starts at a hash of the task ID, which makes collisions unlikely.
"""

import zlib
from collections.abc import Iterable, Iterator, Sequence

from swarmtui.agent.task.executor import TaskRejected
from swarmtui.objects.addresses import LOOPBACK
from swarmtui.objects.specs import PortConfig
from swarmtui.platforms.free_ports import is_free
from swarmtui.platforms.ports import is_unclaimed

ATTEMPTS_MAX = 500


class Ports:
    def __init__(self, first: int, last: int) -> None:
        self._first = first
        self._last = last
        self._taken: set[int] = set()
        self._avoided: set[int] = set()

    def avoid(self, ports: Iterable[int]) -> None:
        """Allocate these ports only as a hint, or if no other is left."""
        self._avoided.update(ports)

    def allocate(self, task_id: str, hint: int) -> int:
        """Allocate a free port, preferring `hint`. Raises TaskRejected if none is found."""
        for port in self._candidate_ports(task_id, hint):
            if port not in self._taken and is_free(port):
                self._taken.add(port)
                return port
        raise TaskRejected(f"no free port in {self._first}-{self._last} (the cluster's task_ports)")

    def release(self, port: int) -> None:
        self._taken.discard(port)

    def _candidate_ports(self, task_id: str, hint: int) -> Iterator[int]:
        """Yield the ports to try, the best first."""
        if self._first <= hint <= self._last:
            yield hint
        count = self._last - self._first + 1
        start = zlib.crc32(task_id.encode()) % count
        in_range = [self._first + (start + step) % count for step in range(min(count, ATTEMPTS_MAX))]
        # Another program's connections in TIME_WAIT would fail a server that binds without SO_REUSEADDR, for a minute.
        # A port that is allocated is not probed, because the probe could fail the bind of its task.
        unused = (port for port in in_range if port not in self._taken and port not in self._avoided)
        yield from (port for port in unused if is_unclaimed(LOOPBACK, port))
        yield from in_range


def fixed_task_port(ports: Sequence[PortConfig]) -> int:
    """Return the first target port if every port names its target, as in `8080:3000`, and otherwise 0.

    Such a task gets that port as its $PORT, instead of an allocated one.
    """
    return ports[0].target_port if ports and all(port.target_port for port in ports) else 0
