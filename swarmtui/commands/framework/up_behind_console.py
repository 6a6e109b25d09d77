"""Finishes `up` in the background while the console shows the nodes starting. With `--watch`, it then watches."""

from collections.abc import Awaitable, Callable

import attrs

from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import CollectedOutput, Failure, Note, Output, ProjectProgress
from swarmtui.objects.edits import EditStep

HEALTH_TIMEOUT_S = 5.0  # how long to wait for health; after that, the console shows what is wrong

Steps = Callable[[Context, float, Callable[[], None]], Awaitable[None]]
"""A function `steps(context, health_timeout_s, on_applied)`.

It starts the cluster, applies the project, calls `on_applied` and waits until the project is healthy.
"""

EditListener = Callable[[EditStep], None]
Watch = Callable[[Context, EditListener], Awaitable[None]]


class RestOfUp:
    """The remaining steps of `up`. Their output is buffered in `buffer` and printed after the console has closed."""

    def __init__(
        self,
        context: Context,
        selection_arguments: tuple[str, ...],
        steps: Steps,
        stop: Callable[[Context], Awaitable[None]],
        watch: Watch | None = None,
    ) -> None:
        self.selection_arguments = selection_arguments  # arguments that make another `up` select the same services
        self.buffer = CollectedOutput()
        self.error: Exception | None = None
        self.should_stop = False  # whether the user chose in the console to stop the project
        self._context = attrs.evolve(context, out=self.buffer, confirm=None, is_behind_console=True)
        self._steps = steps
        self._stop = stop
        self._watch = watch
        self._is_applied = False

    @property
    def warnings(self) -> list[str]:
        """The failures and notes so far. The output of tasks is too long for a notification."""
        items = (item for item in self.buffer.items if isinstance(item, Failure | Note))
        return [item.text for item in items if isinstance(item, Failure) or not item.is_task_output]

    def _mark_applied(self) -> None:
        self._is_applied = True

    async def run(self) -> None:
        """Run the steps. If `error` is set afterwards, the console must close."""
        try:
            await self._steps(self._context, HEALTH_TIMEOUT_S, self._mark_applied)
        except Exception as error:
            if not self._is_applied:  # later errors may be caused by what the user does in the console
                self.error = error

    async def watch_files(self, out: Output, on_edit: EditListener) -> None:
        """After `run`, watch until cancelled, if `up` was asked to. If `error` is set then, the console must close."""
        if self._watch is None or self.error is not None:
            return
        try:
            await self._watch(attrs.evolve(self._context, out=out), on_edit)
        except Exception as error:
            self.error = error

    async def finish(self, context: Context, arguments: Arguments) -> None:
        """Print the buffered output once the console has closed. Then stop the project, or finish the steps."""
        for item in self.buffer.items:
            if not isinstance(item, ProjectProgress):
                context.out.show(item)
        if self.should_stop:
            await self._stop(context)
        elif self.error is not None:
            raise self.error
        elif not self._is_applied:
            await self._steps(context, HEALTH_TIMEOUT_S, self._mark_applied)
