"""Handles the slow motion keys, counting every press even if the host responds late."""

from __future__ import annotations

from swarmtui.console.actions.context import KeyContext
from swarmtui.console.actions.dispatch import CommandDispatcher
from swarmtui.console.keys.commands import Invocation
from swarmtui.console.model.faults import slow_motion_factor
from swarmtui.objects.slow_motion import step_pace

REPORT_DELAY_S = 2.0  # how long the host may still report the old speed after a `pace` command


class PaceKeys:
    """Runs one `pace` command at a time, because concurrent ones can overtake each other."""

    def __init__(self, context: KeyContext, dispatcher: CommandDispatcher) -> None:
        self._app, self._state, self._dispatcher = context.app, context.state, dispatcher
        self._wanted = 1.0
        self._is_sending = False
        self._answered_at = 0.0

    def step(self, steps: int) -> None:
        """Slow down by this many steps, or speed up if `steps` is negative."""
        if self._dispatcher.refuse_if_read_only("pace"):
            return
        if not self._is_sending and self._state.now() - self._answered_at > REPORT_DELAY_S:
            self._wanted = slow_motion_factor(self._state.model.host)
        before, self._wanted = self._wanted, step_pace(self._wanted, steps)
        if self._wanted == before:
            self._app.notify(
                "already at full speed; - slows down" if steps < 0 else "already at the slowest pace; + speeds up"
            )
        elif not self._is_sending:
            self._is_sending = True
            self._app.run_worker(self._send_pace(), group="commands", exit_on_error=False)

    async def _send_pace(self) -> None:
        sent = None
        try:
            while sent != self._wanted:
                sent = self._wanted
                await self._dispatcher.run_and_wait(Invocation(("pace", f"{sent:g}")))
        finally:
            self._is_sending, self._answered_at = False, self._state.now()
