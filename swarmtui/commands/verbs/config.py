"""`config`: validate the project and print it. `config create` and its siblings are in `secret`."""

from swarmtui.commands.framework.command import Arguments, Command, Needs, flag
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.options.project import FILE_OPTIONS
lazy from swarmtui.commands.local.project_config import show_config


async def run_config(context: Context, arguments: Arguments) -> None:
    await show_config(context, arguments)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("config",),
        summary="Validate the project and print it as a cluster.toml",
        detail="To manage configuration files for tasks, see: config create, config ls, config inspect, config update, "
        "config rm.",
        parameters=(
            *FILE_OPTIONS,
            flag("-q --quiet", "Only validate; print nothing"),
            flag("--services", "Only print service names"),
            flag("--images", "Only print image names"),
            flag("--profiles", "Only print profile names"),
            flag("--volumes", "Only print the names of the containers' volumes"),
        ),
        run=run_config,
        needs=Needs.NOTHING,
        in_console=False,
        examples=("config", "config -q", "config -f Procfile > cluster.toml"),
    ),
)
