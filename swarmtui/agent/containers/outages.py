"""Waits for an unreachable engine, and says so in the task's status."""

from collections.abc import Awaitable, Callable

import trio

from swarmtui.agent.task.executor import OnProgress
from swarmtui.engine.address import unreachable_text
from swarmtui.engine.api import Engine, EngineAway

ENGINE_RETRY_S = 0.5


async def retry_while_engine_down[T](engine: Engine, on_progress: OnProgress, work: Callable[[], Awaitable[T]]) -> T:
    """Call `work` until it no longer raises EngineAway, and return its result. Report the outage and its end."""
    is_reported = False
    while True:
        try:
            result = await work()
        except EngineAway as error:
            if not is_reported:
                on_progress("waits for the container engine", unreachable_text(engine.address, error))
                is_reported = True
            await trio.sleep(ENGINE_RETRY_S)
        else:
            if is_reported:
                on_progress("reconnected to the container engine")
            return result
