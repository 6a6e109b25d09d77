"""Creates a container, adding its mount options, shared namespaces and volumes, and the user's proxy settings.

These are added last because they depend on the engine: its containers, its API version and its address.
"""

import os
from collections.abc import Mapping, Sequence
from typing import Any

from swarmtui.agent.containers.hidden_state import with_state_hidden
from swarmtui.agent.containers.sharing import RUNNING, wait_for_container, with_volumes_from
from swarmtui.agent.containers.volumes import recheck_volumes
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.engine.address import docker_host, read_docker_config
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.responses import Json
from swarmtui.objects.engine_options import VOLUMES_FROM, shared_namespaces, with_options
from swarmtui.objects.specs import ContainerSpec, Mount, TaskSpec
from swarmtui.objects.states import MountType

RESERVATION_BYTES_MIN = 6 * 1024 * 1024  # the engine's minimum
# The minor API version that introduced each feature. Older versions ignore the feature silently.
ANNOTATIONS_MINOR = 43
RECURSIVE_MINOR = 44
SUBPATH_MINOR = 45
IMAGE_MOUNT_MINOR = 48
GW_PRIORITY_MINOR = 48
# From this version on, a read-only bind mount includes the file systems below it, and a MAC address no longer conflicts
# with a network mode. The engine keeps the earlier behaviour for requests of an earlier version.
CURRENT_DEFAULTS_MINOR = 44
_PROXY_KINDS = ("http", "https", "ftp", "no", "all")


async def create_container(
    engine: Engine, name: str, config: Mapping[str, Any], task: TaskSpec, env: TaskEnvironment
) -> str:
    """Create the container and return its ID. Raises EngineRefused, EngineAway and OSError."""
    spec = task.container_spec
    await _select_api_version(engine, spec)
    options = {mount.target: mount.engine_options for mount in spec.mounts}
    mounts = [with_options(entry, options.get(entry["Target"], {})) for entry in config["HostConfig"]["Mounts"]]
    body = with_options(await _with_mounts(engine, config, mounts, spec.mounts), _memory_reservation_option(task))
    body["Env"] = with_proxies(body["Env"], engine.address, env.shell_variables)
    for field, service in shared_namespaces(spec.engine_options).items():
        owner_id = await wait_for_container(engine, service, body["Labels"], RUNNING)
        body = with_options(body, {field: f"container:{owner_id}"})
    if VOLUMES_FROM in spec.engine_options:
        body, inherited = await with_volumes_from(engine, body, spec)
        mounts += inherited
    body = await with_state_hidden(engine, body, mounts, env.state_directory)
    container = await engine.create(name, body, spec.platform)
    try:
        await recheck_volumes(engine, spec, config, env)
    except EngineAway, EngineRefused:
        await engine.remove(container)
        raise
    return container


def _memory_reservation_option(task: TaskSpec) -> Json:
    """Return the option that sets the task's memory reservation, or none if it is too small or above the limit."""
    reserved = task.resources.reservations.memory_bytes
    limit = task.resources.limits.memory_bytes
    is_valid = RESERVATION_BYTES_MIN <= reserved <= (limit or reserved)
    return {"HostConfig.MemoryReservation": reserved} if is_valid else {}


def _needs_binds(mount: Mount, source: str) -> bool:
    """Whether the mount must use the `Binds` field. `Mounts` cannot set SELinux labels or create the source."""
    is_missing = mount.type is MountType.BIND and not os.path.lexists(source)
    return bool(mount.flags) or (is_missing and mount.create_source and "BindOptions" not in mount.engine_options)


async def _with_mounts(
    engine: Engine, config: Mapping[str, Any], all_entries: list[Json], mounts: tuple[Mount, ...]
) -> Json:
    """Return `config` with `all_entries` and the tmpfs mounts added, each to the right `HostConfig` field."""
    by_target = {mount.target: mount for mount in mounts}
    entries = []
    binds = []
    for entry in all_entries:
        mount = by_target.get(entry["Target"])
        if mount is not None and _needs_binds(mount, entry["Source"]):
            if "VolumeOptions" in entry:
                await engine.create_volume(entry["Source"], entry["VolumeOptions"])
            flags = ("ro" if mount.read_only else "rw", *mount.flags, *entry.get("BindOptions", {}).values())
            binds.append(f"{entry['Source']}:{mount.target}:{','.join(flags)}")
        else:
            entries.append(entry)
    tmpfs = dict(config["HostConfig"]["Tmpfs"])
    for mount in mounts:
        if mount.type is MountType.TMPFS and mount.engine_options:
            del tmpfs[mount.target]
            entry = {"Type": "tmpfs", "Target": mount.target, "ReadOnly": mount.read_only}
            entries.append(with_options(entry, mount.engine_options))
    return {**config, "HostConfig": {**config["HostConfig"], "Mounts": entries, "Binds": binds, "Tmpfs": tmpfs}}


async def _select_api_version(engine: Engine, spec: ContainerSpec) -> None:
    """Switch to the API version that the spec's features need. Raises EngineRefused if a mount needs a newer engine."""
    has_read_only_bind = any(mount.type is MountType.BIND and mount.read_only for mount in spec.mounts)
    if has_read_only_bind or "MacAddress" in spec.engine_options:
        await engine.use_version(CURRENT_DEFAULTS_MINOR)  # As with Compose, an older engine keeps its own defaults.
    if "HostConfig.Annotations" in spec.engine_options:
        await engine.use_version(ANNOTATIONS_MINOR)  # As with Compose, an older engine ignores annotations.
    if any(attachment.gw_priority for attachment in spec.networks):
        await engine.use_version(GW_PRIORITY_MINOR)
    for mount in spec.mounts:
        features = (
            ("type: image", IMAGE_MOUNT_MINOR, mount.type is MountType.IMAGE),
            ("volume.subpath", SUBPATH_MINOR, "VolumeOptions.Subpath" in mount.engine_options),
            (
                "bind.recursive",
                RECURSIVE_MINOR,
                "ReadOnlyForceRecursive" in mount.engine_options.get("BindOptions", ()),
            ),
        )
        for key, minor, is_used in features:
            if is_used and not await engine.use_version(minor):
                raise EngineRefused(
                    400, f"cannot mount {mount.target}: {key} needs an engine with API version 1.{minor}"
                )


def with_proxies(env: Sequence[str], address: str, environment: Mapping[str, str]) -> list[str]:
    """Return `env` plus the proxy variables that config.json sets for this engine, as `docker run` does.

    A variable that `env` already defines keeps its value. `environment` is the user's shell, which locates config.json.
    """
    proxies = read_docker_config(environment).get("proxies")
    settings = proxies.get(docker_host(address), proxies.get("default")) if isinstance(proxies, dict) else None
    entries = list(env)
    if not isinstance(settings, dict):
        return entries
    defined_names = {entry.partition("=")[0] for entry in env}
    for kind in _PROXY_KINDS:
        if value := settings.get(f"{kind}Proxy"):
            names = (f"{kind.upper()}_PROXY", f"{kind}_proxy")
            entries += [f"{name}={value}" for name in names if name not in defined_names]
    return entries
