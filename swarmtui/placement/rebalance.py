"""Plans which running tasks to replace on other nodes to even out a service.

Each step takes a task from the fullest node and asks where the scheduler would put it. The task moves only if the
spread becomes more even, so a difference of one task is left alone and a second rebalance does nothing.
"""

from collections import Counter
from collections.abc import Iterable, Sequence

import attrs

from swarmtui.objects.constraints import node_attribute
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Move, Node, Service, Task
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.objects.states import TaskState
from swarmtui.placement.choice import best_node, spread_keys
from swarmtui.placement.filters import is_available
from swarmtui.placement.node_usage import ClusterUsage, cluster_usage

MOVES_MAX = 1000  # per rebalance, because the moves are stored in the service's record


def why_no_rebalance(service: Service) -> str:
    """Return why the service cannot be rebalanced now, or "" if it can."""
    name = service.name
    update = service.update_status
    if not isinstance(service.mode, ReplicatedMode):
        return f"{name} is not a replicated service: its tasks stay on their nodes"
    if update is not None and (update.state.is_under_way or update.state.is_paused):
        return f"the update of {name} has not finished ({update.state}); see swarmtui service ps {name}"
    return ""


def plan_moves(
    service: Service, nodes: Iterable[Node], tasks: Sequence[Task], now: float, moves_max: int = MOVES_MAX
) -> tuple[Move, ...]:
    """Plan the moves that even out a service. `tasks` must include all services' tasks. Tasks on a paused node stay."""
    usage = cluster_usage(nodes, tasks)
    movable: dict[str, list[Task]] = {}  # by node ID, lowest slot first
    service_tasks = [task for task in tasks if task.service_id == service.id]
    for task in sorted(service_tasks, key=lambda task: task.slot):
        node_usage = usage.nodes.get(task.node_id)
        is_running = task.status.state is TaskState.RUNNING and task.desired_state is TaskState.RUNNING
        if not is_running or node_usage is None:
            continue
        if is_available(node_usage.node) and matches_spec(task, service, node_usage.node):
            movable.setdefault(task.node_id, []).append(task)
    balance = _Balance(sample_task(service), usage, now)
    moves: list[Move] = []
    has_moved = True
    while has_moved:  # one move can make another worthwhile
        has_moved = False
        sources = [node_id for node_id, node_tasks in movable.items() if node_tasks]
        while sources and len(moves) < moves_max:
            source = max(sources, key=balance.task_counts)
            if move := balance.move(movable[source][-1]):
                moves.append(move)
                movable[source].pop()
                has_moved = True
            if move is None or not movable[source]:
                sources.remove(source)
    return tuple(moves)


def sample_task(service: Service) -> Task:
    """Build a task from the service's current spec, to test against the filters."""
    return Task(
        id="",
        service_id=service.id,
        service_name=service.name,
        spec=service.spec.task_template,
        service_spec_version=service.spec_version,
    )


class _Balance:
    """Counts one service's tasks on each node, and in each group of nodes that it is spread over."""

    def __init__(self, sample: Task, usage: ClusterUsage, now: float) -> None:
        self._sample = sample
        self._usage = usage
        self._now = now
        # A group is a path such as (zone,), (zone, rack) or (zone, rack, node ID). Each node is in one per level.
        self._groups: dict[str, list[tuple[str, ...]]] = {}
        self._counts: Counter[tuple[str, ...]] = Counter()
        for node_id, node_usage in usage.nodes.items():
            labels = [node_attribute(node_usage.node, key) or "" for key in spread_keys(sample)]
            path = (*labels, node_id)
            self._groups[node_id] = [path[: depth + 1] for depth in range(len(path))]
            self._adjust_counts(node_id, node_usage.active_task_count(sample.service_id))

    def _adjust_counts(self, node_id: str, delta: int) -> None:
        for group in self._groups[node_id]:
            self._counts[group] += delta

    def task_counts(self, node_id: str) -> list[int]:
        """Return the task counts from the node's outermost group down to the node, such as [zone, rack, node]."""
        return [self._counts[group] for group in self._groups[node_id]]

    def move(self, task: Task) -> Move | None:
        """Find a better node for the task, update the counts and return the move. Return None if there is none."""
        self._usage.drop(task.id)
        self._adjust_counts(task.node_id, -1)
        best = best_node(self._sample, list(self._usage.nodes.values()), self._now)
        target = task.node_id
        if best is not None and self.task_counts(best.node.id) < self.task_counts(task.node_id):
            target = best.node.id
        self._usage.put(attrs.evolve(task, node_id=target))
        self._adjust_counts(target, 1)
        return None if target == task.node_id else Move(task.slot, task.id, target)
