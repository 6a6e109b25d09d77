"""Copies the files that `watch` has synced into a container that is about to start."""

import tempfile

from swarmtui.agent.containers.request import ContainerPlan
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.datadir.markers.synced_files import load_sync_list
from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.synced_archive import files_to_sync, pack_tar, read_mount_points
from swarmtui.util.threads import run_in_thread


async def copy_synced_files(engine: Engine, container: str, plan: ContainerPlan, env: TaskEnvironment) -> None:
    synced_files = load_sync_list(env.state_directory, plan.task.service_name, plan.image_id)
    if not synced_files:
        return
    mounts = await read_mount_points(engine, container)
    if files_to_copy := await files_to_sync(engine, container, synced_files, mounts):
        try:
            with tempfile.TemporaryFile(dir=plan.directory) as archive:
                await run_in_thread(pack_tar, files_to_copy, archive)
                await engine.extract_archive(container, archive)
        except (OSError, EngineRefused) as error:
            raise OSError(f"cannot copy the files synced by watch (`down` discards them): {error}") from None
