"""`down`: stop a cluster and optionally delete its data. What it does is in `commands.down.plan`."""

from msgspec.structs import replace

from swarmtui.commands.framework.command import YES, Arguments, Command, Needs, Risk, flag, option
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.options.compose import REMOVE_ORPHANS, SERVICES, TIMEOUT
from swarmtui.commands.framework.typed_command import TypedCommand
lazy from swarmtui.commands.local.down.bring_down import bring_down
lazy from swarmtui.commands.local.down.plan import DownOptions


async def run_down(context: Context, arguments: Arguments) -> None:
    options = DownOptions(
        services=arguments.repeated(SERVICES),
        volumes=arguments.get_flag("volumes"),
        remove_orphans=bool(arguments.get(REMOVE_ORPHANS)),
        timeout_s=arguments.get(TIMEOUT),
        rmi=arguments.get_text("rmi"),
        yes=bool(arguments.get(YES)),
        profiles=context.place.project.profiles,
        typed=TypedCommand("down", arguments.words, arguments.global_words),
    )
    await bring_down(context, options)


def _parse_rmi(text: str) -> str:
    if text not in ("local", "all"):
        raise ValueError(f"expected local or all, not {text!r}")
    return text


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("down",),
        summary="Stop the cluster and keep its data",
        parameters=(
            flag("-v --volumes", "Also delete the cluster's data and volumes"),
            REMOVE_ORPHANS,
            option(
                "--rmi",
                "Remove the services' images: all, or local for those built without a name",
                metavar="TYPE",
                reader=_parse_rmi,
            ),
            TIMEOUT,
            YES,
            replace(SERVICES, help="Remove only these services and, with -v, the volumes that only they use"),
        ),
        run=run_down,
        risk=Risk.DESTROYS,
        undo="up",
        needs=Needs.NOTHING,
        in_console=False,
    ),
)
