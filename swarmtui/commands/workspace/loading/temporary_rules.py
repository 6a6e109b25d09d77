"""Keeps commands from applying files to a temporary cluster that would lead it to the development cluster's data.

Only `swarmtui.start` can adapt a project's files, because only it knows the test's variables and the replaced ports.
"""

from collections.abc import Iterable

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import ServiceSpec


def refuse_project_files(cluster: Manifest | None) -> None:
    """Raise CommandFailed if the cluster is temporary."""
    if cluster is not None and cluster.is_temporary:
        raise CommandFailed(
            f"{cluster.name} is a temporary cluster, and the project's files have the ports, volumes and networks of "
            "the development cluster; use `run` or `exec` with one of its services, "
            "or pass the services and profiles to swarmtui.start"
        )


def refuse_shared_names(cluster: Manifest, stack: Iterable[ServiceSpec]) -> None:
    """Raise CommandFailed if the cluster is temporary, and the stack would use another cluster's volume or network."""
    containers = [spec.task_template.container_spec for spec in stack if spec.task_template.is_container]
    networks = (attachment.network for container in containers for attachment in container.networks)
    shared = {f"the volume {mount.source}" for container in containers for mount in container.mounts if mount.external}
    shared |= {f"the network {network.name}" for network in networks if network.name and not network.external}
    if cluster.is_temporary and shared:
        raise CommandFailed(
            f"{cluster.name} is a temporary cluster, and the stack would share {', '.join(sorted(shared))} "
            "with other clusters; remove the key `name` or `external`"
        )
