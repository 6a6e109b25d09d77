"""Asks the container engine a question before the cluster starts."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import aclosing, suppress

from swarmtui.commands.framework.command import Context
from swarmtui.engine.address import NoEngine, find_engine
from swarmtui.engine.api import Engine, EngineAway, EngineRefused


async def ask_engine(context: Context, question: Callable[[Engine], Awaitable[bool]]) -> bool:
    """Return the answer, or False if the engine gives none. The start reports a missing engine later."""
    with suppress(NoEngine, EngineAway, EngineRefused):
        async with aclosing(Engine(find_engine(context.place.environment))) as engine:
            return await question(engine)
    return False
