"""A container's mounts and the engine's volumes behind them.

An anonymous volume (`- /cache`, or VOLUME in the image) belongs to a slot. Its name is derived from the service ID, the
slot and the path, so the slot's next container finds it on any node, even after a crash. `up -V` adds a token to the
name, and so may a new image (`markers.filled_volumes`). Only `down --volumes` deletes such a volume.
"""

import contextlib
import errno
import os
import re
from collections.abc import Mapping
from typing import Any

import attrs

from swarmtui.agent.containers.cluster_lock import cluster_lock
from swarmtui.agent.containers.data_uses import find_data_uses
from swarmtui.agent.containers.sharing import find_inherited_mounts
from swarmtui.agent.task.environment import TaskEnvironment, expand_templates
from swarmtui.agent.task.executor import TaskRejected
from swarmtui.agent.task.stored_paths import resolve_path
from swarmtui.agent.task.volume_claims import WritableVolume, has_path_per_slot, read_claims
from swarmtui.datadir.markers.adopted_volumes import claim_volume
from swarmtui.datadir.markers.filled_volumes import FilledVolume, filled_volume, next_volume
from swarmtui.datadir.markers.kept_containers import current_period
from swarmtui.datadir.markers.kept_volumes import keep_volume
from swarmtui.datadir.markers.recreate import volumes_token
from swarmtui.datadir.markers.shared_volumes import read_shared_volumes
from swarmtui.datadir.markers.volume_engines import record_volume_engine
from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.labels import (
    CLUSTER,
    NODE,
    SERVICE,
    Owner,
    name_with_id,
    normalize_target,
    slot_name,
    slot_volume_key,
    slot_volume_name,
)
from swarmtui.engine.named_volumes import NamedVolume, find_volume, is_named_volume, volume_labels
from swarmtui.engine.one_writer import refusal_text
from swarmtui.engine.responses import Json
from swarmtui.engine.virtual_machine import local_path
from swarmtui.objects.compose_containers import is_compose_container, volumes_inside_binds
from swarmtui.objects.engine_options import VOLUMES_FROM, parse_volumes_from, with_options
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.project_paths import rewrite_mount, volume_bind_source
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ContainerSpec, Mount
from swarmtui.objects.states import MountType
from swarmtui.objects.templates import escape_unknown_templates
from swarmtui.util.threads import run_in_thread

CREATE_ATTEMPTS_MAX = 4


def is_project_volume(mount: Mount) -> bool:
    return is_named_volume(mount) and not mount.external


def with_expanded_mounts(task: Task, env: TaskEnvironment) -> Task:
    """Expand the templates in the mounts' sources, except under Compose's rules. Raises TaskRejected."""
    spec = task.spec.container_spec
    if is_compose_container(task.spec) or not any("{{" in mount.source for mount in spec.mounts):
        return task
    mounts = tuple(
        attrs.evolve(mount, source=expand_templates(escape_unknown_templates(mount.source), task, env.node, 0, str))
        for mount in spec.mounts
    )
    return attrs.evolve(task, spec=attrs.evolve(task.spec, container_spec=attrs.evolve(spec, mounts=mounts)))


def engine_mount(mount: Mount, env: TaskEnvironment) -> Json:
    """Convert a mount to an entry of `HostConfig.Mounts`. Raises TaskRejected.

    `ensure_volumes` may later change the volume's name in the entry.
    """
    mount = rewrite_mount(mount, lambda path: os.path.normpath(resolve_path(path, env.state_directory, env.manifest)))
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
    if is_project_volume(mount):
        entry |= _cluster_volume_fields(name_with_id(mount.source, env.manifest), env)
    if mount.driver or mount.driver_opts:
        driver = {"Name": mount.driver or "local", "Options": dict(mount.driver_opts)}
        entry.setdefault("VolumeOptions", {})["DriverConfig"] = driver
    return entry


def _cluster_volume_fields(name: str, env: TaskEnvironment) -> Json:
    return {"Source": name, "VolumeOptions": {"Labels": {CLUSTER: env.manifest.id}}}


def _make_directory(path: str) -> None:
    """Create a missing bind source, as `docker run -v` does, but owned by this user.

    If permission is denied, leave it to the engine: the path may exist only for root or in Docker Desktop's VM.
    """
    try:
        os.makedirs(path, exist_ok=True)
    except OSError as error:
        if error.errno not in (errno.EACCES, errno.EPERM, errno.EROFS):
            raise TaskRejected(f"cannot create mount source {path}: {error.strerror or error}") from None


