"""Identifies containers that follow Compose's rules: those from a Compose file that is not deployed as a stack.

Such a container is reused after a restart and keeps running while unhealthy. The engine also logs its output.
"""

from __future__ import annotations

from swarmtui.objects.records import Task
from swarmtui.objects.specs import TaskSpec

COMPOSE_LABEL = "swarmtui.compose"
NAME_LABEL = "swarmtui.container-name"  # the name that the container gets in the engine


def is_compose_container(spec: TaskSpec) -> bool:
    return spec.is_container and spec.container_spec.labels.get(COMPOSE_LABEL) == "true"


def may_reuse_container(task: Task) -> bool:
    """Whether the slot's next task may reuse this task's container. Each run of a job gets a new one."""
    return is_compose_container(task.spec) and not task.job_iteration
