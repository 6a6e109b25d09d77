"""Finds and removes the stopped containers of a Compose project. Other containers are removed as soon as they exit."""

from collections.abc import AsyncIterator, Iterable, Iterator
from contextlib import ExitStack, asynccontextmanager, contextmanager, suppress
from pathlib import Path

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.interactive.attach import TaskUnreachable
from swarmtui.commands.interactive.containers import connect_to_engine
from swarmtui.datadir.layout import Layout
from swarmtui.engine.api import Engine
from swarmtui.engine.labels import CLUSTER, SERVICE, SLOT, slot_key
from swarmtui.engine.leftovers import node_engines
from swarmtui.engine.virtual_machine import bind_source
from swarmtui.objects.records import Task
from swarmtui.wire.task_calls import TaskSurroundings


@asynccontextmanager
async def stopped_container(directory: Path, cluster_id: str, task: Task) -> AsyncIterator[TaskSurroundings]:
    """Yield the stopped container of the task's slot, ready for `docker cp`. Raises CommandFailed if it was removed."""
    for address in node_engines(directory):
        async with _connect_engine(address) as engine:
            container_ids = await engine.containers({CLUSTER: cluster_id, SLOT: slot_key(task)})
            if not container_ids:
                continue
            container = await engine.inspect(container_ids[0])
        binds = [mount for mount in container.get("Mounts") or () if mount.get("Type") == "bind"]
        with _placeholder_mount_sources(directory, [Path(bind_source(container, mount)) for mount in binds]):
            yield TaskSurroundings(engine=address, container=container_ids[0])
        return
    raise CommandFailed(f"{task.name} is not running, and its container was removed")


@contextmanager
def _placeholder_mount_sources(directory: Path, sources: Iterable[Path]) -> Iterator[None]:
    """Temporarily create the missing mount sources inside the cluster's own directories.

    A task's secrets are deleted when it ends, and the engine refuses to copy while the source of a mount is missing.
    """
    private = Layout(directory).private
    own_directories = (directory.resolve(), private, private.resolve())
    with ExitStack() as cleanup:
        for source in sources:
            if any(map(source.is_relative_to, own_directories)):
                _create_placeholder(source.resolve(), cleanup)
        yield


def _create_placeholder(file: Path, cleanup: ExitStack) -> None:
    """Create the file and its parents if they are missing. `cleanup` removes what was created."""
    with suppress(OSError):  # the engine's error will name the path
        for path in (*reversed(file.parents), file):
            if path.exists():
                continue
            if path == file:
                path.touch()
            else:
                path.mkdir()
            cleanup.callback(_remove_path, path)


def _remove_path(path: Path) -> None:
    with suppress(OSError):
        if path.is_dir():
            path.rmdir()
        else:
            path.unlink()


async def remove_stopped_containers(directory: Path, cluster_id: str, services: Iterable[str]) -> None:
    """Remove the services' stopped containers. Raises CommandFailed if the engine is unreachable."""
    names = set(services)
    for address in node_engines(directory):
        async with _connect_engine(address) as engine:
            for container in await engine.list_containers({CLUSTER: cluster_id}):
                if container["Labels"].get(SLOT) and container["Labels"].get(SERVICE) in names:
                    await engine.remove(container["Id"])


@asynccontextmanager
async def _connect_engine(address: str) -> AsyncIterator[Engine]:
    try:
        async with connect_to_engine(address) as engine:
            yield engine
    except TaskUnreachable as error:
        raise CommandFailed(str(error)) from None
