"""`watch`: services that follow their source."""

from __future__ import annotations

from swarmtui.commands.framework.command import Arguments, Command, Completes, Context, Risk, positional
from swarmtui.commands.options.project import FILE_OPTIONS


async def run_watch(context: Context, arguments: Arguments) -> None:
    from swarmtui.commands.watch.actions import watch_project  # with what it needs to watch files

    await watch_project(context, arguments)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("watch",),
        summary="Restart services whenever their files change",
        detail="Which files are a service's is said by develop.watch in the project's file. What .gitignore names is no change.",
        parameters=(
            positional(
                "names",
                "Only these services",
                required=False,
                repeated=True,
                completes=Completes.SERVICE,
                metavar="SERVICE",
            ),
            *FILE_OPTIONS,
        ),
        run=run_watch,
        risk=Risk.CHANGE,
        in_console=False,
        examples=("watch", "watch web"),
    ),
)
