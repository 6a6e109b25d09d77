"""`watch`: updates services when their source files change."""

from swarmtui.commands.framework.command import Arguments, Command, Completes, Risk, flag, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.options.project import FILE_OPTIONS
from swarmtui.commands.framework.options.up import UpOptions
lazy from swarmtui.commands.local.watch.actions import watch_project


async def run_watch(context: Context, arguments: Arguments) -> None:
    await watch_project(context, UpOptions.from_arguments(arguments))


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("watch",),
        summary="Restart services whenever their files change",
        detail="Each service lists its files under develop.watch in the project file. Files matched by .gitignore "
        "are ignored, unless they are copied into a container. `up --watch` starts the project and then does the same.",
        parameters=(
            positional(
                "names",
                "Services to watch (default: all)",
                required=False,
                repeated=True,
                completes=Completes.SERVICE,
                metavar="SERVICE",
            ),
            *FILE_OPTIONS,
            flag("--no-up", "If the project is not running, wait until another command starts it"),
        ),
        run=run_watch,
        risk=Risk.CHANGE,
        in_console=False,
        examples=("watch", "watch web"),
    ),
)
