"""Finds the volumes whose driver or options Docker would ignore. No I/O.

Docker applies them only when it creates a volume on a node. A node that already has one of that name keeps using it.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any

from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.volumes import NodeVolumes
from swarmtui.objects.local_volumes import VolumeCopy
from swarmtui.objects.records import Node

Volumes = Mapping[str, VolumeCopy]  # by name


def wanted_volumes(specs: Iterable[Mapping[str, Any]]) -> Volumes:
    """Return the volumes that these unredacted specs of a stack would create. An external volume has no labels."""
    volumes = {}
    for spec in specs:
        for mount in JsonFields(spec)["TaskTemplate"]["ContainerSpec"].object_list("Mounts"):
            driver = mount["VolumeOptions"]["DriverConfig"]
            if mount.text("Type") == "volume" and mount.text("Source") and mount["VolumeOptions"].mapping("Labels"):
                volumes[mount.text("Source")] = VolumeCopy(driver.text("Name") or "local", driver.mapping("Options"))
    return volumes


def ignored_option_hazards(
    wanted: Volumes, deployed: Volumes, found: NodeVolumes, nodes: Collection[Node]
) -> Iterator[Hazard]:
    """Go by what the nodes have. For a node that has not been asked, go by what the stack has `deployed`."""
    has_unasked_nodes = any(node.id not in found for node in nodes)
    for name, volume in sorted(wanted.items()):
        copies = {node.name: found[node.id][name] for node in nodes if name in found.get(node.id, ())}
        if keepers := sorted(node for node, copy in copies.items() if not _is_same(copy, volume)):
            problem = (
                f"volume {name} has another driver or other options on {', '.join(keepers)}, and Docker keeps them"
            )
        elif has_unasked_nodes and deployed.get(name, volume) != volume:
            problem = (
                f"volume {name} has a new driver or new options, but a node that has the volume keeps the old ones"
            )
        else:
            continue
        yield Hazard(problem, "give the volume a new name, and copy its data there")


def _is_same(copy: VolumeCopy, wanted: VolumeCopy) -> bool:
    """A node reports a plugin with its tag. It has no options for a volume that was created through another node."""
    if copy.driver.removesuffix(":latest") != wanted.driver.removesuffix(":latest"):
        return False
    return copy.options == wanted.options or (copy.driver != "local" and not copy.options)
