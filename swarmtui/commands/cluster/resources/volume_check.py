"""Checks the volumes that a file declares before `up` or `stack deploy` changes anything."""

from collections.abc import Iterable
from pathlib import Path

from swarmtui.commands.framework.place import Place
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import MountType
lazy from swarmtui.commands.cluster.resources.declared_volumes import find_volume_problems
lazy from swarmtui.commands.interactive.one_off import first_node_environment


async def find_declared_volume_problems(
    place: Place, services: Iterable[ServiceSpec], project: Path, manifest: Manifest | None
) -> tuple[list[str], list[str]]:
    """Return an error for each missing external volume, and warnings about changed driver options."""
    templates = (service.task_template for service in services if service.task_template.is_container)
    all_mounts = (mount for template in templates for mount in template.container_spec.mounts)
    mounts = {
        (mount.source, mount.external): mount for mount in all_mounts if mount.type is MountType.VOLUME and mount.source
    }
    if not mounts:
        return [], []
    env = first_node_environment(project, manifest, place.environment)
    return await find_volume_problems(place, mounts.values(), env)
