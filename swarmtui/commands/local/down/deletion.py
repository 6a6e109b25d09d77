"""Deletes a cluster's data. `deletion_plan` decides what is kept."""

from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, nullcontext
from pathlib import Path

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.down.deletion_plan import deletes_directory, plan_deletion
from swarmtui.commands.local.down.plan import DownTarget, KeepReason, Rules, Volume, why_kept
from swarmtui.commands.local.down.volumes import engine_of_volumes, find_volumes
from swarmtui.commands.local.images.pins import remove_pin_tags
from swarmtui.datadir.cluster_records import ClusterRecord, forget_record, is_remainder, read_remainder, save_record
from swarmtui.datadir.host_lock import LOCK_NAME
from swarmtui.datadir.output_directory import remove_output, remove_output_left_by
from swarmtui.datadir.removal import remove_tree
from swarmtui.datadir.volume_lock import try_lock
from swarmtui.objects.templates import VOLUMES_DIRECTORY


async def delete_data(
    context: Context, target: DownTarget, directory: Path, record: ClusterRecord, rules: Rules
) -> Mapping[Volume, KeepReason]:
    """Delete a stopped cluster with the volumes that the rules allow, and return the others. Raises CommandFailed.

    The volumes go first, so that the command can be repeated if it is interrupted.
    """
    has_own_remainder = target is DownTarget.DELETED and _owns(directory, record)
    has_directory = deletes_directory(target, has_own_remainder=has_own_remainder)
    with _without_host(directory) if has_directory else nullcontext():
        # Look again, because a task may have created a volume while the cluster was stopping.
        volumes = await find_volumes(context.place, record, directory if has_directory else None, rules)
        deletion = plan_deletion(target, record, volumes, rules)
        await _remove_from_engines(record, deletion.deleted_volumes)
        await remove_pin_tags(context.out, deletion.engines_with_tags, record.manifest)
        if deletion.removes_own_output:
            remove_output(directory)
        if has_directory:
            context.machine.remove(directory, deletion.remainder, deletion.kept_directories)
        if deletion.forgets_cluster:
            remove_output_left_by(record.directory)
            forget_record(record.manifest.id)
            if deletion.kept_record is not None:
                save_record(deletion.kept_record)
    return deletion.kept_volumes


async def delete_volumes(place: Place, directory: Path, record: ClusterRecord, rules: Rules) -> list[Volume]:
    """Delete and return the volumes that the rules allow, but keep the stopped cluster. Raises CommandFailed."""
    with _without_host(directory):
        volumes = await find_volumes(place, record, directory, rules)
        deleted = [volume for volume in volumes if why_kept(volume, rules) is None]
        await remove_volumes(directory, record, deleted)
    return deleted


async def remove_volumes(directory: Path, record: ClusterRecord, volumes: Collection[Volume]) -> None:
    """Remove volumes that no task uses. Raises CommandFailed."""
    await _remove_from_engines(record, volumes)
    for volume in volumes:
        if volume.engine:
            continue
        path = directory / VOLUMES_DIRECTORY / volume.name
        try:
            remove_tree(path)
        except OSError as error:
            raise CommandFailed(f"cannot delete {path}: {error.strerror}") from None


async def _remove_from_engines(record: ClusterRecord, volumes: Collection[Volume]) -> None:
    for address in sorted({volume.engine for volume in volumes} - {""}):
        async with engine_of_volumes(address, record) as engine:
            for volume in volumes:
                if volume.engine == address:
                    await engine.remove_volume(volume.name)


@contextmanager
def _without_host(directory: Path) -> Iterator[None]:
    """Keep a host from starting. Raises CommandFailed if one runs."""
    with try_lock(directory / LOCK_NAME, alone=True) as has_no_host:
        if not has_no_host:
            problem = f"the cluster in {directory.parent} is still in use, so its data was not deleted"
            raise CommandFailed(f"{problem}; try again in a moment")
        yield


def _owns(directory: Path, record: ClusterRecord) -> bool:
    """Whether the directory is this deleted cluster's remainder, and not that of a project with another name."""
    remainder = read_remainder(directory) if is_remainder(directory) else None
    return remainder is not None and remainder.manifest.id == record.manifest.id
