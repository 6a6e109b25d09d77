"""Queries the host and all nodes concurrently and summarizes the cluster's status.

The timeout is short, and is extended only while the answers do not yet show who leads (`health.managers.assessment`).
It is longest if not even the host answers, because the machine must then be busy. A silent manager is shown as the
leader sees it, and a worker as `unknown`. Only the host decides that a node is down, paused or stopped; without the
host, a refused connection counts as down.
"""

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

import attrs
import trio
from msgspec import Struct, field

from swarmtui.client.confirmed_records import read_confirmed
from swarmtui.client.errors import ClientError, NoQuorum, NotReached, TryAgain
from swarmtui.health.faults import faults_of_poll
from swarmtui.health.managers.assessment import Quorum as Quorum  # the public classes are re-exported
from swarmtui.health.managers.assessment import QuorumAssessment, assess_quorum
from swarmtui.health.managers.partitions import Cuts, cut_pairs, sorted_pairs
from swarmtui.health.status import ClusterStatus as ClusterStatus
from swarmtui.health.status import NodeStatus as NodeStatus
from swarmtui.health.status import ServiceStatus as ServiceStatus
from swarmtui.health.status import service_status
from swarmtui.objects.counting import down_nodes, task_counts
from swarmtui.objects.faults.fault_kinds import FaultKind
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.records import Node, Service, Task
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.wire.host_calls import TASK_POLL_WAIT_S, HostReport, NodePower, Power
from swarmtui.wire.node_calls import Consistency, GetStatus, ListRecords, NodeReport, Records
lazy from swarmtui.health.ports.troubles import port_trouble_text

if TYPE_CHECKING:  # the import is slow (TLS), and commands on a Docker swarm do not need it
    from swarmtui.client.routing.connections import NodeConnections

STATUS_TIMEOUT_S = 0.3  # how long to wait for the nodes once the leader is known
NO_LEADER_TIMEOUT_S = 1.3  # while the leader is undetermined
NO_ANSWER_TIMEOUT_S = 5.0  # while nothing has answered; on a busy machine handshakes can take seconds
NEXT_ANSWER_S = 0.1  # extra wait after each answer, because late answers tend to arrive together
OBJECTS_TIMEOUT_S = 2.0  # for listing the records, of which there may be many

_STATES_BY_POWER = {
    Power.KILLED: "down",
    Power.EXITED: "down",
    Power.REFUSED: "down",
    Power.STOPPED: "stopped",
    Power.PAUSED: "paused",
}
_STATES_WITHOUT_PROCESS = ("down", "stopped")


async def gather_status(connections: NodeConnections) -> tuple[ClusterStatus, Records | None, HostReport | None]:
    """Return the status, with the records and host report that it is based on. Raises NoHost if nothing is running."""
    responses = await _ask_all_nodes(connections)
    if not responses.reports and responses.host is None:
        error = connections.unreachable_error(len(connections.manifest.managers))
        if not isinstance(error, NoQuorum):
            raise error
    assessment = responses.assessment
    managers = [report for report in responses.reports.values() if report.raft_role]
    # Read the records from the leader, or else from the manager that has applied the most.
    best = max(
        managers, key=lambda report: (report.node_id == assessment.leader, report.applied, report.term), default=None
    )
    objects = None
    if best is not None:
        nodes = responses.host.nodes if responses.host is not None else ()
        running_nodes = [node for node in nodes if node.power is Power.RUNNING]  # the others' tasks count as lost
        read = partial(_read_records, connections, best, assessment)
        with suppress(ClientError):
            objects = await read_confirmed(read, running_nodes, connections.report, responses.reports)
    return _build_status(responses, objects, assessment), objects, responses.host


