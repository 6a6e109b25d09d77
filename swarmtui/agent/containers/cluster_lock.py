"""Lets one node at a time look for a network or volume and create it. Otherwise each might create its own."""

from __future__ import annotations

import contextlib
import fcntl
import os
from collections.abc import AsyncIterator

import trio

from swarmtui.agent.task.environment import Surroundings

LOCK_PAUSE_S = 0.01


@contextlib.asynccontextmanager
async def cluster_lock(around: Surroundings) -> AsyncIterator[None]:
    """Raises OSError."""
    descriptor = os.open(around.directory.parent, os.O_RDONLY | os.O_CLOEXEC)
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
