"""Runs commands on a Docker swarm. The command itself decides whether it is allowed and what to ask."""

from __future__ import annotations

from swarmtui.console.actions.dispatch import CommandDispatcher
from swarmtui.console.cluster_app import ClusterApp
from swarmtui.console.keys.commands import Invocation, Question
from swarmtui.console.live.swarm_link import SwarmLink
from swarmtui.console.modals.confirm import Confirm
from swarmtui.docker_swarm.errors import ReadOnly


class SwarmDispatcher(CommandDispatcher):
    """Runs commands through the swarm link. It never starts a process, which could act on a local cluster by
    mistake.
    """

    def __init__(self, app: ClusterApp, link: SwarmLink) -> None:
        super().__init__(app)
        self._link = link

    def refuse_if_read_only(self, what: str) -> bool:
        try:
            self._link.swarm.require_write()
        except ReadOnly as error:
            self._app.notify(str(error))
            return True
        return False

    async def _execute(self, invocation: Invocation, typed: bool) -> None:
        app, swarm, began = self._app, self._link.swarm, self._app.now()
        shown = Invocation(
            invocation.words, f"--docker {swarm.context}{' --write' * swarm.write} {invocation.line.partition(' ')[2]}"
        )
        try:
            app.clear_notifications()
            app.echo(shown.line)
            answer = await self._link.run(invocation.words)
            while answer.question:  # there is a new question if the swarm has changed in the meantime
                held = ["The view is paused; this acts on the current swarm."] if app.held else []
                lines = (*held, *answer.question.splitlines())
                if not await app.push_screen_wait(
                    Confirm(Question(f"Change the swarm at {swarm.context}?", "change it", lines, "", shown))
                ):
                    app.echo("")
                    return
                app.travel.held = None
                answer = await self._link.run(invocation.words, answer.question)
        finally:
            app.pending_commands.discard(invocation)
        self._show_result(shown, answer, typed, began)
