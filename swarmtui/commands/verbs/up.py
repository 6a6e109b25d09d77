"""`up`: create or start the project's cluster. What it does is in `commands.up.plan`."""

import attrs

from swarmtui.commands.framework.command import Arguments, Command, Completes, Needs, Risk, flag, option, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.options.compose import IMAGE_OPTIONS, NO_COLOR, REMOVE_ORPHANS, parse_seconds
from swarmtui.commands.framework.options.project import FILE_OPTIONS, FREE_PORTS
from swarmtui.commands.framework.options.scale import parse_scale
from swarmtui.commands.framework.options.up import WAIT_TIMEOUT_S, UpOptions
from swarmtui.commands.framework.typed_command import TypedCommand
from swarmtui.objects.notations import parse_count
from swarmtui.project.timing_profiles import PROFILES
lazy from swarmtui.commands.local.up.bring_up import bring_up


def _parse_timing(text: str) -> str:
    if text not in PROFILES:
        raise ValueError(f"unknown timing profile {text!r}: expected one of {', '.join(PROFILES)}")
    return text


async def run_up(context: Context, arguments: Arguments) -> None:
    typed = TypedCommand("up", arguments.words, arguments.global_words)
    context.follow_up = await bring_up(context, attrs.evolve(UpOptions.from_arguments(arguments), typed=typed))


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("up",),
        summary="Start the project in this directory and open the console",
        detail="The project is a cluster.toml, a Compose file or a Procfile. If there is none, "
        "the built-in default cluster starts. With --managers or --workers and no file, an empty cluster is created "
        "in this directory. With -d, or without a terminal, the command returns once every task is ready: it has "
        "passed its health check or, without one, has run for a second. A port that does not answer is reported, "
        "but fails the command only with --wait, which is the command to run after an edit.",
        parameters=(
            positional(
                "names",
                "Start only these services and their dependencies",
                required=False,
                repeated=True,
                completes=Completes.SERVICE,
                metavar="SERVICE",
            ),
            *FILE_OPTIONS,
            FREE_PORTS,
            flag("--no-deps", "Do not start dependencies"),
            option(
                "--reset",
                "Discard manual changes to this service",
                metavar="SERVICE",
                repeated=True,
                completes=Completes.SERVICE,
            ),
            option("--managers", "Number of managers", metavar="N", reader=parse_count),
            option("--workers", "Number of workers", metavar="N", reader=parse_count),
            option(
                "--timing",
                f"Timing profile for a new cluster: {', '.join(PROFILES)}",
                metavar="PROFILE",
                reader=_parse_timing,
            ),
            option(
                "--restore",
                "Create a new cluster from a backup written by raft snapshot save",
                metavar="FILE",
                completes=Completes.FILE,
            ),
            flag("--build", "Rebuild images and restart the services whose image changed"),
            flag("--no-build", "Do not build missing images, nor edited ones for --wait"),
            *IMAGE_OPTIONS,
            flag("--force-recreate", "Replace tasks and containers even if nothing changed"),
            flag("-V --renew-anon-volumes", "Replace containers, and give them new anonymous volumes"),
            REMOVE_ORPHANS,
            option(
                "--scale",
                "Override the file's number of replicas; 0 lasts until --reset",
                metavar="SERVICE=N",
                repeated=True,
                reader=parse_scale,
            ),
            flag("-d --detach", "Return once the tasks are ready instead of opening the console"),
            flag(
                "--wait",
                "Like --detach, but build and restart what an edit needs, and exit with 0 only if the services work",
            ),
            flag("-w --watch", "Restart services when their files change, until the console closes; see watch"),
            flag(
                "--foreground",
                "Run in the foreground and show all output; Ctrl-C or closing the terminal stops the cluster",
            ),
            option(
                "--attach",
                "Run in the foreground and show only this service's output",
                metavar="SERVICE",
                repeated=True,
                completes=Completes.SERVICE,
            ),
            option(
                "--exit-code-from",
                "Run in the foreground until this service exits, and return its exit code",
                metavar="SERVICE",
                completes=Completes.SERVICE,
            ),
            flag("--abort-on-container-exit", "Run in the foreground until a task exits, and return its exit code"),
            flag("--abort-on-container-failure", "Run in the foreground until a task fails, and return its exit code"),
            flag("--no-log-prefix", "In the foreground, do not prefix lines with the task name"),
            flag("--timestamps", "In the foreground, show timestamps"),
            NO_COLOR,
            option(
                "--wait-timeout",
                f"Fail after this long without progress (default: {WAIT_TIMEOUT_S:g}s, plus the time for "
                "health checks and for dependencies that must complete)",
                metavar="DURATION",
                reader=parse_seconds,
            ),
        ),
        run=run_up,
        risk=Risk.CHANGE,
        undo="down",
        needs=Needs.NOTHING,
        in_console=False,
        examples=(
            "up",
            "up --wait --wait-timeout 1m",
            "up web",
            "up -d --free-ports",
            "up -f compose.yaml -f mine.yaml --profile debug",
            "up --exit-code-from tests",
            "up --managers 3 --workers 2",
            "up --restore backup.swarm",
        ),
    ),
)
