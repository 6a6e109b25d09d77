"""Cancels a block at a random await, or after a random time."""

import random
from collections.abc import Iterator
from contextlib import contextmanager

import trio

AWAITS_MAX = 25  # about as many as one increment under a lock has


class _CancelAtAwait(trio.abc.Instrument):
    def __init__(self, scope: trio.CancelScope, awaits: int) -> None:
        self._task = trio.lowlevel.current_task()
        self._scope = scope
        self._awaits_left = awaits

    def after_task_step(self, task: trio.lowlevel.Task) -> None:
        if task is self._task:
            self._awaits_left -= 1
            if self._awaits_left == 0:
                self._scope.cancel()


@contextmanager
def maybe_cancelling(scope: trio.CancelScope, chance: random.Random, probability: float) -> Iterator[None]:
    """With this probability, cancel the scope at one of the block's awaits."""
    if chance.random() >= probability:
        yield
        return
    instrument = _CancelAtAwait(scope, chance.randint(1, AWAITS_MAX))
    trio.lowlevel.add_instrument(instrument)
    try:
        yield
    finally:
        trio.lowlevel.remove_instrument(instrument)


@contextmanager
def maybe_interrupted(chance: random.Random) -> Iterator[None]:
    """Sometimes leave the block early, by a cancellation or a timeout."""
    with trio.CancelScope() as scope, maybe_cancelling(scope, chance, 0.15):
        if chance.random() < 0.15:
            scope.relative_deadline = 10 ** chance.uniform(-3, 0.5)
        yield
