"""Presents a Docker swarm as the records and status that the listing, health and waiting code reads."""

import math

import trio

from swarmtui.client.status import ClusterStatus, NodeStatus
from swarmtui.commands.framework.effects import TargetView
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.snapshot import Snapshot
from swarmtui.health.managers.assessment import Quorum
from swarmtui.objects.records import Node, Task
from swarmtui.objects.states import NodeState
from swarmtui.util.natural_order import natural_sort_key
from swarmtui.wire.node_calls import Consistency, Records

PAUSE_FACTOR = 3  # the pause between reads, as a multiple of the last read's duration
PAUSE_MAX_S = 2.0


class SwarmReader:
    """A `StateReader`. Docker answers reads only through its leader, so no result is stale.

    It pauses between reads, and longer after a slow one, so that a polling command does not keep the swarm busy.
    """

    def __init__(self, swarm: DockerSwarm) -> None:
        self._swarm = swarm
        self._next_read_at = -math.inf

    async def records(
        self, *tables: str, consistency: Consistency = Consistency.VIEW, service_id: str = "", node_id: str = ""
    ) -> Records:
        await trio.sleep_until(self._next_read_at)
        began = trio.current_time()
        task_selection = [service_id] if service_id else Task.TABLE in tables  # one service's tasks, all, or none
        snapshot = await self._swarm.snapshot(tasks=task_selection)
        now = trio.current_time()
        self._next_read_at = now + min(PAUSE_MAX_S, PAUSE_FACTOR * (now - began))
        tasks = (task for task in snapshot.tasks if node_id in ("", task.node_id))
        # Docker reports no log index and no term.
        return Records(0, 0, False, (*snapshot.nodes, *snapshot.services, *tasks), node=self._swarm.node_id)

    async def status(self) -> ClusterStatus:
        return (await read_view(self._swarm, tasks=False)).status


async def read_view(swarm: DockerSwarm, *, tasks: bool) -> TargetView:
    """Read the swarm as a view, with or without its tasks. The view's status covers only the nodes and the quorum."""
    snapshot = await swarm.snapshot(tasks=tasks)
    return TargetView(status_of_nodes(swarm, snapshot), snapshot.nodes, snapshot.services, snapshot.tasks)


def status_of_nodes(swarm: DockerSwarm, snapshot: Snapshot) -> ClusterStatus:
    quorum = snapshot.quorum
    nodes = tuple(
        _node_status(node, snapshot) for node in sorted(snapshot.nodes, key=lambda node: natural_sort_key(node.name))
    )
    leader = quorum.leader.name if quorum.leader else None
    # A leader that has just stepped down can still list the nodes, with all managers reachable and none leading.
    is_held = quorum.is_held and leader is not None
    return swarm_status(swarm, Quorum(quorum.total, quorum.majority, quorum.reachable, is_held), leader, nodes)


def swarm_status(
    swarm: DockerSwarm, quorum: Quorum, leader: str | None = None, nodes: tuple[NodeStatus, ...] = ()
) -> ClusterStatus:
    """Build a cluster status with term 0, because Docker reports no term."""
    return ClusterStatus(swarm.cluster_id, swarm.context, 0, leader, quorum, not quorum.held, nodes, (), {}, ())


def _node_status(node: Node, snapshot: Snapshot) -> NodeStatus:
    manager = snapshot.quorum.find_manager(node.id)
    if manager is not None and manager.reachability == "reachable":
        state = "leader" if manager.is_leader else "follower"
    elif manager is None and node.status.state is NodeState.READY:
        state = "worker"
    else:
        state = "down" if node.status.state is NodeState.DOWN else "unknown"
    return NodeStatus(
        name=node.name,
        id=node.id,
        address=manager.address if manager else node.status.address,
        pid=None,
        role="manager" if manager else "worker",
        state=state,
        term=None,
        commit=None,
        applied=None,
        last=None,
        availability=str(node.spec.availability),
        status=str(node.status.state),
    )
