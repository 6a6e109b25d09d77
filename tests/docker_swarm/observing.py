"""Runs a poller or a log follower in a test, and waits for what it reports."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

import psutil
import trio

from swarmtui.docker_swarm.client import connect
from swarmtui.docker_swarm.logs import follow_logs
from swarmtui.docker_swarm.poller import PollResult, PollState, PollTiming, SwarmPoller
from tests.support.command_lines import named

QUICK = PollTiming(interval_s=0.02, interval_min_s=0.01, retry_max_s=0.1, overdue_s=60)
WAIT_LIMIT_S = 100


class Reports(list):
    _read = 0

    async def add(self, report: Any) -> None:
        self.append(report)

    async def next(self, condition: Callable[[Any], object] = lambda _: True) -> Any:
        """Wait for the next unread report that meets the condition, and return it."""
        with trio.move_on_after(WAIT_LIMIT_S):
            while True:
                for report in self[self._read :]:
                    self._read += 1
                    if condition(report):
                        return report
                await trio.sleep(0.005)
        raise AssertionError(f"timed out; the last report was {str(self[-1:])[:500]}")


class Observer(Reports):
    def __init__(self, swarm, nursery: trio.Nursery, timing: PollTiming) -> None:
        self.swarm, self.poller, self._nursery = swarm, SwarmPoller(swarm, timing), nursery
        nursery.start_soon(self.poller.run, self.append)

    async def state(self, state: PollState) -> PollResult:
        return await self.next(lambda update: update.state is state)

    async def event(self, text: str) -> PollResult:
        return await self.next(lambda update: any(text in event.text for event in update.events))

    def follow(self, service_id: str) -> Reports:
        lines = Reports()
        self._nursery.start_soon(follow_logs, self.swarm, "service", service_id, lines.add)
        return lines


@asynccontextmanager
async def observing(context: str, timing: PollTiming = QUICK) -> AsyncIterator[Observer]:
    """Run a poller, and yield its observer after the first update."""
    async with connect(context, allow_no_leader=True) as swarm, trio.open_nursery() as nursery:
        observer = Observer(swarm, nursery, timing)
        await observer.next()
        yield observer
        nursery.cancel_scope.cancel()


def docker_children() -> list[psutil.Process]:
    return named(psutil.Process().children(), "docker")
