"""A container's mounts and the engine's volumes behind them.

An anonymous volume (`- /cache`, or VOLUME in the image) belongs to a slot. Its name is derived from the service's id, the slot and
the path, so the slot's next container finds it on any node, however the last one ended. Only `down --volumes` deletes it.
"""

from __future__ import annotations

import errno
import os
import posixpath
from collections.abc import Mapping
from typing import Any

import trio

from swarmtui.agent.task.environment import Surroundings
from swarmtui.agent.task.executor import TaskRejected
from swarmtui.agent.task.stored_paths import locate
from swarmtui.engine.adopted_volumes import claim_volume
from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.compose_volumes import mount_compose_volumes
from swarmtui.engine.labels import CLUSTER, NODE, own_name, slot_name, slot_volume_key
from swarmtui.engine.responses import Json
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.project_paths import bound_device, rewrite_mount
from swarmtui.objects.records import Task
from swarmtui.objects.specs import Mount
from swarmtui.objects.states import MountType

HANDOVER_LIMIT_S = 3.0
HANDOVER_POLL_S = 0.1


def is_own_volume(mount: Mount) -> bool:
    """True for a named volume that is deleted with the cluster."""
    return mount.type is MountType.VOLUME and bool(mount.source) and not mount.external


def engine_mount(mount: Mount, around: Surroundings) -> Json:
    """Returns an entry of `HostConfig.Mounts`. Raises TaskRejected."""
    mount = rewrite_mount(mount, lambda path: os.path.normpath(locate(path, around.state_directory, around.manifest)))
    if mount.type is MountType.BIND and not os.path.lexists(mount.source):
        if not mount.create_source:
            raise TaskRejected(f"mount source {mount.source} does not exist, and create_host_path is false")
        _make_directory(mount.source)
    entry: Json = {
        "Type": mount.type.value,
        "Source": mount.source,
        "Target": mount.target,
        "ReadOnly": mount.read_only,
    }
    if is_own_volume(mount):
        entry |= _owned(own_name(mount.source, around.manifest), around)
    if mount.driver or mount.driver_opts:
        driver = {"Name": mount.driver or "local", "Options": dict(mount.driver_opts)}
        entry.setdefault("VolumeOptions", {})["DriverConfig"] = driver
    return entry


def _owned(name: str, around: Surroundings) -> Json:
    return {"Source": name, "VolumeOptions": {"Labels": {CLUSTER: around.manifest.id}}}


def _make_directory(path: str) -> None:
    """As `docker run -v` does, but for this user. A path that the user may not create is left to the engine: it may be visible
    only to root, or exist only in Docker Desktop's virtual machine."""
    try:
        os.makedirs(path, exist_ok=True)
    except OSError as error:
        if error.errno not in (errno.EACCES, errno.EPERM, errno.EROFS):
            raise TaskRejected(f"cannot create mount source {path}: {error.strerror or error}") from None


def add_slot_volumes(config: Json, task: Task, around: Surroundings, image: Mapping[str, Any]) -> tuple[str, ...]:
    """Replaces the container's anonymous volumes with those of its slot, and returns their names. Raises TaskRejected."""
    mounts = config["HostConfig"]["Mounts"]
    taken = {_clean(target) for target in (*config["HostConfig"]["Tmpfs"], *(one["Target"] for one in mounts))}
    of_image = {_clean(target) for target in (image.get("Config") or {}).get("Volumes") or ()}
    mounts += [{"Type": "volume", "Source": "", "Target": target} for target in sorted(of_image - taken)]
    anonymous = [mount for mount in mounts if not mount["Source"]]
    for mount in anonymous:
        key = slot_volume_key(slot_name(task), _clean(mount["Target"]))
        name = own_name(f"{key}.{task.service_id[:8]}", around.manifest)
        try:
            adopted = claim_volume(around.state_directory, key, name)
        except OSError as error:
            raise TaskRejected(f"cannot look up its volume at {mount['Target']}: {error}") from None
        mount.update({"Source": adopted} if adopted else _owned(name, around))
    return tuple(mount["Source"] for mount in anonymous)


def _clean(target: str) -> str:
    return posixpath.normpath("/" + target.lstrip("/"))


async def wait_for_handover(engine: Engine, volumes: tuple[str, ...], labels: Mapping[str, str]) -> None:
    """Gives a dead node's launcher time to remove the container that still writes to the slot's volumes. The wait is bounded,
    because after a partition or in a start-first update the old container keeps running."""
    with trio.move_on_after(HANDOVER_LIMIT_S):
        while volumes:
            users = await engine.list_containers({CLUSTER: labels[CLUSTER]}, volume=volumes, status=["running"])
            if all(one["Labels"].get(NODE) == labels[NODE] for one in users):
                return
            await trio.sleep(HANDOVER_POLL_S)


def missing_volume_text(name: str) -> str:
    return f"external volume {name!r} not found; create it with: docker volume create {name}"


def has_other_driver(volume: Json, entry: Json) -> bool:
    """True if the engine's volume was created with another driver or other options than this mount asks for."""
    wanted = entry.get("VolumeOptions", {}).get("DriverConfig")
    return bool(wanted) and (wanted["Name"], wanted["Options"]) != (_driver_of(volume), volume.get("Options") or {})


def _driver_of(volume: Json) -> str:
    return str(volume.get("Driver", "")).removesuffix(":latest")


def can_recreate(volume: Json, cluster_id: str) -> bool:
    """True for a volume of this cluster that is bound to a directory: removing it deletes no files."""
    is_own = (volume.get("Labels") or {}).get(CLUSTER) == cluster_id
    return is_own and bool(bound_device(_driver_of(volume), volume.get("Options") or {}))


async def check_volumes(engine: Engine, task: Task, config: Mapping[str, Any], manifest: Manifest) -> None:
    """Refuses a missing external volume, which the engine would create empty, and removes a volume that is bound to an outdated
    directory, as after the project was moved. Compose's volumes take the place of missing ones. Raises EngineRefused and EngineAway."""
    await mount_compose_volumes(engine, manifest, task.spec.container_spec.mounts, config)
    for mount in task.spec.container_spec.mounts:
        if mount.must_exist and await engine.volume(mount.source) is None:
            raise EngineRefused(404, missing_volume_text(mount.source))
    for entry in config["HostConfig"]["Mounts"]:
        volume = await engine.volume(entry["Source"]) if "DriverConfig" in entry.get("VolumeOptions", {}) else None
        if volume and has_other_driver(volume, entry) and can_recreate(volume, config["Labels"][CLUSTER]):
            try:
                await engine.remove_volume(entry["Source"])
            except EngineRefused as error:
                if error.status not in (404, 409):  # another replica removed it first, or still uses it
                    raise
