"""The labels and names of a cluster's containers, networks and volumes.

Imports little: whoever removes containers is in a hurry.
"""

from __future__ import annotations

import zlib
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from swarmtui.objects.manifest import Manifest
    from swarmtui.objects.records import Task

CLUSTER, NODE, RUN, TASK = "swarmtui.cluster", "swarmtui.node", "swarmtui.run", "swarmtui.task"
STACK = "swarmtui.stack"  # of a network: whose it is
SLOT = "swarmtui.slot"  # of a container that the next task of its slot may reuse
SERVICE = "swarmtui.service"  # for people


def own_name(name: str, manifest: Manifest) -> str:
    """Of a volume or a network of this cluster: no other project's is ever called so."""
    return f"{manifest.name}-{manifest.id[:8]}_{name}"


def network_labels(cluster_id: str, stack: str) -> dict[str, str]:
    """Each stack has a network, and the project's own services have one."""
    return {CLUSTER: cluster_id, STACK: stack or "-"}


def container_name(task: Task, manifest: Manifest) -> str:
    """What `docker ps` shows."""
    return f"{manifest.name}.{slot_name(task)}.{task.id}"


def slot_name(task: Task) -> str:
    """`db.1`. The slot of a global service is its node."""
    return f"{task.service_name}.{task.slot or task.node_id[:8]}"


def slot_volume_key(slot: str, target: str) -> str:
    """Identifies a slot's anonymous volume at this path, in characters that a volume's name may have."""
    return f"{slot}.{zlib.crc32(target.encode()):08x}"
