"""Looks for signs that a running task is a database (`engine.database_signs`)."""

import os
from collections.abc import Iterable
from contextlib import suppress
from functools import partial

import psutil

from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
from swarmtui.commands.framework.place import Place
from swarmtui.engine.api import Engine
from swarmtui.engine.database_signs import MountPoint, find_database_sign, is_database_directory
from swarmtui.objects.records import Task
from swarmtui.util.threads import run_in_thread


async def may_be_database(place: Place, task: Task) -> bool:
    """If in doubt, it is one."""
    if task.spec.is_container:
        return await ask_engine(place, partial(_mounts_database, task.status.container_id)) is not False
    if any(not mount.read_only for mount in task.spec.container_spec.mounts):  # a process has only named volumes
        return True
    return await run_in_thread(_works_in_database, task.status.pid)


async def works_in_database(place: Place, task: Task) -> bool:
    """Only files are a sign here, and not volumes, because an application that keeps uploads must get its edits."""
    if task.spec.is_container:
        return bool(await ask_engine(place, partial(_mounts_database_files, task.status.container_id)))
    return await run_in_thread(_works_in_database, task.status.pid)


async def _mounts_database_files(container_id: str, engine: Engine) -> bool:
    container = await engine.inspect(container_id)
    return _has_database(mount["Source"] for mount in container["Mounts"] if mount.get("RW"))


async def _mounts_database(container_id: str, engine: Engine) -> bool:
    container = await engine.inspect(container_id)
    image = await engine.image(container["Image"]) or {}
    image_volumes = (image.get("Config") or {}).get("Volumes") or ()
    mounts = [mount for mount in container["Mounts"] if mount.get("RW")]
    if find_database_sign([MountPoint(mount["Destination"], image_volumes) for mount in mounts], None):
        return True
    return _has_database(mount["Source"] for mount in mounts)


def _works_in_database(pid: int) -> bool:
    """Whether the process or one of its descendants is in a database's directory, or has a file there open."""
    directories = set()
    try:
        root = psutil.Process(pid)
        for process in (root, *root.children(recursive=True)):
            with suppress(psutil.NoSuchProcess):
                directories.add(process.cwd())
                directories.update(os.path.dirname(file.path) for file in process.open_files())
    except psutil.NoSuchProcess:
        return False
    except psutil.AccessDenied:
        return True
    return _has_database(directories)


def _has_database(directories: Iterable[str]) -> bool:
    """A single file, such as SQLite's beside an application's code, does not make that application a database."""
    return any(map(is_database_directory, directories))