def add_slot_volumes(config: Json, task: Task, env: TaskEnvironment, image: Mapping[str, Any], image_id: str) -> None:
    """Replace the container's anonymous volumes with the slot's volumes. Raises TaskRejected."""
    mounts = config["HostConfig"]["Mounts"]
    used_targets = {normalize_target(target) for target in config["HostConfig"]["Tmpfs"]}
    used_targets |= {normalize_target(mount["Target"]) for mount in mounts}
    image_targets = {normalize_target(target) for target in (image.get("Config") or {}).get("Volumes") or ()}
    mounts += [{"Type": "volume", "Source": "", "Target": target} for target in sorted(image_targets - used_targets)]
    anonymous = [mount for mount in mounts if not mount["Source"]]
    requested_token = volumes_token(env.state_directory, task)
    nested_paths = volumes_inside_binds(task.spec)
    for mount in anonymous:
        key = slot_volume_key(slot_name(task), normalize_target(mount["Target"]))
        try:
            token = requested_token
            if normalize_target(mount["Target"]) in nested_paths:
                token = _token_for_image(task, env, key, requested_token, image_id)
            name = slot_volume_name(key, task.service_id, token, env.manifest)
            # A token asks for a new volume, so an adopted one must not be used.
            adopted = "" if token else claim_volume(env.state_directory, key, name)
        except OSError as error:
            raise TaskRejected(f"cannot look up its volume at {mount['Target']}: {error}") from None
        mount.update({"Source": adopted} if adopted else _cluster_volume_fields(name, env))


def _token_for_image(task: Task, env: TaskEnvironment, key: str, requested_token: str, image_id: str) -> str:
    """Raises OSError."""
    marker = filled_volume(env.state_directory, task.service_name, key)
    wanted = FilledVolume(requested_token, requested_token, image_id, current_period(env.state_directory))
    volume = next_volume(marker.read(), wanted, new_id())
    marker.write_with_parent(volume)
    return volume.token


def writable_volumes(spec: ContainerSpec, config: Mapping[str, Any]) -> tuple[WritableVolume, ...]:
    """Return the volumes that the container can write to. Messages refer to an anonymous volume by its path.

    All inherited volumes count as one, because their owners may have no containers yet.
    """
    names = {mount.target: mount.source for mount in spec.mounts if is_named_volume(mount)}
    volumes = []
    for entry in config["HostConfig"]["Mounts"]:
        if entry["Type"] != MountType.VOLUME or entry.get("ReadOnly") or not entry["Target"]:
            continue
        target = entry["Target"]
        is_per_slot = (
            target not in names  # an anonymous volume
            or ".Task.Slot" in names[target]
            or has_path_per_slot(spec, rf"(?<![\w/]){re.escape(normalize_target(target))}")
        )
        volumes.append(WritableVolume(entry["Source"], names.get(target, target), is_per_slot))
    owners = " and ".join(name for _, name, access in parse_volumes_from(spec.engine_options) if access != ":ro")
    if owners:
        volumes.append(WritableVolume(VOLUMES_FROM, f"from {owners}", has_path_per_slot(spec, "")))
    return tuple(volumes)


async def kill_abandoned_writers(engine: Engine, task: Task, config: Mapping[str, Any], env: TaskEnvironment) -> None:
    """Kill any container that a dead node left writing to this task's private volumes.

    A dead node's launcher may not have ended them yet, or may have died too. Call this after `ensure_volumes`. Raises
    EngineRefused, EngineAway and OSError.
    """
    spec = task.spec.container_spec
    private_volumes = [volume.key for volume in writable_volumes(spec, config) if volume.is_private_to(task)]
    if VOLUMES_FROM in private_volumes:
        private_volumes.remove(VOLUMES_FROM)
        inherited = await find_inherited_mounts(engine, config, spec) or {}
        private_volumes += [mount["Source"] for mount in inherited.values() if mount["Type"] == MountType.VOLUME]
    if not private_volumes:
        return
    labels = {CLUSTER: env.manifest.id, SERVICE: task.service_name}
    containers = await engine.list_containers(labels, volume=private_volumes, status=["running", "paused"])
    # A task claims its volumes before it starts, so reading the claims last finds every live container's claim.
    claims = await run_in_thread(read_claims, env.directory.parent, task.service_name)
    live_node_ids = {env.node.id, *(claim.node_id for claim in claims)}
    for container in containers:
        # Skip containers of `swarmtui run`, which have no node label.
        node_id = container["Labels"].get(NODE)
        if node_id and node_id not in live_node_ids:
            with contextlib.suppress(EngineRefused):  # The container has just exited.
                await engine.signal(container["Id"], "SIGKILL")
                await engine.wait(container["Id"])


def missing_volume_text(name: str) -> str:
    return f"external volume {name!r} not found; create it with: docker volume create {name}"


def has_other_driver(volume: Json, entry: Json) -> bool:
    """Whether an existing volume's driver or driver options differ from those in the mount `entry`."""
    wanted_driver = entry.get("VolumeOptions", {}).get("DriverConfig")
    if not wanted_driver:
        # The mount names no driver, so any volume will do, except one that is bound to a directory. Even that is
        # accepted for an external volume, whose entry has no `VolumeOptions`.
        is_bound = bool(volume_bind_source(_driver_name(volume), volume.get("Options") or {}))
        return is_bound and "VolumeOptions" in entry
    options = dict(volume.get("Options") or {})
    if options != wanted_driver["Options"] and "device" in options:
        options["device"] = local_path(options["device"], wanted_driver["Options"].values())
    return bool((wanted_driver["Name"], wanted_driver["Options"]) != (_driver_name(volume), options))


