"""Cancels a lock's block in asyncio, and tells its clean-up from code that has absorbed the cancellation and goes on.

asyncio delivers a cancellation only once, and `Task.cancelling()` stays raised after it was absorbed. So this goes by
the exception that the running code handles. The cancellation has a message, by which it is recognized.
"""

import asyncio
from contextlib import suppress
from typing import Any, cast
from weakref import WeakSet

from swarmtui.client.locks.handled_errors import handled_errors


class CancellableBlock:
    """A block of the current task that another thread can cancel. As with `asyncio.timeout`, the task continues."""

    def __init__(self) -> None:
        task = asyncio.current_task()
        assert task is not None
        self._task = task
        self._loop = task.get_loop()
        self._message = f"the lock of block {id(self):#x} was lost"
        self._cancel_count_at_start = task.cancelling()
        self._is_running = False
        self._was_interrupted = False
        self._other_tasks: set[asyncio.Task[Any]] = set()  # those that existed when it was interrupted
        self._clean_up_tasks = WeakSet[asyncio.Future[Any]]()
        self._unreached_tasks = WeakSet[asyncio.Future[Any]]()  # started since by code that it has not reached
        self._earlier_factory = self._loop.get_task_factory()

    def interrupt(self) -> None:
        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._cancel)

    def _cancel(self) -> None:
        if not self._is_running or not self._task.cancel(self._message):
            return
        self._was_interrupted = True
        self._other_tasks = asyncio.all_tasks() - {self._task}
        # Clean-up may start a task, as `shield` does. Only while that is created can we see who has started it.
        self._earlier_factory = self._loop.get_task_factory()
        self._loop.set_task_factory(self._create_task)

    def _create_task(self, loop: asyncio.AbstractEventLoop, coroutine: Any, /, **options: Any) -> asyncio.Task[Any]:
        task: Any
        if self._earlier_factory is None:
            task = asyncio.Task(coroutine, loop=loop, **options)
        else:
            task = self._earlier_factory(loop, coroutine, **options)
        if self.is_cleaning_up():
            self._clean_up_tasks.add(task)
        if not self.has_reached_caller():
            self._unreached_tasks.add(task)
        return cast("asyncio.Task[Any]", task)

    def is_cleaning_up(self) -> bool:
        """Whether the running code handles the cancellation, or is a task that such code has started."""
        task = self._current_task_after_loss()
        if task is None:
            return False
        if task in self._clean_up_tasks:
            return True
        cancellations = [error for error in handled_errors() if isinstance(error, asyncio.CancelledError)]
        if task in self._other_tasks and task.cancelling():  # a `TaskGroup` passes it on without its message
            return bool(cancellations)
        return any(map(self._is_own, cancellations))

    def has_reached_caller(self) -> bool:
        """Whether the running task was cancelled for the loss, or such a task has started it since."""
        task = self._current_task_after_loss()
        if task is None:
            return False
        if task in self._other_tasks or task in self._unreached_tasks:
            return task.cancelling() > 0
        return True

    def _current_task_after_loss(self) -> asyncio.Task[Any] | None:
        if self._was_interrupted:
            with suppress(RuntimeError):  # a worker thread, which cannot be cancelled
                return asyncio.current_task()
        return None

    def _is_own(self, cancellation: BaseException) -> bool:
        return cancellation.args == (self._message,)

    def __enter__(self) -> None:
        self._is_running = True

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> bool:
        """Swallow the cancellation, unless someone else has cancelled the task as well."""
        self._is_running = False
        if not self._was_interrupted:
            return False
        self._was_interrupted = False
        self._other_tasks = set()
        self._remove_task_factories()
        cancel_count = self._task.uncancel()
        if not isinstance(error, asyncio.CancelledError):
            return False
        return cancel_count <= self._cancel_count_at_start

    def _remove_task_factories(self) -> None:
        """Remove the factories of ended blocks. Several locks can be lost at once, and end in any order."""
        while True:
            block = getattr(self._loop.get_task_factory(), "__self__", None)
            if not isinstance(block, CancellableBlock) or block._is_running:
                return
            self._loop.set_task_factory(block._earlier_factory)
