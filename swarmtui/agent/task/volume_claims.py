"""Keeps a task from starting while its predecessor still uses the same data.

All nodes share this machine's volumes, and a paused or partitioned node keeps running its tasks while the leader
replaces them. The store cannot tell such a node from a dead one, so the nodes coordinate through the file system.

From just before its start until its exit, a task that can write to a volume has a *claim*: a file in
`nodes/NAME/claims/` that its node keeps locked. The kernel drops the lock when the node dies, so no claim survives a
kill, a power cut or copying the project. A task publishes its claim before it checks for conflicts. If two tasks start
at once, at least one therefore sees the other.

A task's processes can outlive its node, if the launcher is killed too. The unlocked file then still names the task, so
whoever needs its data kills them first. Containers are found through the engine (`kill_abandoned_writers`).

These functions block; callers run them in a thread.
"""

import fcntl
import os
import re
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import IO

import attrs
from msgspec import Struct

from swarmtui.agent.task.sweep import find_marked, kill_marked_blocking
from swarmtui.datadir.files import PRIVATE_DIRECTORY
from swarmtui.objects.encoding.codec import MalformedObject, decode_json, encode_json
from swarmtui.objects.manifest import NodeEntry
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ContainerSpec
from swarmtui.objects.states import DataOwner

CLAIMS_NAME = "claims"  # in the node's directory
_PATH_WITH_SLOT = r"/\S*(?:\{\{[^}]*\.Task\.Slot|SWARMTUI_SLOT\b)"


class WritableVolume(Struct, frozen=True):
    """A volume that a task can write to. `key` identifies it, and `name` is for messages.

    `per_slot` means that each slot has its own volume, or its own path in the volume.
    """

    key: str
    name: str
    per_slot: bool

    def is_private_to(self, task: Task) -> bool:
        """Whether no other replica uses the data that `task` keeps in this volume."""
        return self.per_slot or task.data_owner is DataOwner.SERVICE


def has_path_per_slot(container: ContainerSpec, root_pattern: str) -> bool:
    """Whether the spec names a path below this root that contains the slot number, such as `/data/{{.Task.Slot}}`."""
    texts = (*container.command, *container.args, *container.env, container.dir)
    return any(re.search(root_pattern + _PATH_WITH_SLOT, text) for text in texts)


@attrs.frozen
class VolumeClaim:
    """The contents of a claim file. `created` is the log index that created the task."""

    task_id: str
    task_name: str
    slot: str
    created: int
    node_id: str
    node_name: str
    volumes: tuple[str, ...]


class ClaimConflict(Struct, frozen=True):
    holder: VolumeClaim
    volume: WritableVolume

    def __str__(self) -> str:
        return f"waits for {self.awaited}"

    @property
    def awaited(self) -> str:
        node = self.holder.node_name
        return (
            f"the old {self.holder.task_name} on {node}, which still uses volume {self.volume.name}; "
            f"to end that node: swarmtui kill {node}"
        )


class VolumeClaims:
    """The claims of one node. `directory` is the node's directory."""

    def __init__(self, directory: Path, node: NodeEntry, cluster_id: str) -> None:
        self._directory = directory
        self._node = node
        self._cluster_id = cluster_id
        self._locked_files: dict[str, IO[bytes]] = {}  # the locked files, keyed by task ID

    def try_claim(self, task: Task, volumes: Sequence[WritableVolume]) -> ClaimConflict | None:
        """Claim the volumes, or return the conflict that the task must wait for. Raises OSError."""
        if conflict := self._find_conflict(task, volumes):
            return conflict
        self._publish(task, volumes)
        if conflict := self._find_conflict(task, volumes):  # Another task may have published at the same time.
            self.release(task)
        return conflict

    def has_claim(self, task: Task) -> bool:
        return task.id in self._locked_files

    def release(self, task: Task) -> None:
        if (file := self._locked_files.pop(task.id, None)) is not None:
            with file, suppress(OSError):
                self._path(task).unlink()

    def _path(self, task: Task) -> Path:
        return self._directory / CLAIMS_NAME / f"{task.service_name}@{task.id}"

    def _publish(self, task: Task, volumes: Sequence[WritableVolume]) -> None:
        node = self._node
        path = self._path(task)
        keys = tuple(volume.key for volume in volumes)
        claim = VolumeClaim(
            task.id, task.name_on(node.name), _slot_key(task), task.spec_version, node.id, node.name, keys
        )
        path.parent.mkdir(mode=PRIVATE_DIRECTORY, exist_ok=True)
        draft = path.with_name(task.id)  # Lock the file before publishing it, or the claim would look stale.
        file = self._locked_files[task.id] = draft.open("wb", buffering=0)
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        file.write(encode_json(claim).encode())
        os.replace(draft, path)

    def _find_conflict(self, task: Task, volumes: Sequence[WritableVolume]) -> ClaimConflict | None:
        """Return a claim on the task's private volumes that it must wait for. Kill what dead nodes left using them."""
        private_volumes = [volume for volume in volumes if volume.is_private_to(task)]
        if task.data_owner is DataOwner.ANYONE or not private_volumes:
            return None
        for claim, is_locked in _read_claim_files(self._directory.parent, task.service_name):
            volume = next((volume for volume in private_volumes if volume.key in claim.volumes), None)
            if volume is None or not _must_wait_for_claim(claim, task):
                continue
            if is_locked or not self._end_leftovers(claim):
                return ClaimConflict(claim, volume)
        return None

    def _end_leftovers(self, claim: VolumeClaim) -> bool:
        """Kill the processes of a dead node's task, and return whether all have ended."""
        task = (self._cluster_id, claim.node_id, claim.task_id)
        kill_marked_blocking(*task)
        return not find_marked(*task)

    def remove_stale(self) -> None:
        """Delete the claim files that an earlier run of this node left."""
        for path in (self._directory / CLAIMS_NAME).glob("*"):
            with suppress(OSError):
                path.unlink()


def _slot_key(task: Task) -> str:
    return str(task.slot or task.node_id)  # A global task's slot is its node.


def _must_wait_for_claim(claim: VolumeClaim, task: Task) -> bool:
    if claim.slot == _slot_key(task):
        return claim.task_id != task.id
    # A one-replica service's task waits for older tasks of any slot. It ignores tasks that a later scale-up added.
    return task.data_owner is DataOwner.SERVICE and claim.created < task.spec_version


def read_claims(nodes: Path, service_name: str) -> list[VolumeClaim]:
    """Return the claims of the service's tasks on live nodes. Raises OSError."""
    return [claim for claim, is_locked in _read_claim_files(nodes, service_name) if is_locked]


def _read_claim_files(nodes: Path, service_name: str) -> list[tuple[VolumeClaim, bool]]:
    """Return the service's claims, each with whether its node still locks it. Raises OSError.

    Claims are matched by service name, because a recreated service has a new ID but the same volumes.
    """
    claims = []
    for path in sorted(nodes.glob(f"*/{CLAIMS_NAME}/{service_name}@*")):
        with suppress(FileNotFoundError, MalformedObject), path.open("rb") as file:
            claims.append((decode_json(file.read(), VolumeClaim), _is_locked(file)))
    return claims


def _is_locked(file: IO[bytes]) -> bool:
    try:
        fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    return False
