"""Finds the containers whose namespaces or volumes a container shares, and the mounts that it inherits from them."""

import json
import posixpath
from collections.abc import Mapping, Sequence
from typing import Any

import trio

from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.labels import CLUSTER, NODE, SERVICE
from swarmtui.engine.responses import Json
from swarmtui.engine.virtual_machine import bind_source
from swarmtui.objects.engine_options import VOLUMES_FROM, parse_volumes_from, with_options
from swarmtui.objects.specs import ContainerSpec
from swarmtui.objects.stacks import prefix_of, stack_of

PEER_LIMIT_S = 10.0  # how long to wait for the container whose network, namespaces or volumes a task shares
POLL_S = 0.1
RUNNING = ("running", "paused")
_STARTED = (*RUNNING, "exited")
INHERITED = "swarmtui.inherited"  # a container label that maps each inherited mount's target to its source, as JSON


async def wait_for_container(engine: Engine, service: str, labels: Mapping[str, str], states: tuple[str, ...]) -> str:
    """Return the ID of the service's newest task container in one of `states`.

    This polls, because the service may be between two containers.
    """
    with trio.move_on_after(PEER_LIMIT_S):
        while True:
            if container := await _find_container(engine, service, labels, states):
                return container
            await trio.sleep(POLL_S)
    raise EngineRefused(404, f"cannot share the volumes or namespaces of {service}: it has no running container")


async def _find_container(engine: Engine, service: str, labels: Mapping[str, str], states: tuple[str, ...]) -> str:
    """Return the ID of the service's newest task container in one of `states`, or "" if there is none."""
    service_labels = {CLUSTER: labels[CLUSTER], SERVICE: prefix_of(stack_of(labels)) + service}
    containers = await engine.list_containers(service_labels, status=states)
    # Skip containers of `swarmtui run`, which have no node label.
    return next((str(container["Id"]) for container in containers if container["Labels"].get(NODE)), "")


async def with_volumes_from(engine: Engine, body: Json, spec: ContainerSpec) -> tuple[Json, list[Json]]:
    """Return `body` with `volumes_from` resolved, and the inherited mounts as entries of `HostConfig.Mounts`."""
    owners = {}  # the access suffix, such as ":ro", keyed by container
    for is_service, name, access in parse_volumes_from(spec.engine_options):
        owner = name
        if is_service:
            owner = await wait_for_container(engine, name, body["Labels"], _STARTED)
        owners[owner] = access
    inherited = await _inherited_mounts(engine, list(owners), body, spec)
    # Drop this slot's anonymous volumes where they would hide an inherited mount.
    mounts = [
        mount for mount in body["HostConfig"]["Mounts"] if mount["Type"] != "volume" or mount["Target"] not in inherited
    ]
    options = {
        VOLUMES_FROM: [container + access for container, access in owners.items()],
        "HostConfig.Mounts": mounts,
        "Labels": {INHERITED: json.dumps(_sources(inherited))},
    }
    return with_options(body, options), list(inherited.values())


async def has_outdated_mounts(engine: Engine, container: Json, config: Mapping[str, Any], spec: ContainerSpec) -> bool:
    """Whether a new container would inherit other mounts through `volumes_from` than this one did.

    The answer is False if a container that `volumes_from` refers to does not exist now.
    """
    inherited = await find_inherited_mounts(engine, config, spec)
    recorded_sources = json.loads(container["Config"]["Labels"].get(INHERITED, "{}"))
    return inherited is not None and _sources(inherited) != recorded_sources


async def find_inherited_mounts(
    engine: Engine, config: Mapping[str, Any], spec: ContainerSpec
) -> dict[str, Json] | None:
    """Return the mounts that a container would inherit through `volumes_from` now, keyed by target.

    Return None if one of the owners, the containers that `volumes_from` refers to, does not exist.
    """
    owners = []
    for is_service, name, _ in parse_volumes_from(spec.engine_options):
        owner = name
        if is_service:
            owner = await _find_container(engine, name, config["Labels"], _STARTED)
        owners.append(owner)
    if not all(owners):
        return None
    try:
        return await _inherited_mounts(engine, owners, config, spec)
    except EngineRefused as error:
        if error.status == 404:
            return None
        raise


async def _inherited_mounts(
    engine: Engine, owners: Sequence[str], config: Mapping[str, Any], spec: ContainerSpec
) -> dict[str, Json]:
    """Return the owners' mounts, keyed by target, except those at which the container has a mount of its own."""
    inherited: dict[str, Json] = {}
    for owner in owners:
        container = await engine.inspect(owner)
        inherited |= {mount["Destination"]: _mount_entry(container, mount) for mount in container["Mounts"]}
    entries = config["HostConfig"]["Mounts"]
    bind_targets = [entry["Target"] for entry in entries if entry["Type"] == "bind"]  # includes the secrets
    declared_targets = [mount.target for mount in spec.mounts]
    own_targets = {posixpath.normpath(target) for target in bind_targets + declared_targets}
    return {target: mount for target, mount in inherited.items() if target not in own_targets}


def _sources(mounts: Mapping[str, Json]) -> dict[str, str]:
    return {target: mount["Source"] for target, mount in mounts.items()}


def _mount_entry(container: Json, inspected: Json) -> Json:
    return {
        "Type": inspected["Type"],
        "Source": inspected.get("Name") or bind_source(container, inspected),
        "Target": inspected["Destination"],
        "BindOptions": {"Propagation": inspected.get("Propagation", "")},
    }
