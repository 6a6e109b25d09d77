"""Runs a node's disk I/O on a dedicated thread, so that a slow fsync does not block the event loop.

Jobs run one at a time, in submission order. Every acknowledged write waits for one, so this module has its own thread
and wake-up pipe, which have less latency than trio's thread pool. A fast disk can even finish sooner than the event
loop can sleep and wake, so an otherwise idle caller may block for the result briefly (`attempt`).
"""

from __future__ import annotations

import logging
import os
import threading
from collections import deque
from collections.abc import Callable
from functools import partial
from queue import SimpleQueue
from types import TracebackType
from typing import Any, TypeVar

import attrs
import outcome
import trio

log = logging.getLogger("swarmtui.storage")

T = TypeVar("T")

THREAD_RETRY_S = 0.5  # before retrying when no thread can be started
JOBS_MAX = 1024  # queued or running


class DiskOverloaded(Exception):
    """JOBS_MAX jobs are unfinished: the disk hangs, or a caller submits jobs without waiting for them."""


Done = Callable[[outcome.Outcome[Any]], None]


class Rendezvous:
    """Passes a job's result from the thread to the blocked event loop, unless the loop times out first.

    Whichever side pops the single token, which is atomic, decides the race.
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
        if not self._take_token():
            return False
        self._delivered.release()
        return True

    def wait(self, timeout_s: float) -> outcome.Outcome[Any] | None:
        """Block until the result is delivered, or return None after the timeout."""
        if self._delivered.acquire(timeout=timeout_s):
            return self._result
        if self._take_token():
            return None
        self._delivered.acquire()  # the thread has taken the token and is about to release the lock
        return self._result

    def _take_token(self) -> bool:
        try:
            self._token.pop()
        except IndexError:
            return False
        return True


@attrs.define(eq=False)
class Job:
    work: Callable[..., Any]
    arguments: tuple[Any, ...]
    done: Done | None = None  # None once the caller is cancelled
    rendezvous: Rendezvous | None = None  # set if the caller blocks for the result first


class DiskWorker:
    """The disk thread. Usage: `async with DiskWorker() as disk: await disk.run(storage.write, write)`."""

    def __init__(self, name: str = "disk") -> None:
        self._jobs: SimpleQueue[Job | None] = SimpleQueue()
        self._waiting = 0
        self._finished: deque[tuple[Job, outcome.Outcome[Any]]] = deque()
        self._woken, self._wake = -1, -1  # the event loop's and the thread's end of the pipe
        self._listening = trio.CancelScope()
        self._name = name

    async def __aenter__(self) -> DiskWorker:
        self._woken, self._wake = os.pipe()
        os.set_blocking(self._woken, False)
        trio.lowlevel.spawn_system_task(self._collect_results)
        try:
            await self._start_thread()
        except BaseException:
            self._listening.cancel()
            os.close(self._wake)
            raise
        return self

    async def _start_thread(self) -> None:
        """Start the thread, retrying until the system allows it."""
        while True:
            # It is a daemon thread, so that a hung disk cannot keep the process from exiting.
            self._thread = threading.Thread(target=self._run_jobs, name=self._name, daemon=True)
            try:
                return self._thread.start()
            except RuntimeError as error:
                log.warning("cannot start thread %r, retrying: %s", self._name, error)
            await trio.sleep(THREAD_RETRY_S)

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._jobs.put(None)
        self._listening.cancel()

    @property
    def waiting(self) -> int:
        """The number of unfinished jobs."""
        return self._waiting

    async def run(self, work: Callable[..., T], *arguments: Any) -> T:
        """Run `work` on the thread after all earlier jobs, and return its result or raise its exception.

        If the caller is cancelled, the job still runs and its result is dropped. Raises DiskOverloaded.
        """
        await trio.lowlevel.checkpoint_if_cancelled()
        job = Job(work, arguments, partial(trio.lowlevel.reschedule, trio.lowlevel.current_task()))
        self._submit(job)

        def abort(_: Any) -> trio.lowlevel.Abort:
            job.done = None
            return trio.lowlevel.Abort.SUCCEEDED

        result: T = await trio.lowlevel.wait_task_rescheduled(abort)
        return result

    def begin(self, done: Done, work: Callable[..., Any], *arguments: Any) -> None:
        """Submit a job. The event loop calls `done`, which must not raise, with its outcome. Raises DiskOverloaded."""
        self._submit(Job(work, arguments, done))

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
        self._submit(Job(work, arguments, done, rendezvous))
        result = rendezvous.wait(timeout_s)
        if result is not None:
            self._waiting -= 1
        return result

    def _submit(self, job: Job) -> None:
        if self._waiting >= JOBS_MAX:
            raise DiskOverloaded(f"{self._waiting} jobs are waiting for the disk, the limit is {JOBS_MAX}")
        self._waiting += 1
        self._jobs.put(job)

    def _run_jobs(self) -> None:
        """Run jobs until stopped. The thread closes its own end of the pipe, as it may outlive the event loop."""
        try:
            while (job := self._jobs.get()) is not None:
                result = outcome.capture(job.work, *job.arguments)
                if job.rendezvous is None or not job.rendezvous.deliver(result):
                    self._finished.append((job, result))
                    os.write(self._wake, b"!")
        except BrokenPipeError:
            pass  # the event loop has stopped listening
        finally:
            os.close(self._wake)

    async def _collect_results(self) -> None:
        """Run the callbacks of all finished jobs each time the thread writes to the pipe."""
        try:
            with self._listening:
                while True:
                    await trio.lowlevel.wait_readable(self._woken)
                    os.read(self._woken, JOBS_MAX)
                    while self._finished:
                        self._complete(*self._finished.popleft())
        finally:
            os.close(self._woken)

    def _complete(self, job: Job, result: outcome.Outcome[Any]) -> None:
        self._waiting -= 1
        if job.done is not None:
            job.done(result)
