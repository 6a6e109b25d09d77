"""Deletes a cluster's data. `plan.why_kept` decides which volumes are kept."""

from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, nullcontext
from pathlib import Path

import attrs

from swarmtui.commands.down.plan import DownTarget, KeepReason, Rules, Volume, why_kept
from swarmtui.commands.down.volumes import engine_of_volumes, find_volumes
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.images.pins import remove_pin_tags
from swarmtui.datadir.cluster_records import ClusterRecord, forget_record, is_remainder, read_remainder, save_record
from swarmtui.datadir.host_lock import LOCK_NAME
from swarmtui.datadir.output_directory import remove_output, remove_output_left_by
from swarmtui.datadir.removal import remove_tree
from swarmtui.datadir.volume_lock import try_lock
from swarmtui.engine.labels import Owner
from swarmtui.objects.templates import VOLUMES_DIRECTORY


async def delete_data(
    context: Context, target: DownTarget, directory: Path, record: ClusterRecord, rules: Rules
) -> Mapping[Volume, KeepReason]:
    """Delete a stopped cluster with the volumes that the rules allow, and return the others. Raises CommandFailed.

    The volumes go first, so that the command can be repeated if it is interrupted.
    """
    # Whether `.swarmtui/` exists and belongs to the cluster that is being deleted.
    has_directory = target in (DownTarget.CLUSTER, DownTarget.COPY) or (
        target is DownTarget.DELETED and _owns(directory, record)
    )
    host_guard = _without_host(directory) if has_directory else nullcontext()
    with host_guard:
        # Look again, because a task may have created a volume while the cluster was stopping.
        existing_directory = directory if has_directory else None
        volumes = await find_volumes(context, record, existing_directory, rules)
        kept_volumes = {}
        for volume in volumes:
            if reason := why_kept(volume, rules):
                kept_volumes[volume] = reason
        await _remove_from_engines(record, [volume for volume in volumes if volume not in kept_volumes])
        engines_with_tags: Collection[str] = record.image_engines
        # The record of a deleted cluster may have been written before the cluster tagged its first image, and so may
        # not list that engine. All engines that the cluster is known to have used are searched then.
        if target is not DownTarget.CLUSTER:
            engines_with_tags = {*record.engines, *record.image_engines}
        await remove_pin_tags(context, engines_with_tags, record.manifest)

        # The kept volumes that this cluster has created are recorded, so that the next `up` finds them again.
        own_volumes = {}
        if target is not DownTarget.ABANDONED:
            own_volumes = {
                volume: reason for volume, reason in kept_volumes.items() if volume.owner is Owner.THIS_CLUSTER
            }
        kept_record = _record_of_kept(record, own_volumes, target) if own_volumes else None
        if target is DownTarget.CLUSTER:
            remove_output(directory)
        if has_directory:
            # A remainder stays in `.swarmtui/` if volumes are kept. If they are all those of a `.swarmtui/` that was
            # moved away, nothing stays, because it would be in the way when the user moves that directory back.
            remainder = None if all(reason is KeepReason.MOVED for reason in own_volumes.values()) else kept_record
            context.machine.remove(directory, remainder, [volume.name for volume in own_volumes if not volume.engine])
        if target is not DownTarget.COPY:  # a copy's ID and output are the original's
            remove_output_left_by(record.directory)
            forget_record(record.manifest.id)
            if kept_record is not None:
                save_record(kept_record)
        return kept_volumes


async def delete_volumes(context: Context, directory: Path, record: ClusterRecord, rules: Rules) -> list[Volume]:
    """Delete and return the volumes that the rules allow, but keep the stopped cluster. Raises CommandFailed."""
    with _without_host(directory):
        volumes = await find_volumes(context, record, directory, rules)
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


def _record_of_kept(
    record: ClusterRecord, kept_volumes: Mapping[Volume, KeepReason], target: DownTarget
) -> ClusterRecord:
    """Return the record with which a later command finds the kept volumes again."""
    names = {volume.name for volume in kept_volumes}
    protected = {volume.name for volume, reason in kept_volumes.items() if reason is KeepReason.PROTECTED}
    if "" in names:  # an unreachable engine may have any of the recorded volumes
        names = {*record.adopted}
        protected = {*protected, *record.kept}
    return attrs.evolve(
        record,
        project=None if target is DownTarget.COPY else record.project,  # no cluster may take over the original's ID
        engines=tuple(sorted({volume.engine for volume in kept_volumes} - {""})),
        kept=tuple(sorted(protected)),
        adopted={name: key for name, key in record.adopted.items() if name in names},
    )
