"""Deals with a cluster whose `.swarmtui/` was deleted, as by `git clean`. Its host notices that and shuts down."""

from collections.abc import Collection
from contextlib import aclosing, suppress
from pathlib import Path

import psutil
import trio

from swarmtui.commands.framework.output import Note, Output
from swarmtui.datadir.cluster_records import ClusterRecord
from swarmtui.datadir.host_info import parse_host_directory
from swarmtui.datadir.manifest_file import has_manifest
from swarmtui.engine.labels import CLUSTER, NODE
from swarmtui.platforms.psutil_errors import UNREADABLE
lazy from swarmtui.engine.api import Engine, EngineAway, EngineRefused
lazy from swarmtui.engine.removal import remove_containers
lazy from swarmtui.engine.stopped_names import set_aside

END_TIMEOUT_S = 60.0  # longer than most tasks take to stop
POLL_INTERVAL_S = 0.2


async def wait_until_ended(out: Output, record: ClusterRecord, directory: Path) -> bool:
    """Wait for the host to exit. Return False if it, or a container of `run`, is still there."""
    directories = {directory, record.directory}
    if _has_host(directories) and not has_manifest(directory):
        out.show(Note(f"waiting for the deleted cluster {record.manifest.name} to stop"))
        with trio.move_on_after(END_TIMEOUT_S) as waiting:
            while _has_host(directories) and not has_manifest(directory):  # noqa: ASYNC110  (it is not our child)
                await trio.sleep(POLL_INTERVAL_S)
        if waiting.cancelled_caught:
            return False
    has_container = False
    for address in record.engines:
        if await _has_one_off_container(address, record.manifest.id):
            has_container = True
    return not has_container


def _has_host(directories: Collection[Path]) -> bool:
    """Whether a host still serves one of these paths, although no cluster is there."""
    for process in psutil.process_iter():
        try:
            directory = parse_host_directory(process.cmdline())
        except UNREADABLE:
            continue  # it has exited, or belongs to another user
        if directory is not None and directory in directories and not has_manifest(directory):
            return True
    return False


async def _has_one_off_container(address: str, cluster_id: str) -> bool:
    """Whether a container of `run` is still running. Unlike a task's container, it has no label that names a node."""
    with suppress(EngineAway, EngineRefused):
        async with aclosing(Engine(address)) as engine:
            running = await engine.list_containers({CLUSTER: cluster_id}, status=["running", "paused"])
            return any(not container["Labels"].get(NODE) for container in running)
    return False


async def remove_leftovers(out: Output, record: ClusterRecord, *, keeps_files: bool = False) -> None:
    """Remove the containers and networks of a cluster that has ended, because they would block Compose.

    With `keeps_files`, the containers that follow Compose's rules are set aside instead.
    """
    labels = {CLUSTER: record.manifest.id}
    for address in record.engines:
        try:
            await remove_containers(address, labels, with_networks=True, keep_reusable=keeps_files)
            if keeps_files:
                async with aclosing(Engine(address)) as engine:
                    for container in await engine.list_containers(labels):
                        await set_aside(engine, container)
        except (EngineAway, EngineRefused) as error:
            out.show(Note(f"containers of the deleted cluster may be left at {address}: {error}"))
