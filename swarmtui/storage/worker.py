"""Runs a node's disk I/O on a dedicated thread, so that a slow fsync does not block the event loop.

Jobs run one at a time, in submission order. Every write must wait for a job, so this module uses its own thread and
wake-up pipe, which have less latency than trio's thread pool. A fast disk can even finish sooner than the event loop
can sleep and wake, so an otherwise idle caller may block briefly for the result.
"""

import logging
import os
import threading
from collections import deque
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from queue import SimpleQueue
from typing import Any

import attrs
import outcome
import trio

from swarmtui.util.exception_groups import open_unwrapping_nursery

log = logging.getLogger("swarmtui.storage")


THREAD_RETRY_S = 0.5  # before retrying when no thread can be started
JOBS_MAX = 1024  # queued or running


class DiskOverloaded(Exception):
    """JOBS_MAX jobs are unfinished: the disk hangs, or a caller submits jobs without waiting for them."""


Done = Callable[[outcome.Outcome[Any]], None]
"""Called in the event loop with a job's result or exception."""


class Rendezvous:
    """Passes a job's result from the thread to the blocked event loop, unless the loop times out first.

    Both sides try to pop a single token. Popping is atomic, so exactly one side wins.
    """

    __slots__ = ("_delivered", "_result", "_token")

    def __init__(self) -> None:
        self._token = [None]
        self._delivered = threading.Lock()
        self._delivered.acquire()
        self._result: outcome.Outcome[Any] | None = None

    def deliver(self, result: outcome.Outcome[Any]) -> bool:
        """Deliver the result from the disk thread. Return False if the event loop has stopped waiting."""
        self._result = result
        if not self._try_claim_handoff():
            return False
        self._delivered.release()
        return True

    def wait(self, timeout_s: float) -> outcome.Outcome[Any] | None:
        """Block until the result is delivered, or return None after the timeout."""
        if self._delivered.acquire(timeout=timeout_s):
            return self._result
        if self._try_claim_handoff():
            return None
        self._delivered.acquire()  # the thread has taken the token and is about to release the lock
        return self._result

    def _try_claim_handoff(self) -> bool:
        """Take the token. Return False if the other side already has it."""
        try:
            self._token.pop()
        except IndexError:
            return False
        return True


@attrs.define(eq=False)
class DiskJob:
    work: Callable[..., Any]
    arguments: tuple[Any, ...]
    done: Done
    rendezvous: Rendezvous | None = None  # set if the caller blocks for the result first


class DiskWorker:
    """The disk thread and its queue of jobs. `open_disk_worker` creates one."""

    def __init__(self, name: str) -> None:
        self._jobs: SimpleQueue[DiskJob | None] = SimpleQueue()  # None tells the thread to stop
        self._waiting = 0  # the number of unfinished jobs
        self._finished: deque[tuple[DiskJob, outcome.Outcome[Any]]] = deque()
        # The thread writes to this pipe to wake the event loop.
        self._wake_read_fd, self._wake_write_fd = os.pipe()
        os.set_blocking(self._wake_read_fd, False)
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
                os.close(self._wake_write_fd)  # the thread never started, so close its end of the pipe here
                raise

    @property
    def waiting(self) -> int:
        """The number of unfinished jobs."""
        return self._waiting

    async def run[T](self, work: Callable[..., T], *arguments: Any) -> T:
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
        self._submit(DiskJob(work, arguments, done))

    def attempt(
        self, done: Done, timeout_s: float, work: Callable[..., Any], *arguments: Any
    ) -> outcome.Outcome[Any] | None:
        """Like `begin`, but if no other job is queued, block the event loop for up to `timeout_s`.

        Return the outcome if it arrives in time, in which case `done` is not called.
        """
        if self._waiting:
            self.begin(done, work, *arguments)
            return None
        rendezvous = Rendezvous()
        self._submit(DiskJob(work, arguments, done, rendezvous))
        result = rendezvous.wait(timeout_s)
        if result is not None:
            self._waiting -= 1
        return result

    def _submit(self, job: DiskJob) -> None:
        if self._waiting >= JOBS_MAX:
            raise DiskOverloaded(f"{self._waiting} jobs are waiting for the disk, the limit is {JOBS_MAX}")
        self._waiting += 1
        self._jobs.put(job)

    def _run_jobs(self) -> None:
        """Run jobs until stopped. The thread may outlive the event loop, so it closes its own end of the pipe."""
        try:
            while (job := self._jobs.get()) is not None:
                result = outcome.capture(job.work, *job.arguments)
                if job.rendezvous is None or not job.rendezvous.deliver(result):
                    self._finished.append((job, result))
                    os.write(self._wake_write_fd, b"!")
        except BrokenPipeError:
            pass  # the event loop has stopped listening
        finally:
            os.close(self._wake_write_fd)

    async def _collect_results(self, scope: trio.CancelScope) -> None:
        """Run the callbacks of all finished jobs each time the thread writes to the pipe."""
        with scope, open(self._wake_read_fd, "rb", buffering=0) as pipe:  # noqa: ASYNC230 - the pipe does not block
            while True:
                await trio.lowlevel.wait_readable(pipe)
                pipe.read(JOBS_MAX)
                while self._finished:
                    job, result = self._finished.popleft()
                    self._waiting -= 1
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
            worker._jobs.put(None)
            collecting.cancel()
