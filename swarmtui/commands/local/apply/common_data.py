"""Finds the volumes and directories that two services of one cluster both write to, and which hold a database."""

from pathlib import Path

from swarmtui.agent.containers.data_uses import find_volume_files, read_mount_point
from swarmtui.agent.containers.shared_directories import is_shared_directory, real_path
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.agent.task.volumes import volume_variable, writable_volumes
from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.place import Place
from swarmtui.commands.interactive.one_off import first_node_environment
from swarmtui.commands.local.apply.inputs import SecondWriter
from swarmtui.commands.local.apply.possible_writers import newly_common
from swarmtui.datadir.markers.shared_volumes import SharedVolumes
from swarmtui.engine.api import Engine
from swarmtui.engine.database_signs import MountPoint, find_database_sign
from swarmtui.engine.named_volumes import find_volume, is_named_volume
from swarmtui.objects.specs import Mount, ServiceSpec, TaskSpec
from swarmtui.objects.states import MountType


async def find_common_data(
    context: Context, shared: SharedVolumes, old: TaskSpec, service: ServiceSpec, present: TaskSpec | None
) -> list[SecondWriter]:
    """Return the volumes and directories to which both `service` and a task with the spec `old` would write.

    `present` is the spec with which the service runs now, if it does. Data that it already writes to is skipped, and so
    is data that the files allow to be `shared`.
    """
    of_processes = _common_to_processes(shared, old, service, present)
    of_containers = await _common_to_containers(context, shared, old, service, present)
    return [*of_processes, *of_containers]


def _common_to_processes(
    shared: SharedVolumes, old: TaskSpec, service: ServiceSpec, present: TaskSpec | None
) -> list[SecondWriter]:
    """Each of these counts as a database, because a process has no image or mount point to show what it stores."""
    new_volumes = _process_volumes(service.task_template)
    allowed_keys = set(map(volume_variable, shared.allowed))
    keys = newly_common(_process_volumes(old), new_volumes, _process_volumes(present), allowed_keys)
    return [SecondWriter(service.name, "volume", new_volumes[key], is_database=True) for key in keys]


async def _common_to_containers(
    context: Context, shared: SharedVolumes, old: TaskSpec, service: ServiceSpec, present: TaskSpec | None
) -> list[SecondWriter]:
    new = service.task_template
    cluster = context.cluster
    env = first_node_environment(cluster.directory.parent, cluster.manifest, context.place.environment)
    old_mounts = _written_mounts(old, env)
    new_mounts = _written_mounts(new, env)
    second_writers = []
    for place in newly_common(old_mounts, new_mounts, _written_mounts(present, env), shared.allowed):
        if isinstance(place, Path) and is_shared_directory(env, shared, place):
            continue
        mount = new_mounts[place]
        writers = [(old.container_spec.image, old_mounts[place].target), (new.container_spec.image, mount.target)]
        kind = "directory" if isinstance(place, Path) else "volume"
        is_database = await _holds_database(context.place, env, mount, writers)
        second_writers.append(SecondWriter(service.name, kind, mount.source, is_database))
    return second_writers


async def _holds_database(place: Place, env: TaskEnvironment, mount: Mount, writers: list[tuple[str, str]]) -> bool:
    """Whether the mount seems to hold a database. `writers` has the image and the mount's target of each container.

    The engine is asked about the images and the volume's files only if the targets and the directory show no sign.
    """
    directory = real_path(mount.source, env) if mount.type is MountType.BIND else None
    if find_database_sign([MountPoint(target) for _, target in writers], directory):
        return True

    async def find_sign_in_engine(engine: Engine) -> str:
        points = [await read_mount_point(engine, image, target) for image, target in writers]
        if directory is not None:
            return find_database_sign(points, None)
        volume = await find_volume(engine, mount, env.manifest)
        return find_database_sign(points, await find_volume_files(engine, volume.name))

    return bool(await ask_engine(place, find_sign_in_engine))


def _process_volumes(spec: TaskSpec | None) -> dict[str, str]:
    """Return the names of the volumes that a process writes to, by a key that is the same for every spelling."""
    if spec is None or spec.is_container:
        return {}
    return {volume.key: volume.name for volume in writable_volumes(spec.container_spec)}


def _written_mounts(spec: TaskSpec | None, env: TaskEnvironment) -> dict[Path | str, Mount]:
    """Return the mounts that a container writes to, by a directory's real path or a volume's name."""
    if spec is None or not spec.is_container:
        return {}
    mounts: dict[Path | str, Mount] = {}
    for mount in spec.container_spec.mounts:
        if mount.type is MountType.BIND and not mount.read_only:
            mounts[real_path(mount.source, env)] = mount
        elif is_named_volume(mount) and not mount.read_only:
            mounts[mount.source] = mount
    return mounts
