"""Gives a slot the anonymous volumes of the container that Compose has left for it (`engine.compose_mounts`)."""

from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.agent.task.executor import TaskRejected
from swarmtui.datadir.cluster_records import remember_cluster
from swarmtui.datadir.markers.adopted_volumes import record_compose_volume
from swarmtui.datadir.markers.recreate import volumes_token
from swarmtui.datadir.markers.volume_engines import record_volume_engine
from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.compose_mounts import Handover, find_compose_mounts
from swarmtui.objects.records import Task


async def take_compose_volumes(engine: Engine, task: Task, env: TaskEnvironment) -> None:
    """Record those volumes for `add_slot_volumes`, unless `up -V` has renewed them. Raises TaskRejected, EngineAway."""
    directory = env.state_directory
    if volumes_token(directory, task):
        return
    try:
        mounts = await find_compose_mounts(engine, task.service_name, task.spec, env.manifest, directory)
        for mount in mounts:
            if mount.slot == task.slot and mount.handover is Handover.IN_USE:
                raise TaskRejected(mount.describe_use(env.manifest.compose_project))
            if mount.slot == task.slot and mount.handover is Handover.TAKE:
                record_volume_engine(directory, engine.address)
                record_compose_volume(directory, mount.key, mount.source)
                remember_cluster(directory, env.manifest)
    except (EngineRefused, OSError) as error:
        raise TaskRejected(f"cannot look for its volumes from Docker Compose: {error}") from None
