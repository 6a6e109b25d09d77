"""The disk of a simulated node. Its jobs take virtual time, so a kill loses those that are still queued."""

import math
import random
from contextlib import asynccontextmanager

import outcome
import trio

from swarmtui.storage.worker import DiskJob, DiskWorker
from tests.system.virtual.network import TICK_S, after_short_delay


class VirtualDiskWorker(DiskWorker):
    """Runs the jobs in a trio task of the node instead of a thread."""

    def __init__(self) -> None:
        self._waiting = 0
        self._submitted, self._queued = trio.open_memory_channel(math.inf)

    def begin(self, done, work, *arguments) -> None:
        self._waiting += 1
        self._submitted.send_nowait(DiskJob(work, arguments, done))

    def attempt(self, done, timeout_s, work, *arguments) -> None:
        self.begin(done, work, *arguments)

    async def run_jobs(self, scope: trio.CancelScope) -> None:
        with scope:
            async for job in self._queued:
                await trio.sleep_until(after_short_delay(random) + TICK_S)
                self._waiting -= 1
                job.done(outcome.capture(job.work, *job.arguments))


@asynccontextmanager
async def open_virtual_disk(name: str):
    worker = VirtualDiskWorker()
    working = trio.CancelScope(shield=True)  # a cancelled caller may use the disk to clean up
    async with trio.open_nursery() as nursery:
        nursery.start_soon(worker.run_jobs, working)
        try:
            yield worker
        finally:
            working.cancel()
