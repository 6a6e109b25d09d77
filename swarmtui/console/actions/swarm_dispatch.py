"""Runs commands on a Docker swarm. The command itself decides whether it is allowed and what to ask."""

from __future__ import annotations

from swarmtui.console.actions.context import KeyContext
from swarmtui.console.actions.dispatch import CommandDispatcher
from swarmtui.console.keys.commands import Invocation, Question
from swarmtui.console.live.swarm_link import SwarmLink
from swarmtui.console.modals.confirm import Confirm
from swarmtui.docker_swarm.errors import ReadOnly


class SwarmDispatcher(CommandDispatcher):
    """Runs commands through the swarm link, never in a subprocess, which could act on a local cluster by mistake."""

    def __init__(self, context: KeyContext, link: SwarmLink) -> None:
        super().__init__(context)
        self._link = link

    def refuse_if_read_only(self, what: str) -> bool:
        try:
            self._link.swarm.require_write()
        except ReadOnly as error:
            self._app.notify(str(error))
            return True
        return False

    async def _execute(self, invocation: Invocation, typed: bool) -> None:
        swarm, began = self._link.swarm, self._state.now()
        shown = Invocation(
            invocation.words, f"--docker {swarm.context}{' --write' * swarm.write} {invocation.line.partition(' ')[2]}"
        )
        try:
            self._app.clear_notifications()
            self._context.echo(shown.line, "echo")
            answer = await self._link.run(invocation.words)
            while answer.question:  # there is a new question if the swarm has changed in the meantime
                held = ["The view is paused; this acts on the current swarm."] if self._state.held else []
                lines = (*held, *answer.question.splitlines())
                if not await self._app.push_screen_wait(
                    Confirm(Question(f"Change the swarm at {swarm.context}?", "change it", lines, "", shown))
                ):
                    self._context.echo("", "echo")
                    return
                self._state.travel.held = None
                answer = await self._link.run(invocation.words, answer.question)
        finally:
            self._state.pending_commands.discard(invocation)
        self._show_result(shown, answer, typed, began)
