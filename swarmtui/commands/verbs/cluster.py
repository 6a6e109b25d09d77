"""`up`, `down`, `ls` and `console`: the life of a whole cluster on this machine."""

from __future__ import annotations

from swarmtui.commands.framework.command import (
    YES,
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
from swarmtui.commands.framework.errors import CommandFailed, TryLater
from swarmtui.commands.framework.follow_ups import OpenConsole
from swarmtui.commands.framework.output import Column, Line, Listing, Note, Row
from swarmtui.commands.machine.shutdown import shut_down
from swarmtui.objects.notations import parse_count
from swarmtui.objects.quantities import parse_duration_s
from swarmtui.project.timing_profiles import PROFILES

CLUSTER_COLUMNS = (
    Column("NAME", "Name"),
    Column("STATUS", "Status"),
    Column("NODES", "Nodes"),
    Column("ID", "ID"),
    Column("DIRECTORY", "Directory", shrinks=True),
)


def _parse_timing(text: str) -> str:
    if text not in PROFILES:
        raise ValueError(f"{text!r} is none of {', '.join(PROFILES)}")
    return text


async def run_up(context: Context, arguments: Arguments) -> None:
    from swarmtui.commands.up.bring_up import bring_up  # reads cluster files: nothing that `status` should wait for

    await bring_up(context, arguments)


async def run_config(context: Context, arguments: Arguments) -> None:
    from swarmtui.commands.deploy.project_config import show_config

    await show_config(context, arguments)


async def run_down(context: Context, arguments: Arguments) -> None:
    from swarmtui.client.discovery import CopiedCluster

    machine, volumes = context.machine, arguments.flag("volumes")
    try:
        directory = machine.find(context.place.selector, context.place.start, stopped_default=True)
    except CopiedCluster as copy:
        if not volumes:
            raise
        from swarmtui.commands.deploy.volumes import agree_to_delete

        await agree_to_delete(context, arguments, copy.directory)
        machine.remove(copy.directory)
        context.out.show(Line(f"the copy is deleted: {copy.directory}; the cluster in {copy.original.parent} goes on"))
        return
    manifest = machine.manifest(directory)
    name = manifest.name
    if volumes:
        from swarmtui.commands.deploy.volumes import agree_to_delete, container_volumes, delete_container_volumes

        await agree_to_delete(context, arguments, directory, await container_volumes(directory, manifest.id))
    if await machine.wake_host(directory):
        await shut_down(context, directory, name)
    elif await machine.end_leftovers(directory):
        context.out.show(Line(f"{name} is down; its host had ended before"))
    else:
        context.out.show(Note(f"{name} is not running"))
    if volumes:
        await delete_container_volumes(directory, manifest.id)
        machine.remove(directory)
        context.out.show(Line(f"{name}'s data is deleted: {directory}"))


async def run_ls(context: Context, arguments: Arguments) -> None:
    rows = [
        Row(
            {
                "Name": found.name,
                "Status": "running" if found.running else "stopped",
                "Nodes": found.nodes,
                "ID": found.id,
                "Directory": str(found.directory),
            },
            {"ID": found.id[:12]},
        )
        for found in context.machine.clusters()
    ]
    context.out.show(Listing(CLUSTER_COLUMNS, rows, quiet="ID"))


async def run_console(context: Context, arguments: Arguments) -> None:
    directory = context.machine.find(context.place.selector, context.place.start)
    if not context.place.is_terminal:
        raise CommandFailed("the console needs a terminal; for a script use: swarmtui status")
    if not context.place.has_screen:
        term = context.place.environment.get("TERM", "")
        raise CommandFailed(f"the console cannot draw on this terminal, TERM is {term!r}; use: swarmtui status")
    if not context.machine.is_running(directory):
        name = context.machine.manifest(directory).name
        raise TryLater(f"{name} is not running; start it with: swarmtui up")
    context.follow_up = OpenConsole(directory, watch=arguments.flag("watch"))


FILE_OPTIONS = (
    option(
        "-f --file",
        "A cluster.toml, Compose file or Procfile; several are laid over one another; default: the nearest one upward",
        metavar="FILE",
        repeated=True,
        completes=Completes.FILE,
    ),
    option("--profile", "The services of this profile as well", metavar="NAME", repeated=True),
    option(
        "--env-file",
        "Take the variables of this file, and not those of .env beside the project's",
        metavar="FILE",
        repeated=True,
        completes=Completes.FILE,
    ),
)
"""Which project is meant."""

UP_FOREIGN = {
    "--abort-on-container-exit": "name the service whose end is the end: --exit-code-from SERVICE",
    "--abort-on-container-failure": "name the service whose end is the end: --exit-code-from SERVICE",
    "--attach": "see the output of some services with: swarmtui logs -f SERVICE",
    "--force-recreate": "start services anew with: swarmtui restart SERVICE",
    "--no-color": "set NO_COLOR=1",
    "--remove-orphans": "what is no longer in the file is removed by: swarmtui service rm SERVICE",
    "--renew-anon-volumes": "a service gets new anonymous volumes after: swarmtui service rm SERVICE",
    "--scale": "say how many with: swarmtui service scale SERVICE=N",
    "--wait": "-d waits until everything is healthy, as long as '--wait-timeout' says",
}
"""Options of `docker compose up`."""

COMMANDS: tuple[Command, ...] = (
    Command(
        name=("up",),
        summary="Bring up the project of this directory, and open its console",
        detail="The project is a cluster.toml, a Compose file or a Procfile. Without one, the packaged default cluster. With --managers or --workers and no file, a bare cluster "
        "in this directory. With -d, or without a terminal, it returns once everything is healthy.",
        parameters=(
            positional(
                "names",
                "Only these services, with what they depend on",
                required=False,
                repeated=True,
                completes=Completes.SERVICE,
                metavar="SERVICE",
            ),
            *FILE_OPTIONS,
            flag("--no-deps", "Without what the named services depend on"),
            option(
                "--reset",
                "Take back what was changed of this service by hand",
                metavar="SERVICE",
                repeated=True,
                completes=Completes.SERVICE,
            ),
            option("--managers", "How many managers", metavar="N", reader=parse_count),
            option("--workers", "How many workers", metavar="N", reader=parse_count),
            option(
                "--timing",
                f"The timings of a new cluster: {', '.join(PROFILES)}",
                metavar="PROFILE",
                reader=_parse_timing,
            ),
            option(
                "--restore",
                "Make a new cluster with the state that raft snapshot save wrote into FILE",
                metavar="FILE",
                completes=Completes.FILE,
            ),
            flag("--build", "Build images anew, and restart what that changes"),
            flag("-d --detach", "Return once it is healthy instead of opening the console"),
            flag("--watch", "Stay, and restart services whenever their files change; see watch"),
            flag("--foreground", "Stay, showing all output; Ctrl-C is down, and so is the end of the terminal"),
            option(
                "--exit-code-from",
                "As --foreground, until this service has ended, and with its exit code",
                metavar="SERVICE",
                completes=Completes.SERVICE,
            ),
            option(
                "--wait-timeout",
                "Give up when nothing has moved towards healthy for so long",
                metavar="DURATION",
                default="30s",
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
    Command(
        name=("config",),
        summary="Check the project and show it as the cluster.toml that says the same",
        detail="For the files that tasks are given see: config create, config ls, config inspect, config update, config rm.",
        parameters=(
            *FILE_OPTIONS,
            flag("-q --quiet", "Only check"),
            flag("--services", "Only the names of its services"),
        ),
        run=run_config,
        needs=Needs.NOTHING,
        in_console=False,
        examples=("config", "config -q", "config -f Procfile > cluster.toml"),
    ),
    Command(
        name=("down",),
        summary="Stop the whole cluster; its data stays",
        parameters=(flag("-v --volumes", "Delete its data as well, with its volumes"), YES),
        run=run_down,
        risk=Risk.DESTROYS,
        undo="up",
        needs=Needs.NOTHING,
        in_console=False,
    ),
    Command(
        name=("ls",),
        summary="List your clusters on this machine",
        parameters=(flag("-q --quiet", "Only IDs"),),
        run=run_ls,
        needs=Needs.NOTHING,
        in_console=False,
    ),
    Command(
        name=("console",),
        summary="Open the console of a running cluster",
        parameters=(flag("--watch", "Look only: nothing can be changed"),),
        run=run_console,
        needs=Needs.NOTHING,
        in_console=False,
    ),
)
