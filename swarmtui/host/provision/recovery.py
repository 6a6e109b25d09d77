"""Inspects the local managers' data, and starts a new cluster from one of them after the majority is lost.

`survey_managers` reads the directory of every stopped manager. `force_new_cluster` makes one manager the only voter
(`storage.recovery`). The host then refuses to start the other, removed managers (`why_removed`).
"""

from collections.abc import Collection, Iterable
from pathlib import Path
from time import time as wall_time

import attrs

from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import read_manifest
from swarmtui.datadir.members import why_removed
from swarmtui.host.provision.survey import DirectoryCondition, ManagerSurvey
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.states import NodeRole
from swarmtui.raft.configuration import Member
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.messages import SnapshotMark
from swarmtui.storage.directory import open_node_directory
from swarmtui.storage.directory_age import OlderDirectory, Seen, accept_as_current, check_not_restored
from swarmtui.storage.errors import Damaged, DirectoryInUse, DirectoryMissing, StorageError
from swarmtui.storage.log import RaftStorage
from swarmtui.storage.recovery import LogSummary, NoSurvivor, begin_epoch, plan_new_epoch, summarize_log
from swarmtui.storage.snapshots import SnapshotFiles
from swarmtui.store import Frozen, MalformedSnapshot, Store
from swarmtui.util import file_status


class RecoveryRefused(Exception):
    """The recovery was refused and nothing has changed. The message tells the user why."""


@attrs.frozen
class Epoch:
    """The result of `--force-new-cluster`: the remaining manager's last log position, and the removed members."""

    survivor: str
    index: int
    term: int
    removed_ids: tuple[str, ...]


def survey_managers(directory: Path) -> tuple[ManagerSurvey, ...]:
    """Inspect every manager in this `.swarmtui/`, briefly locking each one's directory. Raises UnreadableCluster."""
    layout = Layout(directory)
    manifest = read_manifest(directory)
    return tuple(_inspect_manager(layout, manifest, node) for node in manifest.managers)


def lost_managers(directory: Path, off: Collection[str], refused: Collection[str]) -> tuple[ManagerSurvey, ...]:
    """Return those of the named managers that can never run again, with the reasons. Raises UnreadableCluster.

    Managers in `refused` failed to start, and are inspected fully. Managers in `off` may be started at any moment, so
    their directories are only checked for existence, without locking.
    """
    layout = Layout(directory)
    manifest = read_manifest(directory)
    surveys: list[ManagerSurvey] = []
    for node in manifest.managers:
        if node.name in refused:
            survey = _inspect_manager(layout, manifest, node)
            if survey.condition not in (DirectoryCondition.INTACT, DirectoryCondition.RUNNING):
                surveys.append(survey)
        elif node.name in off:
            text = _describe_missing(layout, node)
            if text:
                surveys.append(
                    ManagerSurvey(
                        name=node.name,
                        id=node.member_id,
                        condition=DirectoryCondition.LOST,
                        text=text,
                        needs_salvage=_can_be_salvaged(layout, manifest, node),
                    )
                )
    return tuple(surveys)


def _can_be_salvaged(layout: Layout, manifest: Manifest, node: NodeEntry) -> bool:
    return len(manifest.managers) == 1 and file_status.exists(layout.node(node.name).node_json)


def _describe_missing(layout: Layout, node: NodeEntry) -> str:
    """Return which part of a manager's data is gone, or "" if none is."""
    node_layout = layout.node(node.name)
    if file_status.exists(node_layout.node_json) and file_status.is_directory(node_layout.raft_path(node)):
        return ""
    return "its log is gone" if file_status.is_directory(node_layout.directory) else "its directory is gone"


