"""Pulls the missing images that a node would pull differently from this command.

Nodes keep the DOCKER_AUTH_CONFIG of the shell that started the cluster, since it is stored nowhere. They also know only
the platform of a service's own image, while DOCKER_DEFAULT_PLATFORM applies to the images of its steps too.

An image that replaces another platform's is pulled before the update too. The update releases an old pin, and an engine
that is deleting that image also deletes the name that a simultaneous pull gives it.
"""

from collections.abc import Mapping
from pathlib import Path

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.images.pull_policy import never_pulled_images
from swarmtui.commands.local.images.transfer import (
    built_images,
    images_of_other_platforms,
    pull_images,
    service_images,
    used_images,
)
from swarmtui.datadir.host_info import host_environment, running_host
from swarmtui.engine.registry_login import image_registry, variable_logins
from swarmtui.project.cluster_file import ClusterFile


async def pull_before_nodes(context: Context, file: ClusterFile, cluster_directory: Path, *, quiet: bool) -> None:
    """Pull those images. A failure is only a note, because the node tries too, and the image may never be needed."""
    shell = context.place.environment
    if running_host(cluster_directory):
        images = images_to_pull_early(file, shell, host_environment(cluster_directory))
        images |= await images_of_other_platforms(context.place, file, _pulled_images(file))
    else:
        images = images_to_pull_early(file, shell, shell)
    try:
        await pull_images(context, file, images, "missing", quiet=quiet, may_fail=True)
    except CommandFailed as error:  # such as a missing docker command, which the nodes do not need
        context.out.show(Note(str(error)))


def images_to_pull_early(file: ClusterFile, shell: Mapping[str, str], node_shell: Mapping[str, str]) -> set[str]:
    own_logins = variable_logins(shell)
    node_logins = variable_logins(node_shell)
    images = set()
    for image in _pulled_images(file):
        registry = image_registry(image)
        has_other_login = own_logins.get(registry) != node_logins.get(registry)
        needs_default_platform = bool(file.default_platform) and image not in service_images(file)
        if has_other_login or needs_default_platform:
            images.add(image)
    return images


def _pulled_images(file: ClusterFile) -> set[str]:
    return used_images(file) - built_images(file) - never_pulled_images(file)
