"""Counts the running tasks of a service and of the whole cluster.

A task runs if it says so, is wanted to, and its node is not down: what a node that went down last said of its tasks stays in
the store, and Docker does not count it either.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable

from swarmtui.objects.jobs import run_of, wanted_now
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.specs import ReplicatedJobMode, ReplicatedMode
from swarmtui.objects.states import NodeState, RestartCondition, TaskState

LOST = "lost"  # it ran, or was about to, on a node that is down
STOPPING = "stopping"  # it is not wanted any more, and has not ended


def down_nodes(nodes: Iterable[Node]) -> frozenset[str]:
    """The ids of those on which nothing runs, whatever was last said."""
    return frozenset(node.id for node in nodes if node.status.state is NodeState.DOWN)


def replica_counts(service: Service, own: Iterable[Task], down: Collection[str] = ()) -> tuple[int, int]:
    """How many tasks run, and how many are wanted (of a global service: the tasks that are to run)."""
    own = list(own)
    wanted_tasks = [task for task in own if task.desired_state <= TaskState.RUNNING and task.node_id not in down]
    running = sum(
        task.status.state is TaskState.RUNNING and task.desired_state is TaskState.RUNNING for task in wanted_tasks
    )
    if service.stopped:
        return running, 0
    if service.is_job:
        return running, wanted_now(service, run_of(service, own))
    if isinstance(service.mode, ReplicatedMode):
        return running, service.mode.replicas
    return running, sum(not task.status.state.is_terminal for task in wanted_tasks)


def listed_counts(service: Service, own: Iterable[Task], down: Collection[str] = ()) -> tuple[int, int]:
    """As Docker lists them: a replicated job wants as many tasks as may run at once, also when it has finished."""
    running, wanted = replica_counts(service, own, down)
    if isinstance(service.mode, ReplicatedJobMode) and not service.schedule and not service.stopped:
        return running, service.mode.max_concurrent or service.mode.replicas
    return running, wanted


def without_removed_slots(service: Service, own: Iterable[Task]) -> list[Task]:
    """Docker keeps the ended tasks of a slot after a scale down has removed it, and nothing marks them.

    So the slots without a wanted task count only as far as the replicas leave room for them."""
    own = list(own)
    if not isinstance(service.mode, ReplicatedMode) or service.stopped:
        return own
    slots = {task.slot for task in own if task.desired_state <= TaskState.RUNNING}
    newest = {task.slot: task for task in sorted(own, key=lambda task: task.spec_version) if task.slot not in slots}
    ended = [task for task in newest.values() if task.desired_state is TaskState.SHUTDOWN]
    ended.sort(key=lambda task: (may_be_final(task, service), task.spec_version), reverse=True)
    slots.update(task.slot for task in ended[: max(0, service.mode.replicas - len(slots))])
    return [task for task in own if task.slot in slots or not task.status.state.is_terminal]


def may_be_final(task: Task, service: Service) -> bool:
    """Whether the restart policy may leave this ended task as the last one of its slot."""
    policy = service.spec.task_template.restart_policy
    if policy.condition is RestartCondition.NONE or policy.max_attempts:
        return True
    return policy.condition is RestartCondition.ON_FAILURE and task.status.state is TaskState.COMPLETE


def completed_count(own: Iterable[Task]) -> int:
    """In how many slots of a service the work is done: the last task ended well, and no other is to come."""
    newest: dict[tuple[int, str], Task] = {}
    for task in own:
        slot = (task.slot, "" if task.slot else task.node_id)
        if slot not in newest or newest[slot].spec_version <= task.spec_version:
            newest[slot] = task
    return sum(
        task.status.state is TaskState.COMPLETE and task.desired_state is TaskState.SHUTDOWN for task in newest.values()
    )


def task_counts(tasks: Iterable[Task], down: Collection[str] = ()) -> dict[str, int]:
    """How many there are of each state, by its word in lower case; of those that have not ended, `lost` and `stopping`."""
    return dict(sorted(Counter(_word(task, down) for task in tasks).items()))


def _word(task: Task, down: Collection[str]) -> str:
    state = task.status.state
    if not state.is_terminal and task.node_id in down:
        return LOST
    if state is TaskState.RUNNING and task.desired_state > TaskState.RUNNING:
        return STOPPING
    return state.name.lower()
