"""Implements `sync` of `develop.watch`: copies changed files into running containers and deletes removed ones.

Containers that start later get the files from their node (`agent.containers.synced_files`).
"""

import os
import subprocess
import tempfile
from collections.abc import AsyncIterator, Iterable, Iterator
from contextlib import asynccontextmanager
from pathlib import Path, PurePosixPath
from typing import IO

import attrs

from swarmtui.commands.cluster.query.targets import find_service, node_names
from swarmtui.commands.cluster.query.views import fetch, fetch_view
from swarmtui.commands.cluster.services.renew import change_and_renew
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.place import Place
from swarmtui.commands.interactive.attach import TaskUnreachable
from swarmtui.commands.interactive.containers import connect_to_engine
from swarmtui.commands.machine.docker_command import docker_argv_for_engine, exec_variables, image_id, run_docker
from swarmtui.commands.machine.docker_steps import run_docker_step
from swarmtui.datadir.markers.synced_files import SyncedFiles, load_sync_list, save_sync_list
from swarmtui.engine.api import Engine
from swarmtui.engine.synced_archive import files_to_sync, pack_tar, paths_to_delete, read_mount_points
from swarmtui.objects.renewal import Renewal
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import with_pending_status
from swarmtui.project.compose.watch import WatchRule
from swarmtui.wire.task_calls import EnterTask

ARGUMENT_BYTES_MAX = 100_000  # per `rm`; Linux accepts at least 128 KiB for a command line and its environment
ARGUMENT_OVERHEAD_BYTES = 9  # a pointer and a final NUL


def container_paths(files: Iterable[Path], rule: WatchRule, base: Path) -> SyncedFiles:
    """Map container paths to local paths. As with COPY, a single file keeps its name if the target ends in a slash."""
    root = base / rule.path

    def relative_path(path: Path) -> Path:
        return Path(path.name) if path == root and rule.target.endswith("/") else path.relative_to(root)

    return {str(PurePosixPath("/", rule.target, relative_path(path))): str(path) for path in files}


def existing_files(files: SyncedFiles) -> SyncedFiles:
    return {place: path for place, path in files.items() if os.path.lexists(path)}


def split_arguments(words: Iterable[str]) -> Iterator[list[str]]:
    """Yield the words in groups that each fit on a command line."""
    group: list[str] = []
    room = ARGUMENT_BYTES_MAX
    for word in words:
        size = len(os.fsencode(word)) + ARGUMENT_OVERHEAD_BYTES
        if group and size > room:
            yield group
            group = []
            room = ARGUMENT_BYTES_MAX
        group.append(word)
        room -= size
    if group:
        yield group


async def record_synced_files(context: Context, name: str, files: SyncedFiles, *, replace: bool = False) -> SyncedFiles:
    """Record the synced files for future containers of the current image, and return the previous list.

    With `replace`, earlier entries are dropped. Raises CommandFailed.
    """
    service = find_service(name, (await fetch(context, "service")).services)
    image = await image_id(context.place.environment, service.spec.task_template.container_spec.image)
    earlier_files = load_sync_list(context.cluster.directory, name, image)
    try:
        save_sync_list(context.cluster.directory, name, image, files if replace else {**earlier_files, **files})
    except OSError as error:
        raise CommandFailed(f"cannot write the list of synced files: {error}") from None
    return earlier_files


async def sync_containers(context: Context, name: str, files: SyncedFiles, rule: WatchRule) -> int:
    """Copy the files into each running container, run the rule's command there, and return the number of containers."""
    earlier_files = await record_synced_files(context, name, files)
    view = await fetch_view(context, "node", "service", "task")
    live_states = (TaskState.STARTING, TaskState.RUNNING)
    tasks = [task for task in view.tasks if task.service_name == name and task.status.state in live_states]
    is_synced = False
    for task in tasks:
        node = node_names(view).get(task.node_id, "")
        surroundings = await context.cluster.ask(node, EnterTask(task.id, attach=False))
        if not surroundings.container:
            continue  # the task has just ended
        is_synced = True
        docker = docker_argv_for_engine(surroundings.engine, context.place.environment)
        try:
            async with _connect(surroundings.engine) as engine:
                mounts = await read_mount_points(engine, surroundings.container)
                allowed = await files_to_sync(engine, surroundings.container, files, mounts)
                deleted_paths = await _copy_files(context, docker, surroundings.container, allowed)
                if deleted_paths:
                    deleted_paths = await paths_to_delete(engine, surroundings.container, deleted_paths, mounts)
        except CommandFailed:
            # Restore the old list of synced files, or the same copy would fail whenever a container starts.
            if await _is_running(context.place, docker, surroundings.container):
                await record_synced_files(context, name, earlier_files, replace=True)
            raise
        # Delete after copying, so that the copy happens even if the image has no `rm`.
        for paths in split_arguments(deleted_paths):
            await _run_command(
                context, (*docker, "exec", "--user", "0", surroundings.container, "rm", "-rf", "--", *paths)
            )
        if rule.command:
            await _run_rule_command(context, docker, surroundings.container, rule)
    if is_synced:
        return len(tasks)
    deleted_places = files.keys() - existing_files(files).keys()
    if earlier_files.keys() & deleted_places:
        # A file that was copied earlier has been deleted, but nothing can be deleted in a stopped container. So the
        # next task must get a new container.
        await change_and_renew(
            context.cluster, find_service(name, view.services), with_pending_status, Renewal.of([name])
        )
    return len(tasks)


@asynccontextmanager
async def _connect(address: str) -> AsyncIterator[Engine]:
    try:
        async with connect_to_engine(address) as engine:
            yield engine
    except TaskUnreachable as error:
        raise CommandFailed(str(error)) from None


async def _copy_files(context: Context, docker: tuple[str, ...], container: str, files: SyncedFiles) -> list[str]:
    """Copy the existing files into the container, and return the container paths of the deleted ones."""
    try:
        with tempfile.TemporaryFile() as archive:
            deleted_paths = pack_tar(files, archive)
            await _run_command(context, (*docker, "cp", "-", f"{container}:/"), archive)
    except OSError as error:
        raise CommandFailed(f"cannot copy {error.filename or 'files'}: {error.strerror or error}") from None
    return deleted_paths


async def _run_rule_command(context: Context, docker: tuple[str, ...], container: str, rule: WatchRule) -> None:
    options, shell = exec_variables(rule.exec_env, context.place.environment)
    context = attrs.evolve(context, place=attrs.evolve(context.place, environment=shell))
    await _run_command(context, (*docker, "exec", *rule.exec_flags, *options, container, *rule.command))


async def _is_running(place: Place, docker: tuple[str, ...], container: str) -> bool:
    command = (*docker, "inspect", "--format", "{{.State.Running}}", container)
    result = await run_docker(place.environment, command, capture_stdout=True, stderr=subprocess.DEVNULL)
    return result.stdout.strip() == b"true"


async def _run_command(context: Context, command: tuple[str, ...], stdin: IO[bytes] | int = subprocess.DEVNULL) -> None:
    program, _host_option, _address, verb = command[:4]  # as `docker_argv_for_engine` begins it
    await run_docker_step(context, f"{program} {verb}", context.place.environment, command, stdin=stdin)