def _driver_name(volume: Json) -> str:
    return str(volume.get("Driver", "")).removesuffix(":latest")


def can_recreate(volume: Json, cluster_id: str) -> bool:
    """Whether removing the volume loses no files: it belongs to this cluster and only points to a directory."""
    is_own = (volume.get("Labels") or {}).get(CLUSTER) == cluster_id
    return is_own and bool(volume_bind_source(_driver_name(volume), volume.get("Options") or {}))


async def ensure_volumes(engine: Engine, task: Task, config: Mapping[str, Any], env: TaskEnvironment) -> None:
    """Find or create the named volumes, and write their names into `config`.

    A missing external volume is an error, because the engine would create it empty. Raises EngineRefused, EngineAway
    and OSError.
    """
    await _refuse_second_writer(engine, task.spec.container_spec, env)
    for mount, entry in _named_volume_entries(task.spec.container_spec, config):
        volume = await find_volume(engine, mount, env.manifest)
        if volume.owner is None and mount.must_exist:
            raise EngineRefused(404, missing_volume_text(mount.source))
        if volume.owner is Owner.THIS_CLUSTER and mount.external:
            # The cluster created the volume before the file called it external. `down --volumes` must now spare it.
            keep_volume(env.state_directory, volume.name)
        is_removed = await _remove_if_outdated(engine, volume.name, entry, env.manifest)
        if not mount.external:
            if volume.owner is None or is_removed:
                volume = await create_volume(engine, mount, entry, env)
            entry["Source"] = volume.name
            entry.setdefault("VolumeOptions", {})["Labels"] = volume_labels(mount, volume.name, env.manifest)


async def recheck_volumes(engine: Engine, spec: ContainerSpec, config: Mapping[str, Any], env: TaskEnvironment) -> None:
    """Check that no volume has a new owner or writer since `ensure_volumes`. Raises EngineRefused and EngineAway.

    Call this once the container exists, because from then on its volumes cannot be deleted, and other runs see it.
    """
    await _refuse_second_writer(engine, spec, env)
    for mount, entry in _named_volume_entries(spec, config):
        if not mount.external and (await find_volume(engine, mount, env.manifest)).name != entry["Source"]:
            raise EngineRefused(409, f"volume {entry['Source']} was replaced while the container was being created")


async def _refuse_second_writer(engine: Engine, spec: ContainerSpec, env: TaskEnvironment) -> None:
    """Raise EngineRefused if another run of the project writes to a database in these mounts (`engine.one_writer`)."""
    if not env.manifest.id:
        # This is a `run` without a cluster, so there is no record of what may be shared. The command has just made
        # the same check itself, using the project's files.
        return
    uses = await find_data_uses(engine, [spec], env, read_shared_volumes(env.state_directory))
    if text := refusal_text(uses):
        raise EngineRefused(409, text)


def _named_volume_entries(spec: ContainerSpec, config: Mapping[str, Any]) -> list[tuple[Mount, Json]]:
    entries = {entry["Target"]: entry for entry in config["HostConfig"]["Mounts"]}
    return [(mount, entries[mount.target]) for mount in spec.mounts if is_named_volume(mount)]


async def create_volume(engine: Engine, mount: Mount, entry: Json, env: TaskEnvironment) -> NamedVolume:
    """Create a named volume unless it exists. Raises EngineRefused, EngineAway and OSError.

    The engine reports success even if another client has just taken the name, so the labels are checked after each
    attempt.
    """
    record_volume_engine(env.state_directory, engine.address)
    async with cluster_lock(env):
        for _ in range(CREATE_ATTEMPTS_MAX):
            volume = await find_volume(engine, mount, env.manifest)
            if volume.owner is not None:
                return volume
            options = {**entry.get("VolumeOptions", {}), "Labels": volume_labels(mount, volume.name, env.manifest)}
            labelled = with_options({"VolumeOptions": options}, mount.engine_options)
            await engine.create_volume(volume.name, labelled["VolumeOptions"])
    raise EngineRefused(409, f"volume {volume.name} was deleted as soon as it was created")


async def _remove_if_outdated(engine: Engine, name: str, entry: Json, manifest: Manifest) -> bool:
    """Remove a volume that points to an old path, as after moving the project. Return whether that was tried."""
    if "VolumeOptions" not in entry:
        return False
    volume = await engine.volume(name)
    if not (volume and has_other_driver(volume, entry) and can_recreate(volume, manifest.id)):
        return False
    try:
        await engine.remove_volume(name)
    except EngineRefused as error:
        if error.status not in (404, 409):  # Another replica removed the volume first, or still uses it.
            raise
    return True
