"""Counts the running tasks of a service and of the whole cluster.

As in Docker, a task counts as running if both its state and its desired state are RUNNING and its node is not down. The
store keeps the last reported states of a down node's tasks.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable

from swarmtui.objects.health import is_paused
from swarmtui.objects.jobs import desired_task_count, run_progress
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.specs import ReplicatedJobMode, ReplicatedMode
from swarmtui.objects.states import NodeState, RestartCondition, TaskState

LOST = "lost"  # a live task on a node that is down
PAUSED = "paused"  # a task that the user has paused, alone or with its node
STOPPING = "stopping"  # a running task that should stop


def down_nodes(nodes: Iterable[Node]) -> frozenset[str]:
    return frozenset(node.id for node in nodes if node.status.state is NodeState.DOWN)


def replica_counts(service: Service, tasks: Iterable[Task], down_ids: Collection[str] = ()) -> tuple[int, int]:
    """Return the numbers of running and desired tasks. `tasks` must all belong to the service."""
    tasks = list(tasks)
    wanted_tasks = [task for task in tasks if task.desired_state <= TaskState.RUNNING and task.node_id not in down_ids]
    running = sum(
        task.status.state is TaskState.RUNNING and task.desired_state is TaskState.RUNNING for task in wanted_tasks
    )
    if service.stopped:
        return running, 0
    if service.is_job:
        return running, desired_task_count(service, run_progress(service, tasks))
    if isinstance(service.mode, ReplicatedMode):
        return running, service.mode.replicas
    return running, sum(not task.status.state.is_terminal for task in wanted_tasks)


def count_replicas(
    service: Service, tasks: Collection[Task], down: Collection[str], halted: Collection[str]
) -> tuple[int, int]:
    """Return the numbers of running and wanted tasks. A paused task does not run.

    `down` has the IDs of the nodes that the managers have marked down. `halted` nodes are known to be dead or paused,
    which the managers notice later or, without a quorum, never. Their tasks are still wanted, but do not run.
    """
    running, _ = replica_counts(service, (task for task in tasks if not is_paused(task)), {*down, *halted})
    _, wanted = replica_counts(service, tasks, down)
    return running, wanted


def docker_replica_counts(service: Service, tasks: Iterable[Task], down_ids: Collection[str] = ()) -> tuple[int, int]:
    """Like `replica_counts`, but as in Docker a replicated job's desired count is its concurrency, even when done."""
    running, wanted = replica_counts(service, tasks, down_ids)
    if isinstance(service.mode, ReplicatedJobMode) and not service.schedule and not service.stopped:
        return running, service.mode.max_concurrent or service.mode.replicas
    return running, wanted


def without_removed_slots(service: Service, tasks: Iterable[Task]) -> list[Task]:
    """Return the tasks, leaving out finished ones in slots that a scale-down removed.

    A slot without a live task is kept only if it is needed to reach the number of replicas.
    """
    tasks = list(tasks)
    if not isinstance(service.mode, ReplicatedMode) or service.stopped:
        return tasks
    slots = {task.slot for task in tasks if task.desired_state <= TaskState.RUNNING}
    newest = {task.slot: task for task in sorted(tasks, key=lambda task: task.spec_version) if task.slot not in slots}
    ended = [task for task in newest.values() if task.desired_state is TaskState.SHUTDOWN]
    ended.sort(key=lambda task: (may_stay_unreplaced(task, service), task.spec_version), reverse=True)
    slots.update(task.slot for task in ended[: max(0, service.mode.replicas - len(slots))])
    return [task for task in tasks if task.slot in slots or not task.status.state.is_terminal]


def may_stay_unreplaced(task: Task, service: Service) -> bool:
    """Whether the restart policy may leave this finished task without a replacement."""
    policy = service.spec.task_template.restart_policy
    if policy.condition is RestartCondition.NONE or policy.max_attempts:
        return True
    return policy.condition is RestartCondition.ON_FAILURE and task.status.state is TaskState.COMPLETE


def has_used_restart_attempts(task: Task) -> bool:
    """Whether the slot has had `max_attempts` restarts. It gets no more, unless some are outside the window."""
    return 0 < task.spec.restart_policy.max_attempts <= task.restarts


def is_last_attempt(task: Task) -> bool:
    """Whether the restart policy certainly gives the slot no other task if this one fails."""
    policy = task.spec.restart_policy
    return policy.condition is RestartCondition.NONE or (has_used_restart_attempts(task) and not policy.window_ns)


def completed_slot_count(tasks: Iterable[Task]) -> int:
    """Count the slots whose last task completed successfully and will not be replaced."""
    newest: dict[tuple[int, str], Task] = {}
    for task in tasks:
        slot = (task.slot, "" if task.slot else task.node_id)
        if slot not in newest or newest[slot].spec_version <= task.spec_version:
            newest[slot] = task
    return sum(
        task.status.state is TaskState.COMPLETE and task.desired_state is TaskState.SHUTDOWN for task in newest.values()
    )


def task_counts(
    tasks: Iterable[Task], down_ids: Collection[str] = (), paused_ids: Collection[str] = ()
) -> dict[str, int]:
    """Count tasks by lowercase state name, with the additional states `lost`, `paused` and `stopping`."""
    return dict(sorted(Counter(_state_name(task, down_ids, paused_ids) for task in tasks).items()))


def _state_name(task: Task, down_ids: Collection[str], paused_ids: Collection[str]) -> str:
    state = task.status.state
    if not state.is_terminal and task.node_id in down_ids:
        return LOST
    if task.status.paused_at or (state is TaskState.RUNNING and task.node_id in paused_ids):
        return PAUSED
    if state is TaskState.RUNNING and task.desired_state > TaskState.RUNNING:
        return STOPPING
    return state.name.lower()