class _Responses(Struct):
    """The responses received so far. `reports` is keyed by node name."""

    manifest: Manifest
    reports: dict[str, NodeReport] = field(default_factory=dict)
    refused_ids: set[str] = field(default_factory=set)  # the IDs of the nodes that refused the connection
    host: HostReport | None = None

    @property
    def power_by_node(self) -> dict[str, NodePower]:
        return {power.node_id: power for power in self.host.nodes} if self.host is not None else {}

    @property
    def assessment(self) -> QuorumAssessment:
        """The leader and quorum. The host's report of stopped nodes takes precedence over refused connections."""
        if self.host:
            off = {id for id, power in self.power_by_node.items() if power.power is not Power.RUNNING}
        else:
            off = self.refused_ids
        managers = [node.id for node in self.manifest.managers]
        return assess_quorum(self.reports.values(), managers, off, self.refused_ids, self._unnoticed_cuts())

    def _unnoticed_cuts(self) -> Cuts:
        """Return the links that injected faults have cut, but only during slow motion.

        At normal speed the leader's report shows a cut within moments. In slow motion the leader notices it late or
        never, so the host's list of faults is used instead.
        """
        if self.host is None or not any(fault.kind == FaultKind.PACE for fault in self.host.faults):
            return ()
        managers = (node.id for node in self.manifest.managers)
        return cut_pairs(self.host.links, {}, managers, now=0.0)  # the host reports only the faults that are in force


async def _ask_all_nodes(connections: NodeConnections) -> _Responses:
    """Query the host and all nodes concurrently, waiting only as long as needed to determine the leader."""
    responses = _Responses(connections.manifest)
    begun = trio.current_time()
    async with open_unwrapping_nursery() as nursery:
        nursery.cancel_scope.deadline = begun + NO_ANSWER_TIMEOUT_S

        def update_deadline() -> None:
            if responses.assessment.quorum.known:
                timeout_s = STATUS_TIMEOUT_S
            elif responses.reports or responses.host:
                timeout_s = NO_LEADER_TIMEOUT_S
            else:
                timeout_s = NO_ANSWER_TIMEOUT_S
            if responses.host is None:
                timeout_s += TASK_POLL_WAIT_S
            nursery.cancel_scope.deadline = max(begun + timeout_s, trio.current_time() + NEXT_ANSWER_S)

        async def ask_node(node: NodeEntry) -> None:
            try:
                # Connect separately, to allow more time than the request's own connection timeout.
                await connections.link(node.name).caller(NO_ANSWER_TIMEOUT_S)
                answer = await connections.ask(node.name, GetStatus(), NO_ANSWER_TIMEOUT_S)
            except ClientError as error:
                if isinstance(error, NotReached) and error.refused:
                    responses.refused_ids.add(node.id)
                    update_deadline()
            else:
                if isinstance(answer, NodeReport):
                    responses.reports[node.name] = answer
                    update_deadline()

        async def ask_host() -> None:
            try:
                responses.host = await connections.host.report(NO_ANSWER_TIMEOUT_S)
            except ClientError:
                return  # the nodes' reports are enough
            update_deadline()

        nursery.start_soon(ask_host)
        for node in responses.manifest.nodes:
            nursery.start_soon(ask_node, node)
    return responses


async def _read_records(connections: NodeConnections, manager: NodeReport, assessment: QuorumAssessment) -> Records:
    """Read the nodes, services and tasks from a manager. Raises ClientError.

    Only a follower must confirm the read with a quorum. A leader has just reported that it has one, and without a
    leader nothing can be confirmed.
    """
    is_leader = manager.node_id == assessment.leader
    is_follower = assessment.quorum.held and not is_leader
    call = ListRecords((Node.TABLE, Service.TABLE, Task.TABLE), Consistency.VIEW if is_follower else Consistency.STALE)
    records = await connections.ask(manager.name, call, OBJECTS_TIMEOUT_S)
    if not isinstance(records, Records):
        raise TryAgain(f"{manager.name} did not send its records")
    if is_follower:
        return records
    return attrs.evolve(records, stale=not is_leader or bool(records.frozen))


