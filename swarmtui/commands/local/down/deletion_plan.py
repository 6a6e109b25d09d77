"""Decides what `down --volumes` deletes with a cluster, and which record remains. It does no I/O.

| Target    | `.swarmtui/`                   | Output                             | Record of the kept volumes |
|-----------|--------------------------------|------------------------------------|----------------------------|
| CLUSTER   | deleted                        | deleted                            | saved                      |
| COPY      | deleted                        | stays, since it is the original's  | only in the directory      |
| DELETED   | deleted if it is the remainder | what it has left is deleted        | saved                      |
| ABANDONED | not touched                    | what it has left is deleted        | none                       |

A deleted `.swarmtui/` can leave a remainder, which holds only the cluster's kept volumes and their record.
A cluster that is still ENDING never gets here, because `plan` refuses it.
"""

from collections.abc import Collection, Mapping, Sequence

import attrs
from msgspec import Struct

from swarmtui.commands.local.down.plan import DownTarget, KeepReason, Rules, Volume, why_kept
from swarmtui.datadir.cluster_records import ClusterRecord
from swarmtui.engine.labels import Owner


class Deletion(Struct, frozen=True, kw_only=True):
    deleted_volumes: Sequence[Volume]
    kept_volumes: Mapping[Volume, KeepReason]
    kept_directories: Sequence[str]  # the names of the kept volumes in `.swarmtui/volumes/`
    engines_with_tags: Collection[str]  # the addresses of those that may hold tags for pinned images
    removes_own_output: bool
    forgets_cluster: bool  # its record outside the project is replaced or removed, and its leftover output deleted
    kept_record: ClusterRecord | None  # with which the next `up` finds the kept volumes again
    remainder: ClusterRecord | None  # the record that stays in `.swarmtui/`


def deletes_directory(target: DownTarget, *, has_own_remainder: bool) -> bool:
    """Whether `.swarmtui/` exists and belongs to the cluster that is being deleted."""
    if target is DownTarget.DELETED:
        return has_own_remainder
    return target in (DownTarget.CLUSTER, DownTarget.COPY)


def plan_deletion(target: DownTarget, record: ClusterRecord, volumes: Sequence[Volume], rules: Rules) -> Deletion:
    kept_volumes = {volume: reason for volume in volumes if (reason := why_kept(volume, rules))}
    own_kept_volumes = {}
    if target is not DownTarget.ABANDONED:
        own_kept_volumes = {
            volume: reason for volume, reason in kept_volumes.items() if volume.owner is Owner.THIS_CLUSTER
        }
    kept_record = _record_of_kept(record, own_kept_volumes, target) if own_kept_volumes else None
    # If the user has moved `.swarmtui/` away with its volumes, a remainder would be in the way of moving it back.
    needs_remainder = any(reason is not KeepReason.MOVED for reason in own_kept_volumes.values())
    return Deletion(
        deleted_volumes=[volume for volume in volumes if volume not in kept_volumes],
        kept_volumes=kept_volumes,
        kept_directories=[volume.name for volume in own_kept_volumes if not volume.engine],
        engines_with_tags=_engines_with_tags(target, record),
        removes_own_output=target is DownTarget.CLUSTER,
        forgets_cluster=target is not DownTarget.COPY,
        kept_record=kept_record,
        remainder=kept_record if needs_remainder else None,
    )


def _engines_with_tags(target: DownTarget, record: ClusterRecord) -> Collection[str]:
    if target is DownTarget.COPY:
        return ()  # they are the original's
    if target is DownTarget.CLUSTER:
        return record.image_engines
    # The record of a deleted cluster may be older than its first tag, so all its engines are searched.
    return {*record.engines, *record.image_engines}


def _record_of_kept(
    record: ClusterRecord, kept_volumes: Mapping[Volume, KeepReason], target: DownTarget
) -> ClusterRecord:
    """Return the record with which a later command finds the kept volumes again.

    Its `kept` lists only the protected ones, which a later `down --volumes` must spare too. Its `adopted` lists those
    that a container has taken over as its anonymous volume.
    """
    names = {volume.name for volume in kept_volumes}
    protected = {volume.name for volume, reason in kept_volumes.items() if reason is KeepReason.PROTECTED}
    has_unreachable_engine = "" in names  # a volume without a name stands for all that such an engine may have
    if has_unreachable_engine:
        adopted = dict(record.adopted)
        protected.update(record.kept)
    else:
        adopted = {name: key for name, key in record.adopted.items() if name in names}
    return attrs.evolve(
        record,
        project=None if target is DownTarget.COPY else record.project,  # no cluster may take over the original's ID
        engines=tuple(sorted({volume.engine for volume in kept_volumes} - {""})),
        kept=tuple(sorted(protected)),
        adopted=adopted,
    )
