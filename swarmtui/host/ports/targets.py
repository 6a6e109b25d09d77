"""Decides which tasks get the connections of a published port, and where each of them listens. Does no I/O."""

from collections.abc import Callable, Collection, Iterable

from msgspec import Struct

from swarmtui.objects.compose_containers import is_compose_container
from swarmtui.objects.health import awaits_first_check, is_running_but_not_healthy, is_unhealthy
from swarmtui.objects.records import Task
from swarmtui.objects.specs import PortConfig
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.states import TaskState
from swarmtui.wire.host_calls import Power


class PortTarget(Struct, frozen=True):
    """A task, and the local port at which it can be reached."""

    task: Task
    port: int

    @property
    def program_port(self) -> int:
        """The port on which the program listens. For a container, that is the one inside it."""
        inside = (config.target_port for config in self.task.status.ports if config.published_port == self.port)
        return next(inside, self.port)

    @property
    def is_starting(self) -> bool:
        """Whether the task's health check has no result yet, so that it may not be listening."""
        return awaits_first_check(self.task)

    @property
    def is_for_tasks_only(self) -> bool:
        """Whether it is still starting in place of a healthy task, so that callers from outside must not reach it.

        They expect the answers that its predecessor gave, and it may not have loaded its data yet. Other tasks may
        reach it, because it may need its peers to become healthy.
        """
        return self.is_starting and self.task.replaces_healthy


def select_targets(tasks: Iterable[Task], config: PortConfig) -> list[PortTarget]:
    """Return the healthy tasks in a stable order. If a Compose service has none, return its running containers.

    Compose does the same, because a health check may be broken, or may pass only after setup through this port.
    """
    healthy: list[PortTarget] = []
    running_containers: list[PortTarget] = []
    for task in sorted(tasks, key=lambda task: (task.slot, task.id)):
        if task.desired_state > TaskState.RUNNING:
            continue
        port = _local_port_of_task(task, config)
        if not port:
            continue
        target = PortTarget(task, port)
        if task.status.state is TaskState.RUNNING and not is_unhealthy(task):
            healthy.append(target)
        elif is_compose_container(task.spec) and is_running_but_not_healthy(task):
            running_containers.append(target)
    return healthy or running_containers


def select_unhealthy_targets(tasks: Iterable[Task], config: PortConfig) -> list[PortTarget]:
    """Return the tasks that are starting or unhealthy, except a stack's containers, which Docker does not serve."""
    targets = []
    for task in sorted(tasks, key=lambda task: (task.slot, task.id)):
        is_stack_container = task.spec.is_container and bool(stack_of(task.spec.container_spec.labels))
        if is_stack_container or not is_running_but_not_healthy(task):
            continue
        if port := _local_port_of_task(task, config):
            targets.append(PortTarget(task, port))
    return targets


def is_usable(power: Power | None) -> bool:
    """Whether a node in this state is running. Nodes on other machines (None) are assumed to be."""
    return power in (Power.RUNNING, None)


def started_tasks(tasks: Iterable[Task], power: Callable[[str], Power | None]) -> set[str]:
    """Return the IDs of the tasks whose program has been started, and has not ended or been killed with its node."""
    started = (task for task in tasks if TaskState.STARTING <= task.status.state <= TaskState.RUNNING)
    return {task.id for task in started if power(task.node_id) is not Power.KILLED}


def killed_tasks(tasks: Iterable[Task], started: Collection[str], power: Callable[[str], Power | None]) -> list[Task]:
    """Return those of the formerly `started` tasks that the user has ended, alone or with their node."""
    formerly_started = (task for task in tasks if task.id in started)
    return [task for task in formerly_started if task.status.ended_by_user or power(task.node_id) is Power.KILLED]


def _local_port_of_task(task: Task, config: PortConfig) -> int:
    """Return the task's local port, or 0 if it has none. During an update, an old task keeps its old target port."""
    task_config = next((port for port in task.ports if port.binding == config.binding), config)
    if task.spec.is_container:
        return next(
            (port.published_port for port in task.status.ports if port.target_port == task_config.target_port), 0
        )
    return task_config.target_port or task.status.port
