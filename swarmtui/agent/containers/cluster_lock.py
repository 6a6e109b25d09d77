"""File locks that let the nodes take turns: to create networks and volumes, to take addresses, and to run steps."""

import contextlib
import enum
import fcntl
import os
from collections.abc import AsyncIterator, Callable, Iterator
from pathlib import Path

import trio

from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.datadir.markers.step_runs import step_run_directory

LOCK_PAUSE_S = 0.01
STEPS_PAUSE_S = 0.1  # many replicas may wait for minutes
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
async def steps_lock(env: TaskEnvironment, service: str, on_wait: Callable[[], None]) -> AsyncIterator[None]:
    """Hold the lock for a service's `pre_start` steps. Call `on_wait` if another task has it. Raises OSError."""
    directory = step_run_directory(env.state_directory, service)
    directory.mkdir(parents=True, exist_ok=True)
    with _opened(directory) as descriptor:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            on_wait()
            await _lock(descriptor, fcntl.LOCK_EX, STEPS_PAUSE_S)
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


async def _lock(descriptor: int, kind: int, pause_s: float = LOCK_PAUSE_S) -> None:
    while True:
        try:
            return fcntl.flock(descriptor, kind | fcntl.LOCK_NB)
        except BlockingIOError:
            await trio.sleep(pause_s)
