"""Runs a node's disk I/O on a dedicated thread, so that a slow fsync does not block the event loop.

Jobs run one at a time, in submission order. Every write must wait for a job, so this module uses its own thread, which
has less latency than trio's thread pool. A fast disk can even finish sooner than the event loop can sleep and wake, so
an otherwise idle caller may block briefly for the result.

The thread and the event loop wake each other through two pipes, with one byte for each job. Writing to a pipe releases
Python's global interpreter lock. A `threading` lock or queue does not, so the other side would wake up only to go back
to sleep until it is free.
"""

from __future__ import annotations

import logging
import os
import select
import threading
from collections import deque
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import Any, TypeVar

import attrs
import outcome
import trio

from swarmtui.util.exception_groups import open_unwrapping_nursery

log = logging.getLogger("swarmtui.storage")

T = TypeVar("T")

THREAD_RETRY_S = 0.5  # before retrying when no thread can be started
JOBS_MAX = 1024  # queued or running


class DiskOverloaded(Exception):
    """JOBS_MAX jobs are unfinished: the disk hangs, or a caller submits jobs without waiting for them."""


Done = Callable[[outcome.Outcome[Any]], None]
"""Called in the event loop with a job's result or exception."""


@attrs.define(eq=False)
class DiskJob:
    work: Callable[..., Any]
    arguments: tuple[Any, ...]
    done: Done


class DiskWorker:
    """The disk thread and its queue of jobs. `open_disk_worker` creates one."""

    def __init__(self, name: str) -> None:
        self._jobs: deque[DiskJob] = deque()
        self._waiting = 0  # the number of unfinished jobs
        self._finished: deque[tuple[DiskJob, outcome.Outcome[Any]]] = deque()
        self._jobs_read_fd, self._jobs_write_fd = os.pipe()
        self._results_read_fd, self._results_write_fd = os.pipe()
        os.set_blocking(self._results_read_fd, False)
        self._results_poll = select.poll()
        self._results_poll.register(self._results_read_fd, select.POLLIN)
        self._is_stopped = False
        self._name = name

    async def _start_thread(self) -> None:
        """Start the thread, retrying until the system allows it."""
        while True:
            # It is a daemon thread, so that a hung disk cannot keep the process from exiting.
            self._thread = threading.Thread(target=self._run_jobs, name=self._name, daemon=True)
            try:
                return self._thread.start()
            except RuntimeError as error:
                log.warning("cannot start thread %r, retrying: %s", self._name, error)
            try:
                await trio.sleep(THREAD_RETRY_S)
            except BaseException:
                self._close_thread_ends()  # the thread never started
                raise

    @property
    def waiting(self) -> int:
        """The number of unfinished jobs."""
        return self._waiting

    async def run(self, work: Callable[..., T], *arguments: Any) -> T:
        """Run `work` on the thread after all earlier jobs, and return its result or raise its exception.

        If the caller is cancelled, the job still runs and its result is dropped. Raises DiskOverloaded.
        """
        await trio.lowlevel.checkpoint_if_cancelled()
        finished = trio.Event()
        outcomes: list[outcome.Outcome[T]] = []

        def done(result: outcome.Outcome[T]) -> None:
            outcomes.append(result)
            finished.set()

        self.begin(done, work, *arguments)
        await finished.wait()
        return outcomes.pop().unwrap()

    def begin(self, done: Done, work: Callable[..., Any], *arguments: Any) -> None:
        """Submit a job. The event loop calls `done`, which must not raise, with its outcome. Raises DiskOverloaded."""
        if self._waiting >= JOBS_MAX:
            raise DiskOverloaded(f"{self._waiting} jobs are waiting for the disk, the limit is {JOBS_MAX}")
        self._waiting += 1
        if not self._is_stopped:
            self._jobs.append(DiskJob(work, arguments, done))
            os.write(self._jobs_write_fd, b"!")  # never blocks, because a pipe holds more than JOBS_MAX bytes

    def attempt(
        self, done: Done, timeout_s: float, work: Callable[..., Any], *arguments: Any
    ) -> outcome.Outcome[Any] | None:
        """Like `begin`, but if no other job is queued, block the event loop for up to `timeout_s`.

        Return the outcome if it arrives in time, in which case `done` is not called.
        """
        self.begin(done, work, *arguments)
        if self._waiting > 1 or self._is_stopped:
            return None
        if not self._results_poll.poll(timeout_s * 1000):
            return None
        os.read(self._results_read_fd, 1)
        _, result = self._take_finished()
        return result

    def _take_finished(self) -> tuple[DiskJob, outcome.Outcome[Any]]:
        self._waiting -= 1
        return self._finished.popleft()

    def _stop(self) -> None:
        """Let the thread exit. Jobs that are submitted later never run."""
        self._is_stopped = True
        os.close(self._jobs_write_fd)

    def _run_jobs(self) -> None:
        """Run jobs until stopped. The thread may outlive the event loop, so it closes its own ends of the pipes."""
        try:
            while os.read(self._jobs_read_fd, 1):
                job = self._jobs.popleft()
                result = outcome.capture(job.work, *job.arguments)
                self._finished.append((job, result))
                os.write(self._results_write_fd, b"!")
        except BrokenPipeError:
            pass  # the event loop has stopped listening
        finally:
            self._close_thread_ends()

    def _close_thread_ends(self) -> None:
        os.close(self._jobs_read_fd)
        os.close(self._results_write_fd)

    async def _collect_results(self, scope: trio.CancelScope) -> None:
        """Run the callback of each finished job whose result `attempt` has not returned."""
        with scope, open(self._results_read_fd, "rb", buffering=0) as pipe:  # noqa: ASYNC230 - the pipe does not block
            while True:
                await trio.lowlevel.wait_readable(pipe)
                for _ in pipe.read(JOBS_MAX) or b"":
                    job, result = self._take_finished()
                    job.done(result)


OpenDiskWorker = Callable[[str], AbstractAsyncContextManager[DiskWorker]]


@asynccontextmanager
async def open_disk_worker(name: str = "disk") -> AsyncIterator[DiskWorker]:
    """Run a disk thread for the duration of the block. Leaving it does not wait for the queued jobs."""
    async with open_unwrapping_nursery() as nursery:
        worker = DiskWorker(name)
        collecting = trio.CancelScope(shield=True)  # shielded, because a cancelled caller may use the disk to clean up
        nursery.start_soon(worker._collect_results, collecting)
        try:
            await worker._start_thread()
            yield worker
        finally:
            worker._stop()
            collecting.cancel()
