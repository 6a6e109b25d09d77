"""Handles the keys that write the next colour: W, and w in the partition dialog."""

import asyncio
from contextlib import suppress

from swarmtui.console.actions.context import KeyContext
from swarmtui.console.actions.dispatch import CommandDispatcher
from swarmtui.console.keys.commands import Invocation
from swarmtui.console.keys.next_colour import COLOUR_KEY, next_colour, question_before
from swarmtui.console.modals.confirm import Confirm
from swarmtui.console.model.value_colours import Value

ANSWERS_WAIT_S = 1.0
ANSWERS_POLL_S = 0.02


class ColourKeys:
    def __init__(self, context: KeyContext, dispatcher: CommandDispatcher) -> None:
        self._app = context.app
        self._state = context.state
        self._dispatcher = dispatcher
        self._last_written = ""
        self._is_choosing = False

    def write(self) -> None:
        if not self._dispatcher.refuse_if_read_only("kv put"):
            self._app.run_worker(self._write(), group="commands", exit_on_error=False)

    def partition_and_write(self, partition: Invocation, leader: str) -> None:
        self._app.run_worker(self._partition_and_write(partition, leader), group="commands", exit_on_error=False)

    async def _write(self) -> None:
        if write := await self._confirmed_write("kv", "put"):
            await self._dispatcher.run_and_wait(write)

    async def _partition_and_write(self, partition: Invocation, leader: str) -> None:
        """Offer the write right after the partition, because the leader steps down within an election timeout."""
        offer = await self._confirmed_write("offer", leader)
        if offer is not None and await self._dispatcher.run_and_wait(partition):
            await self._dispatcher.run_and_wait(offer)

    async def _confirmed_write(self, *command: str) -> Invocation | None:
        """Show the key's chips, and return the command with the next colour. Return None if the user declines it."""
        if self._is_choosing:  # a key that is held down must not pile up questions
            return None
        self._is_choosing = True
        try:
            held = await self._held_values()
            colour = next_colour(held, self._last_written)
            write = Invocation((*command, COLOUR_KEY, colour))
            question = question_before(write, held)
            if question is not None and not await self._app.push_screen_wait(Confirm(question)):
                return None
        finally:
            self._is_choosing = False
        self._last_written = colour
        return write

    async def _held_values(self) -> list[Value]:
        """Return the managers' own values, which they tell without a quorum and without delay in slow motion."""
        await self._state.backend.follow_key(COLOUR_KEY)
        with suppress(TimeoutError):
            async with asyncio.timeout(ANSWERS_WAIT_S):
                while not self._have_all_answered():  # noqa: ASYNC110
                    await asyncio.sleep(ANSWERS_POLL_S)
        return list(self._answers().values())

    def _have_all_answered(self) -> bool:
        managers = self._state.live_snapshot().managers
        return {node.name for node in managers if node.condition.is_responding} <= self._answers().keys()

    def _answers(self) -> dict[str, Value]:
        known = self._state.live_snapshot().key_values
        if known is None or known.key != COLOUR_KEY:
            return {}
        return {name: period.value for name, period in known.latest.items() if name not in known.unsure}
