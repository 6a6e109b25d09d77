"""A file lock that keeps two nodes from creating the same network or volume at once."""

from __future__ import annotations

import contextlib
import fcntl
import os
from collections.abc import AsyncIterator

import trio

from swarmtui.agent.task.environment import TaskEnvironment

LOCK_PAUSE_S = 0.01


@contextlib.asynccontextmanager
async def cluster_lock(env: TaskEnvironment) -> AsyncIterator[None]:
    """Hold an exclusive lock on the directory that contains all nodes. Raises OSError."""
    descriptor = os.open(env.directory.parent, os.O_RDONLY | os.O_CLOEXEC)
    try:
        while True:
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                await trio.sleep(LOCK_PAUSE_S)
        yield
    finally:
        os.close(descriptor)
