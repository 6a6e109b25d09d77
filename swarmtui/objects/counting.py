"""Counts the running tasks of a service and of the whole cluster.

As in Docker, a task counts as running if both its state and its desired state are RUNNING and its node is not down. The
store keeps the last reported states of a down node's tasks.
"""

from collections import Counter
from collections.abc import Collection, Iterable

from swarmtui.objects.health import is_paused
from swarmtui.objects.jobs import desired_task_count, run_progress
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.account import Outlook, account_for_slots
from swarmtui.objects.specs import ReplicatedJobMode, ReplicatedMode
from swarmtui.objects.states import NodeState, TaskState

LOST = "lost"  # a live task on a node that is down
PAUSED = "paused"  # a task that the user has paused, alone or with its node
STOPPING = "stopping"  # a running task that should stop


def down_nodes(nodes: Iterable[Node]) -> frozenset[str]:
    """Return the IDs of the nodes that the managers have marked as down."""
    return frozenset(node.id for node in nodes if node.status.state is NodeState.DOWN)


def recorded_replica_counts(service: Service, tasks: Iterable[Task], down_ids: Collection[str] = ()) -> tuple[int, int]:
    """Return the numbers of running and desired tasks according to the records alone.

    `tasks` must all belong to the service. Those on the nodes in `down_ids` do not count as running.
    """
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
    """Return the numbers of running and desired tasks. A paused task does not count as running.

    `down` has the IDs of the nodes that the managers have marked down. `halted` nodes are known to be dead or paused,
    which the managers notice later or, without a quorum, never. Their tasks are still wanted, but do not run.
    """
    running, _ = recorded_replica_counts(service, (task for task in tasks if not is_paused(task)), {*down, *halted})
    _, desired = recorded_replica_counts(service, tasks, down)
    return running, desired


def docker_replica_counts(service: Service, tasks: Iterable[Task], down_ids: Collection[str] = ()) -> tuple[int, int]:
    """Like `recorded_replica_counts`, but with the desired count that Docker shows for a replicated job.

    That is the number of tasks that the job may run at once, even after it has finished.
    """
    running, desired = recorded_replica_counts(service, tasks, down_ids)
    if isinstance(service.mode, ReplicatedJobMode) and not service.schedule and not service.stopped:
        return running, service.mode.max_concurrent or service.mode.replicas
    return running, desired


def completed_slot_count(service: Service, tasks: Collection[Task]) -> int:
    """Count the slots whose task has done its work and will not be replaced."""
    if not any(task.status.state is TaskState.COMPLETE for task in tasks):
        return 0  # the usual case, which needs no accounts
    return sum(slot.has_ended and slot.outlook is Outlook.COMPLETED for slot in account_for_slots(service, tasks))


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
