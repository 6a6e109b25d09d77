"""Turns all that is known about a cluster into one list of problems. The cluster is healthy if that list is empty.

`status`, the console, `up` and `stack deploy` show this list. They differ in the facts that they supply, and so do a
local cluster and a Docker swarm. Whether a problem also fails a command is decided in `readiness`.
"""

import enum
from collections.abc import Iterator, Mapping, Sequence

from msgspec import Struct

from swarmtui.health.faults import ActiveFault
from swarmtui.health.managers.manager_repair import (
    Repair,
    SwarmFacts,
    down_manager_repair,
    is_left_out,
    left_out_repair,
)
from swarmtui.health.managers.quorum import QuorumHealth, QuorumState
from swarmtui.health.managers.split import SwarmSide, describe_split, split_advice
from swarmtui.health.troubles import Trouble, TroubleKind, worst_first
from swarmtui.objects.faults.fault_kinds import traits_of
from swarmtui.objects.records import Node
from swarmtui.objects.states import Availability, NodeRole, NodeState
from swarmtui.util.natural_order import natural_sort_key
from swarmtui.wire.host_calls import HostReport, NodePower, Power

_SEE_NODES = "see: swarmtui node ls"


class ProblemKind(enum.StrEnum):
    """The kinds of problem, worst first. Scripts read the values."""

    STOPPING = "stopping"
    SPLIT = "split"  # the contexts of a Docker swarm follow different leaders
    QUORUM = "quorum"  # there is no leader, or that is not known
    WRITES_REFUSED = "writes-refused"
    SERVICE = "service"
    PAUSED_TASK = "paused-task"
    MANAGERS = "managers"  # some are down, but writes work
    MISSING_TASKS = "missing-tasks"
    NODE = "node"
    FAULT = "fault"


class Problem(Struct, frozen=True):
    """Something that is wrong. `cause` is a whole sentence, which names the subject."""

    kind: ProblemKind
    subject: str  # the name of a service or node, or "" for the whole cluster
    word: str  # its status word, such as `CRASHING`
    cause: str
    next_step: str

    def __str__(self) -> str:
        return f"{self.cause}; {self.next_step}"


class Replicas(Struct, frozen=True):
    """A service's task counts. `completed` tasks have finished successfully and will not run again."""

    service: str
    running: int
    wanted: int
    completed: int = 0
    is_job: bool = False  # a job is never reported as incomplete
    is_held: bool = False  # it stays stopped until `up` has applied the project's file
    is_left_out: bool = False  # an `up` has stopped it, or has not selected it

    @property
    def lacks_tasks(self) -> bool:
        return not self.is_job and self.running + self.completed < self.wanted


class HealthFacts(Struct, frozen=True, kw_only=True):
    """All that is known about a cluster. A Docker swarm has no host, faults or disk errors."""

    quorum: QuorumState
    nodes: Sequence[Node] = ()
    replicas: Sequence[Replicas] = ()
    troubles: Sequence[Trouble] = ()
    host: HostReport | None = None
    is_host_silent: bool = False
    faults: Sequence[ActiveFault] = ()
    disk_errors: Mapping[str, str] = {}  # by the node's name
    quorum_advice: str = ""  # how to restore a lost quorum
    is_stale: bool = False  # the services and tasks could not be read, or may be out of date
    swarm: SwarmFacts | None = None
    sides: Sequence[SwarmSide] = ()  # of a Docker swarm that has split


def find_problems(facts: HealthFacts) -> tuple[Problem, ...]:
    """Return the problems, worst first."""
    if facts.host is not None and facts.host.is_shutting_down:  # whatever else is missing has been stopped
        next_step = "once it is down, start it with: swarmtui up"
        return (Problem(ProblemKind.STOPPING, "", "STOPPING", "the cluster is stopping", next_step),)
    problems = [
        *_split(facts),
        *_quorum_problems(facts),
        *map(_trouble_problem, worst_first(facts.troubles)),
        *_missing_tasks(facts),
        *_silent_host(facts),
        *_dead_nodes(facts),
        *_disk_problems(facts),
        *(_fault_problem(fault) for fault in facts.faults if not fault.task),  # a paused task is its service's trouble
    ]
    return worst_problems_first(problems)


def worst_problems_first(problems: Sequence[Problem]) -> tuple[Problem, ...]:
    order = list(ProblemKind)
    return tuple(sorted(problems, key=lambda problem: order.index(problem.kind)))


def leaderless_swarm_problem(cause: str, next_step: str) -> Problem:
    """Return the only known problem of a Docker swarm without a leader, which supplies no facts."""
    return Problem(ProblemKind.QUORUM, "", QuorumHealth.NO_LEADER.value, cause, next_step)


def _split(facts: HealthFacts) -> Iterator[Problem]:
    if facts.sides:
        yield Problem(ProblemKind.SPLIT, "", "SPLIT", describe_split(facts.sides), split_advice(facts.sides))


