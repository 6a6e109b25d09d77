"""`cp`: copies files to or from running tasks."""

from __future__ import annotations

import os

from swarmtui.commands.framework.command import Arguments, Command, Completes, Context, Risk, flag, positional
from swarmtui.commands.framework.errors import SomeFailed, WrongUsage
from swarmtui.commands.machine.docker_command import docker_at
from swarmtui.commands.options.compose import REPLICA
from swarmtui.commands.query.running_task import enter_task, replica_name, running_tasks
from swarmtui.wire.task_calls import TaskSurroundings

GRACE_S = 1.0
STREAM = "-"


def split_path(text: str) -> tuple[str, str]:
    """The service and the path. As in Docker, a local path with a colon must start with `/` or `.`."""
    service, colon, path = text.partition(":")
    return (service, path) if colon and not text.startswith(("/", ".")) else ("", text)


async def run_cp(context: Context, arguments: Arguments) -> None:
    ends = [split_path(arguments.text(name)) for name in ("source", "destination")]
    (source, source_path), (destination, _) = ends
    if bool(source) == bool(destination) or not all(path for _, path in ends):
        raise WrongUsage("expected one local path and one SERVICE:PATH")
    word = replica_name(source or destination, arguments)
    replicas = [task.id for task in await running_tasks(context, [word])] if destination else []
    if source_path == STREAM and len(replicas) > 1:
        raise WrongUsage("standard input can be copied to only one replica; select it with --index")
    for replica in replicas or [word]:
        _, _, found = await enter_task(context, replica, attach=False)
        command = _copy_command(context, arguments, found, ends)
        if await context.machine.run_program(command, context.place.environment, GRACE_S):
            raise SomeFailed(1)
        if not found.container:
            break  # processes share their working directory


def _copy_command(
    context: Context, arguments: Arguments, found: TaskSurroundings, ends: list[tuple[str, str]]
) -> list[str]:
    archive, follow = arguments.flag("archive"), arguments.flag("follow_link")
    if found.container:
        flags = [*(["--archive"] if archive else []), *(["--follow-link"] if follow else [])]
        paths = [f"{found.container}:{path}" if service else path for service, path in ends]
        return [*docker_at(found.engine, context.place.environment), "cp", *flags, "--", *paths]
    paths = [os.path.join(os.fsdecode(found.directory), path) if service else path for service, path in ends]
    if STREAM in paths:
        raise WrongUsage("- applies only to containers; for a process, use: swarmtui exec SERVICE tar")
    return ["cp", "-Rp" if archive else "-R", "-H" if follow else "-P", "--", *paths]


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("cp",),
        summary="Copy files to or from a running service",
        detail="One of the paths is SERVICE:PATH. Files are copied to every replica, or from the first. "
        "A process's paths are relative to its working directory.",
        parameters=(
            flag("-a --archive", "Keep the files' owners"),
            flag("-L --follow-link", "Follow SOURCE if it is a symbolic link"),
            REPLICA,
            positional("source", completes=Completes.FILE),
            positional("destination", completes=Completes.FILE),
        ),
        run=run_cp,
        risk=Risk.CHANGE,
        in_console=False,
        examples=("cp db:/tmp/dump.sql .", "cp fixtures web:/app"),
    ),
)
