"""The labels and names of a cluster's containers, networks and volumes.

Imports little: whoever removes containers is in a hurry.
"""

from __future__ import annotations

import enum
import zlib
from collections.abc import Mapping
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from swarmtui.objects.manifest import Manifest
    from swarmtui.objects.records import Task

CLUSTER, NODE, RUN, TASK = "swarmtui.cluster", "swarmtui.node", "swarmtui.run", "swarmtui.task"
STACK = "swarmtui.stack"  # of a network: whose it is
SLOT = "swarmtui.slot"  # of a container that the next task of its slot may reuse
SERVICE = "swarmtui.service"  # for people

COMPOSE_PROJECT = "com.docker.compose.project"
COMPOSE_VOLUME, COMPOSE_NETWORK = "com.docker.compose.volume", "com.docker.compose.network"  # the key in the file
# One of these is on a container that Docker Compose or podman-compose itself created.
COMPOSE_HASHES = frozenset({"com.docker.compose.config-hash", "io.podman.compose.config-hash"})


class Owner(enum.Enum):
    """Who created a volume, network or container. The values are used in messages."""

    THIS_CLUSTER = "this cluster"
    OTHER_CLUSTER = "another cluster"
    COMPOSE = "Docker Compose"  # for this project
    UNKNOWN = "something else"


def owner_of(labels: Mapping[str, str] | None, manifest: Manifest) -> Owner:
    labels = labels or {}
    if CLUSTER in labels:
        return Owner.THIS_CLUSTER if labels[CLUSTER] == manifest.id else Owner.OTHER_CLUSTER
    return Owner.COMPOSE if labels.get(COMPOSE_PROJECT) == manifest.compose_project else Owner.UNKNOWN


def own_name(name: str, manifest: Manifest) -> str:
    """Of a volume or a network of this cluster: no other project's is ever called so."""
    return f"{manifest.name}-{manifest.id[:8]}_{name}"


def compose_name(name: str, manifest: Manifest) -> str:
    """What Compose calls this volume or network. Anyone may have taken that name."""
    return f"{manifest.compose_project}_{name}"


def compose_container_name(service: str, slot: int, manifest: Manifest) -> str:
    """Compose runs one container of a global service, whose slot is 0 here."""
    return f"{manifest.compose_project or manifest.name}-{service}-{slot or 1}"


def network_labels(cluster_id: str, stack: str) -> dict[str, str]:
    """Each stack has a network, and the project's own services have one."""
    return {CLUSTER: cluster_id, STACK: stack or "-"}


def container_name(task: Task, manifest: Manifest) -> str:
    """The unique name that it is created with."""
    return f"{manifest.name}.{slot_name(task)}.{task.id}"


def slot_name(task: Task) -> str:
    """`db.1`. The slot of a global service is its node."""
    return f"{task.service_name}.{task.slot or task.node_id[:8]}"


def slot_key(task: Task) -> str:
    """The value of the label SLOT."""
    return f"{task.service_id}.{task.slot or task.node_id}"


def slot_volume_key(slot: str, target: str) -> str:
    """Identifies a slot's anonymous volume at this path, in characters that a volume's name may have."""
    return f"{slot}.{zlib.crc32(target.encode()):08x}"
