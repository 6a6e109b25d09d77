"""Changes a project so that a temporary cluster shares no name, volume or network with the project's other clusters.

External networks and images stay shared. So do bind mounts, as far as `engine.one_writer` allows.
"""

from collections.abc import Collection
from pathlib import Path

import attrs

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.objects.compose_containers import NAME_LABEL
from swarmtui.objects.image_label import with_container
from swarmtui.objects.manifest import TEMPORARY_SUFFIX
from swarmtui.objects.networks import NetworkAttachment
from swarmtui.objects.specs import NAME_LENGTH_MAX, TESTED_PROJECT_LABEL, ContainerSpec, ServiceSpec, TaskSpec
from swarmtui.project.cluster_file import ClusterFile


def isolate_project(file: ClusterFile, project: Path, allowed_volumes: Collection[str]) -> ClusterFile:
    """Return the isolated project, whose directory is `project`. Raises CommandFailed for a shared volume."""
    allowed = (*file.allow_volumes, *allowed_volumes)
    _refuse_shared_volumes(file, allowed)
    services = {
        name: with_container(spec, _without_fixed_names(spec.task_template, file.compose_project or file.name))
        for name, spec in file.services.items()
    }
    return attrs.evolve(
        file,
        name=file.name[: NAME_LENGTH_MAX - len(TEMPORARY_SUFFIX)] + TEMPORARY_SUFFIX,
        services=services,
        allow_volumes=allowed,
        # No volume needs protection from the final cleanup. Those of processes are in the temporary directory, and a
        # shared one is kept anyway, because it does not have this cluster's label.
        protected_volumes=frozenset(),
        compose_project="",  # so that containers, volumes and networks are named after the cluster's ID
        base_directory=str(project),
    )


def shared_volumes(spec: ServiceSpec) -> set[str]:
    """Return the service's volumes that other clusters share. Processes never share volumes."""
    if not spec.task_template.is_container:
        return set()
    return {mount.source for mount in spec.task_template.container_spec.mounts if mount.external}


def _refuse_shared_volumes(file: ClusterFile, allowed: Collection[str]) -> None:
    """Raise CommandFailed if a container mounts a volume that other clusters share."""
    shared = {*shared_volumes(spec) for spec in file.services.values()}
    if refused := sorted(shared.difference(allowed)):
        raise CommandFailed(
            f"a test could change the data in volumes that are `external` or have a `name`: {', '.join(refused)}; "
            f"remove that key, or share them with allow_volumes={sorted(shared)!r}"
        )


def _without_fixed_names(task: TaskSpec, project: str) -> ContainerSpec:
    """Remove the fixed container and network names. A container's usual names still resolve as aliases."""
    container = task.container_spec
    labels = {key: value for key, value in container.labels.items() if key != NAME_LABEL}
    if task.is_container:
        labels[TESTED_PROJECT_LABEL] = project
    return attrs.evolve(container, labels=labels, networks=tuple(map(_without_network_name, container.networks)))


def _without_network_name(attachment: NetworkAttachment) -> NetworkAttachment:
    """Remove the network's fixed name, or service names would also resolve to other clusters' containers."""
    if attachment.network.external:
        return attachment
    return attrs.evolve(attachment, network=attrs.evolve(attachment.network, name=""))
