"""`lab`, `lab ls` and `lab check`. The lab itself is in `cli/lab`, because commands may not import the Raft core."""

from swarmtui.commands.framework.command import Arguments, Command, Completes, Context, Needs, flag, option, positional
from swarmtui.commands.framework.follow_ups import ListLab, OpenLab
from swarmtui.commands.options.share import SHARE_OPTIONS

WITHOUT = option("--without", "Switch off one of the rules that lab ls lists", metavar="RULE")
SCENE_HELP = "A scene or challenge from lab ls, or a script file"
NODES = option("--nodes", "Number of nodes, from 3 (the default) to 5", metavar="N")
SCENE = positional("scene", SCENE_HELP, required=False, completes=Completes.FILE)


async def run_lab(context: Context, arguments: Arguments) -> None:
    context.follow_up = OpenLab(arguments.get(SCENE), arguments.get(WITHOUT), arguments.get(NODES))


async def run_ls(context: Context, arguments: Arguments) -> None:
    context.follow_up = ListLab(challenges=arguments.get_flag("challenges"))


async def run_check(context: Context, arguments: Arguments) -> None:
    context.follow_up = OpenLab(arguments.get_text("scene"), arguments.get(WITHOUT), check=True)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("lab",),
        summary="Step through simulated Raft, message by message",
        detail="Needs no cluster. Deliver or drop each message, crash nodes, step back, "
        "and switch off a safety rule to see what it prevents. Press ? for the keys.",
        parameters=(WITHOUT, NODES, *SHARE_OPTIONS, SCENE),
        run=run_lab,
        needs=Needs.NOTHING,
        in_console=False,
        examples=("lab", "lab figure-8", "lab power-cut --without sync-before-reply", "lab break-read-quorum"),
    ),
    Command(
        name=("lab", "ls"),
        summary="List the lab's scenes and their rules",
        parameters=(flag("--challenges", "List the challenges instead"), flag("-q --quiet", "Only show names")),
        run=run_ls,
        needs=Needs.NOTHING,
        in_console=False,
    ),
    Command(
        name=("lab", "check"),
        summary="Play a scene or script and print the verdict",
        detail="Exits with 0 if the run is safe, 1 on a violation and 2 if the script is invalid. An answer to a "
        "challenge is also graded; a correct one causes a violation.",
        parameters=(WITHOUT, positional("scene", SCENE_HELP, completes=Completes.FILE)),
        run=run_check,
        needs=Needs.NOTHING,
        in_console=False,
        examples=("lab check figure-8 --without commit-own-term", "lab check answer.lab --format json"),
    ),
)
