"""`cp`: copies files to or from tasks, running or stopped.

A task is either a container or a plain process on this machine. A container's files are copied with `docker cp`. A
process has no file system of its own, so its paths are relative to its working directory, and `cp` copies them.
"""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import trio

from swarmtui.agent.task.stored_paths import resolve_path
from swarmtui.commands.cluster.query.running_task import locate_task, replica_name, running_tasks
from swarmtui.commands.cluster.query.targets import TargetKind, has_process, resolve, tasks_of
from swarmtui.commands.cluster.query.views import fetch_view
from swarmtui.commands.framework.command import Arguments, Command, Completes, Risk, flag, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, SomeFailed, WrongUsage
from swarmtui.commands.framework.options.compose import REPLICA
from swarmtui.commands.framework.place import Place
from swarmtui.commands.machine.docker_command import docker_argv_for_engine
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.wire.task_calls import TaskSurroundings
lazy from swarmtui.commands.machine.stopped_containers import stopped_container

GRACE_S = 1.0  # from SIGTERM to SIGKILL, if the copy is cancelled
STREAM = "-"  # as in `docker cp`, a tar archive on standard input or output


def split_path(text: str) -> tuple[str, str]:
    """Split `SERVICE:PATH` into the service and the path. The service of a local path is "".

    As in Docker, a local path with a colon must start with `/` or `.`.
    """
    service, colon, path = text.partition(":")
    return (service, path) if colon and not text.startswith(("/", ".")) else ("", text)


async def run_cp(context: Context, arguments: Arguments) -> None:
    await copy_files(context, arguments, context.cluster.directory)


async def copy_files(context: Context, arguments: Arguments, directory: Path) -> None:
    """Copy files to or from a task of the cluster in `directory`, which need not be running."""
    operands = [split_path(arguments.get_text(name)) for name in ("source", "destination")]
    (source_service, source_path), (destination_service, destination_path) = operands
    names_one_service = bool(source_service) != bool(destination_service)
    if not names_one_service or not source_path or not destination_path:
        raise WrongUsage("expected one local path and one SERVICE:PATH")
    word = replica_name(source_service or destination_service, arguments)
    replicas = await running_tasks(context, [word]) or await _stopped_tasks(context, word)
    if source_service:  # Files are copied to every replica, but only from the first.
        replicas = replicas[:1]
    if source_path == STREAM and len(replicas) > 1:
        raise WrongUsage("standard input can be copied to only one replica; select it with --index")
    # Replicas that are processes may share the destination path. It is written only once, because a second copy of a
    # directory would end up inside the first.
    written_paths: set[trio.Path] = set()
    for replica in _one_per_working_directory(replicas):
        async with _task_surroundings(context, directory, replica) as surroundings:
            path = os.path.join(os.fsdecode(surroundings.directory), destination_path)
            if not surroundings.container and await trio.Path(path).resolve() in written_paths:
                continue
            command = _copy_command(context.place, arguments, surroundings, operands)
            exit_code = await context.machine.run_program(
                command, context.place.environment, GRACE_S, fails_on_signal=True
            )
            if exit_code:
                raise SomeFailed(1)  # the program has printed its own error
            written_paths.add(await trio.Path(path).resolve())


def _one_per_working_directory(replicas: list[Task]) -> list[Task]:
    """Return the replicas that may need a copy of their own.

    Replicas that are processes with the same working directory see the same files, so only the first is kept. The copy
    then succeeds even if the nodes of the others do not respond. Every container is kept, and so is a process whose
    directory is a template, which may expand differently for each task.
    """
    first_tasks: dict[str, Task] = {}
    for task in replicas:
        directory = task.spec.container_spec.dir
        has_own_directory = task.spec.is_container or "{{" in directory
        first_tasks.setdefault(task.id if has_own_directory else directory, task)
    return list(first_tasks.values())


async def _stopped_tasks(context: Context, word: str) -> list[Task]:
    """Return the last task that ran in each slot of the target."""
    view = await fetch_view(context, "node", "service", "task")
    tasks = tasks_of(view, resolve(word, view, (TargetKind.TASK, TargetKind.SERVICE)))
    ended = sorted(
        (task for task in tasks if task.status.state > TaskState.RUNNING), key=lambda task: task.spec_version
    )
    if not ended:
        raise CommandFailed(f"{word} has no running or stopped task; start it with: swarmtui up")
    latest_by_name = {task.name: task for task in ended}
    return sorted(latest_by_name.values(), key=lambda task: task.slot)


@asynccontextmanager
async def _task_surroundings(context: Context, directory: Path, task: Task) -> AsyncIterator[TaskSurroundings]:
    """Yield where the task's files are: its container, or its working directory. `directory` is the cluster's."""
    if has_process(task):
        _, _, surroundings = await locate_task(context, task.id, attach=False)
        yield surroundings
    elif task.spec.is_container:
        async with stopped_container(directory, context.machine.manifest(directory).id, task) as surroundings:
            yield surroundings
    elif "{{" in task.spec.container_spec.dir:
        raise CommandFailed(f"{task.name} is not running, and its working directory is a template")
    else:
        path = resolve_path(task.spec.container_spec.dir, directory, context.machine.manifest(directory))
        yield TaskSurroundings(directory=os.fsencode(path))


def _copy_command(
    place: Place, arguments: Arguments, surroundings: TaskSurroundings, operands: list[tuple[str, str]]
) -> list[str]:
    """Return the command line that makes the copy. `operands` are the source and destination, from `split_path`."""
    archive = arguments.get_flag("archive")
    follow = arguments.get_flag("follow_link")
    if surroundings.container:
        flags = []
        if archive:
            flags.append("--archive")
        if follow:
            flags.append("--follow-link")
        paths = [f"{surroundings.container}:{path}" if service else path for service, path in operands]
        return [*docker_argv_for_engine(surroundings.engine, place.environment), "cp", *flags, "--", *paths]
    paths = [os.path.join(os.fsdecode(surroundings.directory), path) if service else path for service, path in operands]
    if STREAM in paths:
        raise WrongUsage("- applies only to containers; for a process, use: swarmtui exec SERVICE tar")
    return ["cp", "-Rp" if archive else "-R", "-H" if follow else "-P", "--", *paths]


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("cp",),
        summary="Copy files to or from a service",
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