def _build_status(responses: _Responses, objects: Records | None, assessment: QuorumAssessment) -> ClusterStatus:
    manifest = responses.manifest
    host = responses.host
    powers = responses.power_by_node
    records = objects.records if objects is not None else ()
    stored = {record.id: record for record in records if isinstance(record, Node)}
    tasks = [record for record in records if isinstance(record, Task)]
    services = [record for record in records if isinstance(record, Service)]
    names = {node.id: node.name for node in manifest.nodes}
    down = down_nodes(stored.values())
    halted = {id for id, power in powers.items() if power.power is not Power.RUNNING}
    paused = {id for id, power in powers.items() if power.power is Power.PAUSED}
    leader = next((report for report in responses.reports.values() if report.node_id == assessment.leader), None)
    published_ports = host.published if host is not None else ()
    link_faults = host.links if host else {}

    def status_of_node(node: NodeEntry) -> NodeStatus:
        report = responses.reports.get(node.name)
        power = powers.get(node.id)
        state = _node_state(node.id, report, power, responses, assessment)
        status = _node_status(node, report, state, power, stored.get(node.id))
        is_outside_raft = leader is not None and node.id not in dict((*leader.voters, *leader.learners))
        return attrs.evolve(
            status, removed=is_outside_raft and status.role == "manager" and status.state in _STATES_WITHOUT_PROCESS
        )

    return ClusterStatus(
        cluster=manifest.id,
        name=manifest.name,
        term=assessment.term,
        leader=next((node.name for node in manifest.nodes if node.id == assessment.leader), None),
        quorum=assessment.quorum,
        stale=objects is None or objects.stale,
        nodes=tuple(status_of_node(node) for node in manifest.nodes),
        services=tuple(
            service_status(service, tasks, down, halted)
            for service in sorted(services, key=lambda service: service.name)
        ),
        tasks=task_counts(tasks, down | (halted - paused), paused),
        faults=tuple(fault.command for fault in faults_of_poll(host, tasks, stored.values())),
        ports=tuple(port_trouble_text(port) for port in published_ports if port.trouble),
        cuts=sorted_pairs(cut_pairs(link_faults, names, (node.name for node in manifest.managers), now=0.0)),
    )


def _node_status(
    node: NodeEntry, report: NodeReport | None, state: str, power: NodePower | None, stored: Node | None
) -> NodeStatus:
    pid = None
    if report:
        pid = report.pid
    elif power and power.pid:
        pid = power.pid
    manager_report = report if report and report.raft_role else None
    return NodeStatus(
        name=node.name,
        id=node.id,
        address=node.address,
        pid=pid,
        role=str(stored.role if stored else node.role),
        state=state,
        term=manager_report.term if manager_report else None,
        commit=manager_report.commit if manager_report else None,
        applied=manager_report.applied if manager_report else None,
        last=manager_report.last if manager_report else None,
        availability=str(stored.spec.availability if stored else node.availability),
        status=str(stored.status.state) if stored else "unknown",
        disk=report.disk if report else "",
        refuses_writes=report is not None and report.refuses_writes,
        why=power.text if power is not None and power.power in (Power.EXITED, Power.REFUSED) else "",
        pre_vote=state == "candidate" and report is not None and report.raft_role == "pre-candidate",
    )


def _node_state(
    node_id: str,
    report: NodeReport | None,
    power: NodePower | None,
    responses: _Responses,
    assessment: QuorumAssessment,
) -> str:
    """Return the node's state for `status`, from the best evidence: the host, the node itself, or the others."""
    if power is not None and power.power in _STATES_BY_POWER:
        return _STATES_BY_POWER[power.power]
    if report is not None:
        role = report.raft_role or "worker"
        # Released versions show a pre-candidate as "candidate". `NodeStatus.pre_vote` tells them apart.
        return "candidate" if role == "pre-candidate" else role
    if node_id in responses.refused_ids:
        # If the host answered, it has not reported the node as off.
        return "down" if responses.host is None else "unknown"
    if node_id in assessment.heard:
        return "leader" if node_id == assessment.leader else "follower"
    return "unknown"
