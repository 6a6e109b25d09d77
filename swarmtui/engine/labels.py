"""The labels and names of a cluster's containers, networks and volumes.

This module imports little, so that the `removal` program starts quickly.
"""

import enum
import posixpath
import re
import zlib
from collections.abc import Mapping
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from swarmtui.objects.manifest import Manifest
    from swarmtui.objects.networks import NetworkSpec
    from swarmtui.objects.records import Task

CLUSTER = "swarmtui.cluster"
NODE = "swarmtui.node"
RUN = "swarmtui.run"
TASK = "swarmtui.task"
STACK = "swarmtui.stack"  # on a network: the stack that owns it
SLOT = "swarmtui.slot"  # on a container that the next task of its slot may reuse
# Beside SLOT, so that a restarted node can reuse the container (`agent.containers.reuse`):
SETTINGS = "swarmtui.settings"  # a digest of what must be unchanged for that
LINK = "swarmtui.link"  # the path through which it mounts its task's files
PORTS = "swarmtui.ports"  # the ports on which it receives forwarded connections, as in "20001:80,20002:443"
SERVICE = "swarmtui.service"  # the service's name
STEP = "swarmtui.step"  # on the container of a `pre_start` step, in place of SERVICE
VERSION = "swarmtui.version"  # equal on the containers that share a run of their `pre_start` steps
RENEWAL = "swarmtui.renewal"  # beside VERSION: changes with each forced update, which runs the steps again
# On a container: its project's name and directory, and whether `swarmtui.start` runs it. See `one_writer`.
PROJECT = "swarmtui.project"
DIRECTORY = "swarmtui.directory"
TEMPORARY = "swarmtui.temporary"

COMPOSE_PROJECT = "com.docker.compose.project"
COMPOSE_SERVICE = "com.docker.compose.service"
COMPOSE_NUMBER = "com.docker.compose.container-number"
COMPOSE_DIRECTORY = "com.docker.compose.project.working_dir"
COMPOSE_ONE_OFF = "com.docker.compose.oneoff"  # "True" on a container of `docker compose run`
# These labels hold the volume's or network's key in the Compose file.
COMPOSE_VOLUME = "com.docker.compose.volume"
COMPOSE_NETWORK = "com.docker.compose.network"
# A container has one of these labels if Docker Compose or podman-compose created it.
COMPOSE_HASHES = frozenset({"com.docker.compose.config-hash", "io.podman.compose.config-hash"})


class Owner(enum.Enum):
    """Who created a volume, network or container. The values are used in messages."""

    THIS_CLUSTER = "this cluster"
    OTHER_CLUSTER = "another cluster"
    COMPOSE = "Docker Compose"  # an earlier `docker compose up` of the same project
    UNKNOWN = "something else"


def owner_from_labels(labels: Mapping[str, str] | None, manifest: Manifest) -> Owner:
    labels = labels or {}
    if CLUSTER in labels:
        return Owner.THIS_CLUSTER if labels[CLUSTER] == manifest.id else Owner.OTHER_CLUSTER
    return Owner.COMPOSE if labels.get(COMPOSE_PROJECT) == manifest.compose_project else Owner.UNKNOWN


def name_with_id(name: str, manifest: Manifest) -> str:
    """Return a volume's or network's name prefixed with the cluster's name and ID, which makes it unique."""
    return f"{manifest.name}-{manifest.id[:8]}_{name}"


def network_name(spec: NetworkSpec, manifest: Manifest, stack: str) -> str:
    return spec.name or name_with_id(f"{stack}_{spec.key}" if stack else spec.key, manifest)


def compose_name(name: str, manifest: Manifest) -> str:
    """Return Compose's name for a volume or network. That name may already be taken."""
    return f"{manifest.compose_project}_{name}"


def compose_container_name(service: str, slot: int, manifest: Manifest, project: str = "") -> str:
    """Return Compose's name for a container. A global service has slot 0, which is numbered 1."""
    return f"{project or manifest.compose_project or manifest.name}-{service}-{slot or 1}"


def network_labels(cluster_id: str, stack: str) -> dict[str, str]:
    """Return the labels of a stack's networks. An empty `stack` means the project's own networks."""
    return {CLUSTER: cluster_id, STACK: stack or "-"}


def container_name(task: Task, manifest: Manifest) -> str:
    """Return the unique name with which a task's container is created."""
    return f"{manifest.name}.{slot_name(task)}.{task.id}"


def swarm_labels(task: Task, node_id: str) -> dict[str, str]:
    """Return the labels that Docker Swarm gives a task's container."""
    fields = {
        "node.id": node_id,
        "service.id": task.service_id,
        "service.name": task.service_name,
        "task": "",
        "task.id": task.id,
        "task.name": f"{task.service_name}.{task.slot or node_id}.{task.id}",
    }
    return {f"com.docker.swarm.{key}": value for key, value in fields.items()}


def slot_name(task: Task) -> str:
    """Return a name such as `db.1`. A global service uses the node's ID as the slot."""
    return f"{task.service_name}.{task.slot or task.node_id[:8]}"


def slot_key(task: Task) -> str:
    """Return the value of a task's SLOT label."""
    return f"{task.service_id}.{task.slot or task.node_id}"


def normalize_target(target: str) -> str:
    """Return the path in the container at which the engine mounts `target`."""
    return posixpath.normpath("/" + target.lstrip("/"))


def slot_volume_key(slot: str, target: str) -> str:
    """Return a key for a slot's anonymous volume at the path `target`, valid as part of a volume name."""
    return f"{slot}.{zlib.crc32(target.encode()):08x}"


def slot_volume_name(key: str, service_id: str, token: str, manifest: Manifest) -> str:
    """Return the name of an anonymous volume. `token` is that of the service's last `up -V`, if any."""
    return name_with_id(f"{key}.{service_id[:8]}", manifest) + (f".{token[:8]}" if token else "")


class SlotVolume(NamedTuple):
    service: str
    key: str  # as `slot_volume_key` returns it


def parse_slot_volume(name: str, manifest: Manifest) -> SlotVolume | None:
    """Parse the name or key of a slot's anonymous volume. Return None for any other volume."""
    # After the key come the service's ID and the token of `up -V`.
    pattern = r"((.+?)\.(?:\d+|[a-z0-9]{8})\.[0-9a-f]{8})(?:\.[a-z0-9]{8}){0,2}"
    match = re.fullmatch(pattern, name.removeprefix(name_with_id("", manifest)))
    return SlotVolume(match[2], match[1]) if match else None
