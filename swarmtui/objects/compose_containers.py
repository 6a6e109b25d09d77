"""Identifies containers that follow Compose's rules: those of a Compose file that is not deployed as a stack.

Such a container is reused by a restart, keeps running while it is unhealthy, and is logged by the engine too.
"""

from __future__ import annotations

from swarmtui.objects.records import Task
from swarmtui.objects.specs import TaskSpec

COMPOSE_LABEL = "swarmtui.compose"
NAME_LABEL = "swarmtui.container-name"


def follows_compose(spec: TaskSpec) -> bool:
    return spec.is_container and spec.container_spec.labels.get(COMPOSE_LABEL) == "true"


def keeps_container(task: Task) -> bool:
    """Whether the slot's next task may reuse this task's container. Each run of a job gets a new one."""
    return follows_compose(task.spec) and not task.job_iteration
