"""Allocates task ports from the cluster's range, preferring the slot's previous port.

A port is only *found* free, not held: the task binds it itself a moment later. All nodes of a machine share the range, so
each begins to look at a place that the task's id decides, and two that look at once hardly meet.
"""

from __future__ import annotations

import errno
import os
import zlib

from swarmtui.agent.task.executor import TaskRejected
from swarmtui.platforms.ports import bind_error
from swarmtui.util import loopback

ATTEMPTS_MAX = 500


class Ports:
    """The ports of one node's tasks."""

    def __init__(self, first: int, last: int) -> None:
        self._first, self._last = first, last
        self._taken: set[int] = set()

    def take(self, task_id: str, hint: int) -> int:
        """A port for this task; released with `release`. Raises TaskRejected if none is found."""
        for port in self._candidates(task_id, hint):
            if port not in self._taken and is_free(port):
                self._taken.add(port)
                return port
        raise TaskRejected(f"no free port in {self._first}-{self._last} (the cluster's task_ports)")

    def release(self, port: int) -> None:
        self._taken.discard(port)

    def _candidates(self, task_id: str, hint: int) -> list[int]:
        count = self._last - self._first + 1
        start = zlib.crc32(task_id.encode()) % count
        around = [self._first + (start + step) % count for step in range(min(count, ATTEMPTS_MAX))]
        return [hint, *around] if self._first <= hint <= self._last else around


def is_free(port: int) -> bool:
    """True if a server could listen there now. Connections of an earlier server that are winding down do not count, as
    they do not for servers: SO_REUSEADDR."""
    error = bind_error(loopback.IPV4, port)
    if error in (errno.EMFILE, errno.ENFILE):
        raise OSError(error, os.strerror(error))  # says nothing about the port
    return not error and bind_error(loopback.IPV6, port) != errno.EADDRINUSE  # the machine may have no IPv6
