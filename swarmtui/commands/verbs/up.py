"""`up`: create or start the project's cluster. The steps are in `commands.up`."""

from __future__ import annotations

from swarmtui.commands.framework.command import (
    Arguments,
    Command,
    Completes,
    Context,
    Needs,
    Risk,
    flag,
    option,
    positional,
)
from swarmtui.commands.options.project import FILE_OPTIONS
from swarmtui.commands.options.up import WAIT_TIMEOUT_S, UpOptions
from swarmtui.objects.notations import parse_count
from swarmtui.objects.quantities import parse_duration_s
from swarmtui.project.timing_profiles import PROFILES


def _parse_timing(text: str) -> str:
    if text not in PROFILES:
        raise ValueError(f"unknown timing profile {text!r}: expected one of {', '.join(PROFILES)}")
    return text


async def run_up(context: Context, arguments: Arguments) -> None:
    from swarmtui.commands.up.bring_up import bring_up  # reads cluster files: nothing that `status` should wait for

    await bring_up(context, UpOptions.from_arguments(arguments))


UP_FOREIGN = {
    "--abort-on-container-exit": "name the service to wait for: --exit-code-from SERVICE",
    "--abort-on-container-failure": "name the service to wait for: --exit-code-from SERVICE",
    "--attach": "follow the output of selected services with: swarmtui logs -f SERVICE",
    "--force-recreate": "restart services with: swarmtui restart SERVICE",
    "--no-color": "set NO_COLOR=1",
    "--remove-orphans": "remove a service that is no longer in the file with: swarmtui service rm SERVICE",
    "--renew-anon-volumes": "a service gets new anonymous volumes after: swarmtui service rm SERVICE",
    "--scale": "set the number of replicas with: swarmtui service scale SERVICE=N",
    "--wait": "-d waits until everything is healthy; '--wait-timeout' sets the limit",
}
"""Hints for the options of `docker compose up` that are not supported."""

COMMANDS: tuple[Command, ...] = (
    Command(
        name=("up",),
        summary="Start the project in this directory and open the console",
        detail="The project is a cluster.toml, a Compose file or a Procfile. If there is none, the built-in default cluster starts. "
        "With --managers or --workers and no file, an empty cluster is created "
        "in this directory. With -d, or without a terminal, the command returns once everything is healthy.",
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
            flag("-d --detach", "Return once the cluster is healthy instead of opening the console"),
            flag("--watch", "Keep running and restart services when their files change; see watch"),
            flag(
                "--foreground",
                "Run in the foreground and show all output; Ctrl-C or closing the terminal stops the cluster",
            ),
            option(
                "--exit-code-from",
                "Run in the foreground until this service exits, and return its exit code",
                metavar="SERVICE",
                completes=Completes.SERVICE,
            ),
            option(
                "--wait-timeout",
                "Fail after this long without progress",
                metavar="DURATION",
                default=f"{WAIT_TIMEOUT_S:g}s",
                reader=parse_duration_s,
            ),
        ),
        run=run_up,
        foreign=UP_FOREIGN,
        risk=Risk.CHANGE,
        undo="down",
        needs=Needs.NOTHING,
        in_console=False,
        examples=(
            "up",
            "up -d --wait-timeout 1m",
            "up web",
            "up -f compose.yaml -f mine.yaml --profile debug",
            "up --exit-code-from tests",
            "up --managers 3 --workers 2",
            "up --restore backup.swarm",
        ),
    ),
)
