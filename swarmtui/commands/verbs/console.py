"""`console`: open the console of a running cluster."""

from swarmtui.commands.framework.command import Arguments, Command, Needs, flag
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, TryLater
from swarmtui.commands.framework.follow_ups import OpenConsole, OpenDockerConsole
from swarmtui.commands.framework.options.share import SHARE_OPTIONS
from swarmtui.commands.framework.place import Place
from swarmtui.commands.workspace.selection.project import select
from swarmtui.commands.workspace.selection.scopes import SCOPES


def _require_screen(place: Place) -> None:
    if not place.is_terminal:
        raise CommandFailed("the console needs a terminal; in a script, use: swarmtui status")
    if not place.can_show_console:
        term = place.environment.get("TERM", "")
        raise CommandFailed(f"the console cannot draw on this terminal (TERM is {term!r}); use: swarmtui status")


async def run_docker_console(context: Context, arguments: Arguments) -> None:
    target = context.place.docker
    assert target is not None
    _require_screen(context.place)
    context.follow_up = OpenDockerConsole(target.context, target.may_write and not arguments.get_flag("read_only"))


async def run_console(context: Context, arguments: Arguments) -> None:
    directory = select(context.place, context.machine, SCOPES["console"]).directory
    _require_screen(context.place)
    if not context.machine.is_running(directory):
        name = context.machine.manifest(directory).name
        raise TryLater(f"{name} is not running; start it with: swarmtui up")
    context.follow_up = OpenConsole(directory, watch=arguments.get_flag("read_only"))


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("console",),
        summary="Open the console of a running cluster",
        parameters=(flag("--read-only --watch", "Open the console read-only", name="read_only"), *SHARE_OPTIONS),
        run=run_console,
        on_docker=run_docker_console,
        needs=Needs.NOTHING,
        in_console=False,
    ),
)