def _quorum_problems(facts: HealthFacts) -> Iterator[Problem]:
    quorum = facts.quorum
    if quorum.health is not QuorumHealth.HEALTHY:
        kind = ProblemKind.MANAGERS if quorum.health.takes_writes else ProblemKind.QUORUM
        cause = f"managers: {quorum.description}"
        yield Problem(kind, "", quorum.health_label, cause, facts.quorum_advice or _SEE_NODES)
    if not quorum.health.takes_writes:
        return
    if quorum.refuses_writes:
        cause = "the leader refuses writes, because its disk has no room"
        yield Problem(ProblemKind.WRITES_REFUSED, "", "WRITES REFUSED", cause, "free some space")
    elif facts.is_stale:
        cause = "the present state of the tasks could not be read"
        yield Problem(ProblemKind.QUORUM, "", QuorumHealth.UNKNOWN.value, cause, "try again")


def _trouble_problem(trouble: Trouble) -> Problem:
    kind = ProblemKind.PAUSED_TASK if trouble.kind is TroubleKind.TASK_PAUSED else ProblemKind.SERVICE
    return Problem(kind, trouble.service, trouble.kind.value.upper(), trouble.text, trouble.see)


def _missing_tasks(facts: HealthFacts) -> Iterator[Problem]:
    """Yield a problem for each service that lacks tasks, unless a trouble says why."""
    troubled = {trouble.service for trouble in facts.troubles}
    selected_names = facts.host.selected_services if facts.host is not None else ()
    for counts in facts.replicas:
        name = counts.service
        if counts.is_held or (counts.is_left_out and name in selected_names):
            cause = f"up has not started {name} yet"
            yield Problem(ProblemKind.MISSING_TASKS, name, "NOT STARTED", cause, "if it has ended, run: swarmtui up")
        elif counts.lacks_tasks and name not in troubled:
            word = f"{counts.running}/{counts.wanted}"
            cause = f"{name} has {counts.running} of {counts.wanted} tasks running"
            yield Problem(ProblemKind.MISSING_TASKS, name, word, cause, f"see: swarmtui service ps {name}")


def _silent_host(facts: HealthFacts) -> Iterator[Problem]:
    """The nodes end with the host, so it matters only while they work."""
    if facts.is_host_silent and facts.quorum.health.takes_writes:
        cause = "the host process does not respond, so it forwards no connection"
        next_step = "if it is paused, send SIGCONT to the PID in .swarmtui/host.json"
        yield Problem(ProblemKind.NODE, "", "HOST SILENT", cause, next_step)


def _dead_nodes(facts: HealthFacts) -> Iterator[Problem]:
    """Yield a problem for each needed node that is down, unless an injected fault says why."""
    if facts.quorum_advice:  # that names the nodes, and the advice for a single node may need a quorum
        return
    powers = {power.node_id: power for power in facts.host.nodes} if facts.host is not None else {}
    faulted_names = {*fault.nodes for fault in facts.faults if traits_of(fault.kind).is_harmful}
    for node in sorted(facts.nodes, key=lambda node: natural_sort_key(node.name)):
        if node.name in faulted_names or not _is_needed(node, facts):
            continue
        power = powers.get(node.id)
        if power is not None and power.power is not Power.RUNNING:  # the host knows this before the managers do
            yield _ended_node_problem(power)
        elif node.status.state is NodeState.DOWN:
            yield _down_node_problem(node, facts)


def _down_node_problem(node: Node, facts: HealthFacts) -> Problem:
    cause = f"{node.name} is down: {node.status.message or 'it does not answer'}"
    if facts.swarm is not None and is_left_out(node):
        repair = left_out_repair(node, facts.swarm)
    elif node.role is not NodeRole.MANAGER:
        repair = Repair(cause, f"bring it back or, if it is not needed, use: swarmtui drain {node.name}")
    elif facts.swarm is not None:
        repair = down_manager_repair(node, cause, facts.nodes, facts.swarm)
    else:
        repair = Repair(cause, "bring it back, or replace it")
    return Problem(ProblemKind.NODE, node.name, "DOWN", repair.cause, repair.next_step)


def _is_needed(node: Node, facts: HealthFacts) -> bool:
    """Whether the node should run. A drained worker need not, nor a manager that a recovery has left out."""
    if node.role is NodeRole.MANAGER:
        managers = sum(other.role is NodeRole.MANAGER for other in facts.nodes)
        if facts.host is None and managers == facts.quorum.voters:
            return True  # a manager of a Docker swarm can vote while it is down and runs no task
        return facts.quorum.health is not QuorumHealth.HEALTHY
    return node.spec.availability is not Availability.DRAIN


def _ended_node_problem(power: NodePower) -> Problem:
    reason, advice = power.problem_and_advice
    cause = f"{power.name} is down: {reason or power.power}"
    return Problem(ProblemKind.NODE, power.name, "DOWN", cause, advice or f"start it with: swarmtui start {power.name}")


def _disk_problems(facts: HealthFacts) -> Iterator[Problem]:
    for name, error in facts.disk_errors.items():
        yield Problem(ProblemKind.NODE, name, "CANNOT WRITE", error, f"see: swarmtui explain {name}")


def _fault_problem(fault: ActiveFault) -> Problem:
    next_step = "heal it with: swarmtui heal"
    traits = traits_of(fault.kind)
    if traits.is_power:
        return Problem(ProblemKind.FAULT, " ".join(fault.nodes), traits.word, fault.text, next_step)
    return Problem(ProblemKind.FAULT, "", traits.word, fault.summary, next_step)
