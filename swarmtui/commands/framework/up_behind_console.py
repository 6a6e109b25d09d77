"""Finishes `up` in the background while the console shows the nodes starting."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import attrs

from swarmtui.commands.framework.command import Arguments, Context
from swarmtui.commands.framework.output import ProjectProgress, Recorder

PATIENCE_S = 5.0  # for all to be well: what is not well by then is seen best in the console

Steps = Callable[[Context, float, Callable[[], None]], Awaitable[None]]
"""Starts the cluster and applies the file, says so by the call, and waits so many seconds for health."""


class RestOfUp:
    """What it says is kept in `said`, and printed once the console has left the terminal."""

    def __init__(self, context: Context, project_words: tuple[str, ...], steps: Steps) -> None:
        self.project_words = project_words  # with these, another `up` selects the same services
        self.said = Recorder()
        self.error: Exception | None = None
        self._context = attrs.evolve(context, out=self.said, confirm=None)
        self._steps = steps
        self._is_applied = False

    def _applied(self) -> None:
        self._is_applied = True

    async def run(self) -> None:
        """With an `error` afterwards, the console is to close."""
        try:
            await self._steps(self._context, PATIENCE_S, self._applied)
        except Exception as error:
            if not self._is_applied:  # later it may be the user's doing, who has the keys by then
                self.error = error

    async def finish(self, context: Context, arguments: Arguments) -> None:
        """The console is closed. Who left it at once gets the whole cluster all the same."""
        for item in self.said.items:
            if not isinstance(item, ProjectProgress):
                context.out.show(item)
        if self.error is not None:
            raise self.error
        if not self._is_applied:
            await self._steps(context, PATIENCE_S, self._applied)
