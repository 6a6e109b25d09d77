"""Identifies containers that follow Compose's rules: those from a Compose file that is not deployed as a stack.

Such a container is reused after a restart and keeps running while unhealthy. The engine also logs its output.
"""

from pathlib import PurePosixPath

from swarmtui.objects.records import Task
from swarmtui.objects.specs import TaskSpec
from swarmtui.objects.states import MountType

COMPOSE_LABEL = "swarmtui.compose"
NAME_LABEL = "swarmtui.container-name"  # the name that the container gets in the engine


def is_compose_container(spec: TaskSpec) -> bool:
    return spec.is_container and spec.container_spec.labels.get(COMPOSE_LABEL) == "true"


def keeps_running_while_unhealthy(task: Task) -> bool:
    """A process of a Compose file or Procfile follows this rule of Compose too, unless its label says otherwise."""
    if task.spec.is_container:
        return is_compose_container(task.spec)
    return task.follows_compose and task.spec.container_spec.labels.get(COMPOSE_LABEL) != "false"


def volumes_inside_binds(spec: TaskSpec) -> set[str]:
    """Return the paths of the anonymous volumes that a Compose file declares inside a bind mount."""
    mounts = spec.container_spec.mounts if is_compose_container(spec) else ()
    binds = {PurePosixPath("/", mount.target) for mount in mounts if mount.type is MountType.BIND}
    anonymous = (mount for mount in mounts if mount.type is MountType.VOLUME and not mount.source)
    paths = (PurePosixPath("/", mount.target) for mount in anonymous)
    return {str(path) for path in paths if not binds.isdisjoint(path.parents)}


def may_reuse_container(task: Task) -> bool:
    """Whether the slot's next task may reuse this task's container. Each run of a job gets a new one."""
    return is_compose_container(task.spec) and not task.job_iteration