def _inspect_manager(layout: Layout, manifest: Manifest, node: NodeEntry) -> ManagerSurvey:
    def make_survey(condition: DirectoryCondition, text: str = "", *, is_log_at_fault: bool = False) -> ManagerSurvey:
        needs_salvage = is_log_at_fault and _can_be_salvaged(layout, manifest, node)
        return ManagerSurvey(
            name=node.name, id=node.member_id, condition=condition, text=text, needs_salvage=needs_salvage
        )

    removal = why_removed(layout, manifest, node)
    if removal:
        return make_survey(DirectoryCondition.OUT, str(removal))
    node_layout = layout.node(node.name)
    try:
        with open_node_directory(node_layout.directory):
            storage = RaftStorage.open(node_layout.raft_path(node), node.member_id)
            storage.close()
            if storage.restored.snapshot is not None:
                storage.snapshots.verify(storage.restored.snapshot)
            summary = summarize_log(storage.restored)
            why_older = _outdated_data_error(node_layout.directory, node_layout.raft_path(node), node, summary)
            if why_older and _can_be_salvaged(layout, manifest, node):  # as when the log is cut between two frames
                return make_survey(DirectoryCondition.OLDER, why_older, is_log_at_fault=True)
            return _to_survey(node, summary, why_older)
    except DirectoryInUse:
        return make_survey(DirectoryCondition.RUNNING)
    except DirectoryMissing:
        return make_survey(
            DirectoryCondition.LOST, _describe_missing(layout, node) or "its log is gone", is_log_at_fault=True
        )
    except StorageError as error:
        return make_survey(DirectoryCondition.DAMAGED, error.problem, is_log_at_fault=isinstance(error, Damaged))
    except OSError as error:
        return make_survey(DirectoryCondition.DAMAGED, str(error))


def _outdated_data_error(directory: Path, raft: Path, node: NodeEntry, summary: LogSummary) -> str:
    """Return why the node would refuse to start because its data is an older copy, or "" if it is not."""
    seen = Seen(member=node.member_id, term=summary.term, commit=summary.commit)
    try:
        check_not_restored(directory, raft, seen, summary.last_index)
    except OlderDirectory as error:
        return error.problem
    return ""


def _to_survey(node: NodeEntry, summary: LogSummary, why_older: str) -> ManagerSurvey:
    configuration = summary.configuration
    return ManagerSurvey(
        name=node.name,
        id=node.member_id,
        condition=DirectoryCondition.OLDER if why_older else DirectoryCondition.INTACT,
        text=why_older,
        last_index=summary.last_index,
        last_term=summary.last_term,
        commit=summary.commit,
        term=summary.term,
        voters=tuple(member.id for member in configuration.voters),
        outgoing=tuple(member.id for member in configuration.outgoing),
    )


def force_new_cluster(directory: Path, name: str) -> Epoch:
    """Make a stopped manager the cluster's only voter, atomically and durably. Raises RecoveryRefused."""
    layout = Layout(directory)
    manifest = read_manifest(directory)
    node = manifest.node(name)
    if node is None or node.role is not NodeRole.MANAGER:
        raise RecoveryRefused(f"{name} is not a manager of {manifest.name}")
    if removal := why_removed(layout, manifest, node):
        raise RecoveryRefused(f"cannot recover the cluster from {node.name}: {removal}")
    node_layout = layout.node(node.name)
    member = Member(node.member_id, node.name, node.address)
    try:
        with open_node_directory(node_layout.directory):
            storage = RaftStorage.open(node_layout.raft_path(node), node.member_id)
            try:
                plan_new_epoch(summarize_log(storage.restored), member)  # raises NoSurvivor before the costly replay
                frozen = replay_log(storage)

                def state(index: int, term: int) -> Iterable[bytes]:
                    return frozen.in_new_epoch(index, term).chunks()

                mark = begin_epoch(storage, member, state, wall_time())
            finally:
                storage.close()
            # After a recovery, this data counts as current even if it is an old copy.
            accept_as_current(node_layout.directory)
    except NoSurvivor as error:
        raise RecoveryRefused(str(error)) from None
    except (StorageError, MalformedSnapshot) as error:
        raise RecoveryRefused(f"cannot recover the cluster from {node.name}: {error}") from None
    except OSError as error:
        raise RecoveryRefused(f"{error.filename or node_layout.directory}: {error.strerror or error}") from None
    return Epoch(node.name, mark.index, mark.term, mark.configuration.removed)


def replay_log(storage: RaftStorage) -> Frozen:
    """Return the state after applying the whole log, including uncommitted entries."""
    return replay_entries(storage.snapshots, storage.restored.snapshot, storage.restored.entries)


def replay_entries(snapshots: SnapshotFiles, snapshot: SnapshotMark | None, entries: Iterable[Entry]) -> Frozen:
    store = Store()
    if snapshot is not None:
        store.restore(snapshots.open_chunks(snapshot))
    for entry in entries:
        if entry.index <= store.index:
            continue  # the snapshot already includes this entry
        if entry.kind is EntryKind.TRANSACTIONS:
            store.apply(entry.index, entry.term, entry.data)
        else:
            store.skip(entry.index, entry.term)
    return store.freeze()
