"""`version`: prints the version of swarmtui."""

from swarmtui.commands.framework.command import Arguments, Command, Needs, flag
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Document
from swarmtui.version import __version__


async def run_version(context: Context, arguments: Arguments) -> None:
    text = __version__ if arguments.get_flag("short") else f"swarmtui {__version__}"
    context.out.show(Document({"version": __version__}, text))


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("version",),
        summary="Show the version",
        parameters=(flag("--short", "Only show the number"),),
        run=run_version,
        on_docker=run_version,
        needs=Needs.NOTHING,
        in_console=False,
    ),
)
