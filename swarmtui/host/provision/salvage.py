"""Recovers a cluster's only manager from what is readable of its log (`storage.salvage`)."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from time import time as wall_time

import attrs

from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import read_manifest
from swarmtui.host.provision.recovery import Epoch, RecoveryRefused, replay_entries
from swarmtui.host.provision.restore import restored_task
from swarmtui.objects.records import Task
from swarmtui.raft.configuration import Member
from swarmtui.storage.directory import NodeDirectory, open_node_directory
from swarmtui.storage.errors import StorageError
from swarmtui.storage.salvage import ReadableLog, copy_aside, read_damaged_log, replace_log
from swarmtui.storage.snapshots import SnapshotFiles
from swarmtui.store import MalformedSnapshot


def preview_salvage(directory: Path) -> ReadableLog:
    """Return what a recovery of this `.swarmtui/` would keep. Raises RecoveryRefused."""
    with _open_only_manager(directory) as manager:
        return read_damaged_log(manager.raft, manager.node.member_id)


def salvage_manager(directory: Path) -> tuple[Epoch, Path | None]:
    """Give the manager a new log. Return its epoch, and where the old files now are. Raises RecoveryRefused."""
    with _open_only_manager(directory) as manager:
        node = manager.node
        now = wall_time()
        log = read_damaged_log(manager.raft, node.member_id)
        frozen = replay_entries(SnapshotFiles(manager.raft), log.snapshot, log.entries)
        # A task that was about to start at that point would run an outdated version on today's volumes.
        tasks = {id: restored_task(task, {}, now) for id, task in frozen.tables[Task.TABLE].items()}
        frozen = attrs.evolve(frozen, tables={**frozen.tables, Task.TABLE: tasks})

        def state(index: int, term: int) -> Iterable[bytes]:
            return frozen.in_new_epoch(index, term).chunks()

        copy = copy_aside(manager.raft)
        mark = replace_log(manager.raft, log, Member(node.member_id, node.name, node.address), state, now)
    return Epoch(node.name, mark.index, mark.term, mark.configuration.removed), copy


@contextmanager
def _open_only_manager(directory: Path) -> Iterator[NodeDirectory]:
    [node] = read_manifest(directory).managers
    path = Layout(directory).node(node.name).directory
    try:
        with open_node_directory(path) as manager:
            if manager.node.member_id != node.member_id:
                raise RecoveryRefused(f"{path} belongs to another node; restore the original")
            yield manager
    except (StorageError, MalformedSnapshot) as error:
        raise RecoveryRefused(f"cannot recover {node.name}: {error}") from None
    except OSError as error:
        raise RecoveryRefused(f"cannot recover {node.name}: {error.filename or path}: {error.strerror}") from None
