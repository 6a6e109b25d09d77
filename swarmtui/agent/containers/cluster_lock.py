"""File locks that keep the nodes from creating the same network or volume, and from taking each other's addresses."""

from __future__ import annotations

import contextlib
import enum
import fcntl
import os
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import trio

from swarmtui.agent.task.environment import TaskEnvironment

LOCK_PAUSE_S = 0.01
ADDRESS_WAIT_S = 10.0  # after this, the holder is taken to be a paused node and is ignored
ADDRESS_LOCKS_NAME = "address-locks"


class AddressUse(enum.StrEnum):
    TAKE = enum.auto()  # a container starts, and gets the lowest free address
    KEEP = enum.auto()  # a container is reconnected, so its address is free for a moment


@contextlib.asynccontextmanager
async def cluster_lock(env: TaskEnvironment) -> AsyncIterator[None]:
    """Hold an exclusive lock on the directory that contains all nodes. Raises OSError."""
    with _opened(env.directory.parent) as descriptor:
        await _lock(descriptor, fcntl.LOCK_EX)
        yield


@contextlib.asynccontextmanager
async def address_lock(env: TaskEnvironment, use: AddressUse) -> AsyncIterator[None]:
    """Keep containers from starting while others are being reconnected, and the reverse. Raises OSError.

    A container's address is free for a moment while it is reconnected, and a starting container could take it. Any
    number of holders with the same `use` may run together.

    Each use has a directory, on which its holders share a lock. A newcomer first waits until nobody locks the other
    use's directory. Meanwhile it locks the parent directory, which holds back later arrivals, so that neither use waits
    forever.
    """
    parent = env.state_directory / ADDRESS_LOCKS_NAME
    parent.mkdir(exist_ok=True)
    for any_use in AddressUse:
        (parent / any_use).mkdir(exist_ok=True)
    (other_use,) = set(AddressUse) - {use}
    with _opened(parent / use) as use_lock:
        with (
            trio.move_on_after(ADDRESS_WAIT_S),
            _opened(parent) as turn_lock,
            _opened(parent / other_use) as other_use_lock,
        ):
            await _lock(turn_lock, fcntl.LOCK_EX)
            await _lock(other_use_lock, fcntl.LOCK_EX)
            await _lock(use_lock, fcntl.LOCK_SH)
        yield


@contextlib.contextmanager
def _opened(directory: Path) -> Iterator[int]:
    descriptor = os.open(directory, os.O_RDONLY | os.O_CLOEXEC)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


async def _lock(descriptor: int, kind: int) -> None:
    while True:
        try:
            return fcntl.flock(descriptor, kind | fcntl.LOCK_NB)
        except BlockingIOError:
            await trio.sleep(LOCK_PAUSE_S)
