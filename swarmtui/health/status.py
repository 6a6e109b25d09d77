"""Describes what a poll of the cluster found. The classes are public, and have the fields of the JSON output."""

from collections.abc import Collection, Iterable

import attrs

from swarmtui.health.managers import quorum
from swarmtui.health.managers.assessment import Quorum
from swarmtui.health.managers.connectivity import Connectivity
from swarmtui.health.managers.quorum import PRE_VOTE
from swarmtui.objects.counting import completed_slot_count, count_replicas, down_nodes, task_counts
from swarmtui.objects.jobs import describe_job, run_progress
from swarmtui.objects.records import Node, Service, Task

LIVE_MANAGER_STATES = ("leader", "follower", "candidate")  # what `status` shows for a voting manager that responds


@attrs.frozen
class NodeStatus:
    """One node's status. `state` is leader, follower, candidate, learner, worker, down, paused, stopped or unknown.
    `disk` says why its disk rejects writes, and is otherwise empty."""

    name: str
    id: str
    address: str
    pid: int | None
    role: str
    state: str
    term: int | None
    commit: int | None
    applied: int | None
    last: int | None
    availability: str
    status: str
    disk: str = ""
    why: str = ""  # why the node is not running, according to the host
    pre_vote: bool = False  # the `candidate` only asks whether it would win, and has not raised its term
    removed: bool = False  # a manager that is off and, as the leader knows, no member of the Raft cluster
    refuses_writes: bool = False  # as the leader, it would refuse new data because of `disk`

    @property
    def state_name(self) -> str:
        """The state as people read it. A candidate has raised its term (Raft paper, 5.2); a pre-vote has not."""
        return PRE_VOTE if self.pre_vote else self.state


@attrs.frozen
class ServiceStatus:
    name: str
    running: int
    wanted: int
    stopped: bool = False  # stopped by the user
    completed: int = 0  # tasks that finished successfully and will not be restarted
    job: str = ""  # a description of a job's progress; "" for other services


@attrs.frozen
class ClusterStatus:
    """The fields of `swarmtui status --format json`. `ports` lists problems with published ports, and `cuts` the
    pairs of nodes whose link is cut in either direction."""

    cluster: str
    name: str
    term: int
    leader: str | None
    quorum: Quorum
    stale: bool
    nodes: tuple[NodeStatus, ...]
    services: tuple[ServiceStatus, ...]
    tasks: dict[str, int]
    faults: tuple[str, ...]
    ports: tuple[str, ...] = ()
    cuts: tuple[tuple[str, ...], ...] = ()


def service_status(
    service: Service, tasks: Collection[Task], down: Collection[str], halted: Collection[str] = ()
) -> ServiceStatus:
    """Count a service's tasks. See `count_replicas` for `down` and `halted`."""
    service_tasks = [task for task in tasks if task.service_id == service.id]
    counts = count_replicas(service, service_tasks, down, halted)
    if service.is_job:
        run = run_progress(service, service_tasks)
        return ServiceStatus(service.name, *counts, service.stopped, run.completed, describe_job(service, run))
    return ServiceStatus(service.name, *counts, service.stopped, completed_slot_count(service, service_tasks))


def with_counts(
    status: ClusterStatus, nodes: Iterable[Node], services: Iterable[Service], tasks: Collection[Task]
) -> ClusterStatus:
    """Complete a status with the counts of services and tasks that were read from its leader separately."""
    down = down_nodes(nodes)
    counts = tuple(service_status(service, tasks, down) for service in services)
    return attrs.evolve(status, stale=not status.quorum.held, services=counts, tasks=task_counts(tasks, down))


def is_node_ready(node: NodeStatus) -> bool:
    """Whether the node is stored as ready and also responds, since the stored status may predate a power cut."""
    return node.status == "ready" and node.state in (*LIVE_MANAGER_STATES, "learner", "worker")


def quorum_from_status(status: ClusterStatus) -> quorum.QuorumState:
    counted = status.quorum
    has_candidate = any(node.state == "candidate" for node in status.nodes)
    refuses_writes = any(node.refuses_writes for node in status.nodes if node.name == status.leader)
    connectivity = connectivity_from_status(status)
    return quorum.QuorumState(
        counted.voters, counted.reachable, counted.held, counted.known, has_candidate, refuses_writes, connectivity
    )


def connectivity_from_status(status: ClusterStatus) -> Connectivity:
    """Return the connectivity of the working voters.

    A voter that the leader cannot reach although no link is cut, as on a lossy link, is left out.
    """
    live_managers = [node for node in status.nodes if node.role == "manager" and node.state in LIVE_MANAGER_STATES]
    names = frozenset(node.name for node in live_managers)
    cuts = frozenset(map(frozenset, status.cuts))
    connectivity = Connectivity(names, status.quorum.needed, cuts, status.leader or "")
    uncut_voters = connectivity.reached_by(connectivity.leader)
    # The status says only how many voters the leader cannot reach. Candidates come first: they have not heard from it.
    unreached_count = max(0, len(uncut_voters) - status.quorum.reachable)
    uncut_peers = uncut_voters - {connectivity.leader}
    suspects = [node for node in live_managers if node.name in uncut_peers]
    suspects.sort(key=lambda node: node.state != "candidate")
    return connectivity.without([node.name for node in suspects[:unreached_count]])
