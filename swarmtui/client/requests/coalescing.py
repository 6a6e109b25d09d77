"""Batches concurrent requests into one call and wakes their tasks when the response arrives.

What several tasks ask for in the same moment leaves together: the first of them lets everybody who is awake have a turn. For a
thousand tasks that is what makes a few calls of a thousand requests. A call that is full leaves before the moment is over. A task
that is alone would only wait for nobody: if it was sent for alone, and nobody else has been sent for or answered since, it is
sent for at once.

Who waits is a parked task and nothing else, for one answer may wake a thousand: there is no event, and for a read not even an
object, but a place in its batch.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Sequence, Sized
from typing import Generic, TypeVar

import attrs
import trio
from outcome import Outcome

from swarmtui.objects.records import KeyValue

B = TypeVar("B", bound=Sized)
R = TypeVar("R")


class Coalescer(Generic[B]):
    """`send` is called with the batch of one moment, when somebody who joined it finds it `full` (`leave`), or when everybody
    has had a turn. Never waits for an answer."""

    def __init__(self, send: Callable[[B], None], full: int) -> None:
        self.full = full
        self.gathering: B | None = None
        """Of this moment: somebody was first, and sends for all who join it now. None: whoever comes is the first, and goes on
        with `lead`."""
        self._send = send
        self._lone: trio.lowlevel.Task | None = None

    async def lead(self, batch: B) -> None:
        """Returns when the batch is sent, which is the caller's alone so far, with whatever others add to it meanwhile.
        Cancelled at once or not at all."""
        task = trio.lowlevel.current_task()
        if task is self._lone:
            self._send(batch)
            return
        await trio.lowlevel.checkpoint_if_cancelled()
        self.gathering = batch
        await trio.lowlevel.cancel_shielded_checkpoint()
        if self.gathering is batch:  # else it left, being full
            self.leave()
            if len(batch) == 1:
                self._lone = task

    def leave(self) -> None:
        """What has gathered is sent now."""
        batch, self.gathering, self._lone = self.gathering, None, None
        assert batch is not None
        self._send(batch)

    def answered(self, count: int) -> None:
        """So many tasks have an answer and are about to wake up: if they are several, they may ask together again."""
        if count != 1:
            self._lone = None


class _GoOn(Outcome[None]):
    """What a task is woken with that has only to go on. One for all of them: an `outcome.Value` is made for one, and to make it
    costs a fifth of a wake-up."""

    def unwrap(self) -> None:
        return

    def send(self, gen: Generator[R, None, object]) -> R:
        return gen.send(None)

    async def asend(self, agen: AsyncGenerator[R, None]) -> R:
        return await agen.asend(None)


GO_ON = _GoOn()


@attrs.define(eq=False)
class Waiter:
    """One task that waits for what others see to. `abandoned`: it was cancelled, and nobody will look at what comes of it."""

    settled: bool = attrs.field(default=False, init=False)
    abandoned: bool = attrs.field(default=False, init=False)
    _task: trio.lowlevel.Task | None = attrs.field(default=None, init=False)

    def wait(self) -> Awaitable[None]:
        """Until it is settled, which it is not yet. By one task."""
        self._task = trio.lowlevel.current_task()
        return trio.lowlevel.wait_task_rescheduled(self._abandon)  # noqa: ASYNC105 - by whoever calls this

    def settle(self) -> None:
        """Whoever waits for it goes on."""
        self.settled = True
        task = self._task
        if task is not None:
            self._task = None
            trio.lowlevel.reschedule(task, GO_ON)

    def _abandon(self, _: object) -> trio.lowlevel.Abort:
        self._task, self.abandoned = None, True
        return trio.lowlevel.Abort.SUCCEEDED


@attrs.define(eq=False)
class KeyBatch:
    """Keys that several tasks ask for in one moment, and these tasks. `told`: of so many from the first on it is known what came
    of them. `values` are what there is, and may be fewer: of the rest nobody knows."""

    keys: list[str] = attrs.field(factory=list)
    values: list[KeyValue | None] = attrs.field(factory=list)
    told: int = 0
    _tasks: list[trio.lowlevel.Task | None] = attrs.field(factory=list, init=False)

    def __len__(self) -> int:
        return len(self.keys)

    def join(self, key: str) -> int:
        """Its place."""
        place = len(self.keys)
        self.keys.append(key)
        self._tasks.append(None)
        return place

    def wait(self, place: int) -> Awaitable[object]:
        """Until it is told, which it is not yet. By the task that joined there; one that is cancelled is woken no more."""
        self._tasks[place] = task = trio.lowlevel.current_task()
        task.custom_sleep_data = self  # trio takes it away from whoever wakes up
        return trio.lowlevel.wait_task_rescheduled(_give_up)  # noqa: ASYNC105 - by whoever calls this

    @property
    def left(self) -> int:
        """So many are to be told yet."""
        return len(self.keys) - self.told

    @property
    def untold(self) -> tuple[str, ...]:
        return tuple(self.keys[self.told :])

    def tell(self, values: Sequence[KeyValue | None]) -> None:
        """Of the next ones."""
        self.values += values
        self._wake(len(self.values))

    def tell_nothing(self) -> None:
        """Of all the others it will not be known."""
        self._wake(len(self.keys))

    def _wake(self, end: int) -> None:
        begin, self.told = self.told, end
        for task in self._tasks[begin:end]:
            if task is not None and task.custom_sleep_data is self:
                trio.lowlevel.reschedule(task, GO_ON)


def _give_up(_: object) -> trio.lowlevel.Abort:
    return trio.lowlevel.Abort.SUCCEEDED
