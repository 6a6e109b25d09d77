"""`cluster.nodes`: lists, updates, promotes, demotes, adds and removes nodes.

A promotion or demotion only writes the desired role to the node's record (`spec.role`). The leader's role manager then
changes the Raft membership and the current role (`role`). It does so without the client, so every wait here can safely
be cancelled.

As in Docker, a demotion that would lose the quorum is refused before anything is written. The role manager checks again
before it acts, because a manager may have failed in the meantime.
"""

import builtins
from collections.abc import Callable, Mapping
from typing import Protocol

import attrs
import trio

from swarmtui.client.changes import change_spec
from swarmtui.client.errors import NoHost, NoLeader, NoQuorum, NotReached, Refused, Unknown
from swarmtui.client.status import ClusterStatus
from swarmtui.client.waiting import POLL_INTERVAL_S, OnProgress, ignore_progress, wait_until
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.manifest import Manifest, NodeEntry, node_record
from swarmtui.objects.operations import Create, Remove, Result, Transaction
from swarmtui.objects.records import Node
from swarmtui.objects.specs import NodeSpec, with_availability
from swarmtui.objects.states import Availability, NodeRole, NodeState, UpdateOrder
from swarmtui.wire.calls import Answer, Call
from swarmtui.wire.host_calls import HostReport, Power
from swarmtui.wire.node_calls import (
    MEMBERS_MAX,
    Consistency,
    Done,
    GetStatus,
    MayLeave,
    NodeReport,
    PeerReport,
    Records,
)
from swarmtui.wire.rules import NOT_A_MANAGER, NOT_LEADER

ROLE_TIMEOUT_S = 30.0  # for a role change to complete, or a new node to become ready
LEADER_TIMEOUT_S = 3.0  # for an election to finish
QUORUM_TIMEOUT_S = 1.0  # before reporting a missing quorum, since managers may be starting
NO_LEADER_TO_ASK = "no leader is available to check whether quorum would be lost; try again"

# The command that brings a node back from each state.
_START_COMMANDS = {"stopped": "start", "down": "start", "paused": "resume"}


class HostForNodes(Protocol):
    """The methods of the host's client that `Nodes` uses."""

    async def report(self) -> HostReport: ...
    async def make(self, entry: NodeEntry) -> str: ...
    async def forget(self, node: str) -> str: ...
    async def move(self, node: str, address: str) -> str: ...


class ClusterForNodes(Protocol):
    """The methods of `Cluster` that `Nodes` uses."""

    @property
    def manifest(self) -> Manifest: ...
    @property
    def host(self) -> HostForNodes: ...
    async def ask(self, node: str, call: Call) -> Answer: ...
    async def records(self, *tables: str, consistency: Consistency = ...) -> Records: ...
    async def transact(self, transaction: Transaction) -> Result: ...
    async def status(self) -> ClusterStatus: ...


class Nodes:
    """`cluster.nodes`: manage nodes, by name or ID."""

    def __init__(self, cluster: ClusterForNodes) -> None:
        self._cluster = cluster

    async def list(self) -> builtins.list[Node]:
        """Return all nodes, sorted by name."""
        records = (await self._cluster.records(Node.TABLE)).records
        return sorted((record for record in records if isinstance(record, Node)), key=lambda node: node.name)

    async def inspect(self, node: str) -> Node:
        """Return one node. Raises Refused if it does not exist."""
        record = await self._find(node)
        if record is None:
            raise Refused("absent", f"no such node: {node}; see swarmtui node ls")
        return record

    async def _find(self, node: str) -> Node | None:
        nodes = await self.list()
        by_id = next((record for record in nodes if record.id == node), None)
        return by_id or next((record for record in nodes if record.name == node), None)

    async def update(
        self, node: str, *, availability: Availability | str, order: UpdateOrder | str = "stop-first"
    ) -> None:
        """Set a node's availability. `order` says whether a drain stops or starts tasks first. Raises Conflict on a
        conflicting concurrent update."""
        new_availability = Availability(availability)
        await self._change_spec(
            await self.inspect(node), lambda spec: with_availability(spec, new_availability, UpdateOrder(order))
        )

    async def _change_spec(self, node: Node, change: Callable[[NodeSpec], NodeSpec]) -> None:
        await change_spec(self._cluster, node, change, lambda node, spec: attrs.evolve(node, spec=spec))

    # ---- roles ----

    async def promote(self, node: str, *, timeout_s: float = ROLE_TIMEOUT_S, say: OnProgress = ignore_progress) -> bool:
        """Promote a node to manager and wait until it is a voter. Returns False if it already was a manager. `say`
        receives progress messages. With a timeout of 0, returns immediately; otherwise a node that is not running is
        refused. Raises Unknown on timeout; the promotion continues in the background."""
        record = await self.inspect(node)
        is_new_promotion = record.spec.role is not NodeRole.MANAGER
        is_being_demoted = is_new_promotion and record.role is NodeRole.MANAGER
        if is_being_demoted:
            raise Refused("demoting", f"{record.name} is being demoted; try again when it is a worker")
        if is_new_promotion:
            await self._check_room_for_manager()
        # A caller that does not wait may queue the promotion of a node that is off. One that waits would only time out,
        # so it is refused now, unless the node is a voter already and there is nothing to wait for.
        if timeout_s > 0 and (is_new_promotion or not await self._is_voter(record.id)):
            await self._refuse_if_not_running(record, is_new_promotion)
            await self._wait_for_leader()  # fail early if there is no leader to carry out the promotion
        if is_new_promotion:
            await self._set_desired_role(record, NodeRole.MANAGER)
        await self._wait_until_voter(record.id, record.name, timeout_s, say)
        return is_new_promotion

    async def demote(self, node: str, *, timeout_s: float = ROLE_TIMEOUT_S, say: OnProgress = ignore_progress) -> bool:
        """Demote a manager to worker and wait until it has left the Raft cluster. Returns False if it already was a
        worker. `say` receives progress messages. Raises Refused if quorum would be lost, or Unknown on timeout."""
        record = await self.inspect(node)
        is_new_demotion = record.spec.role is not NodeRole.WORKER
        if is_new_demotion:
            await self._check_demotable(record)
            await self._set_desired_role(record, NodeRole.WORKER)
        await wait_until(
            f"{record.name} to become a worker",
            lambda: self._is_worker(record.id),
            lambda: self._why_still_manager(record.id),
            timeout_s,
            say,
        )
        return is_new_demotion

    async def _check_room_for_manager(self) -> None:
        """Raise Refused if Raft would not accept another member, because the leader would retry that forever."""
        managers = [node for node in await self.list() if node.spec.role is NodeRole.MANAGER]
        if len(managers) >= MEMBERS_MAX:
            advice = "demote one first: swarmtui node demote NODE"
            raise Refused("managers", f"a cluster can have at most {MEMBERS_MAX} managers; {advice}")

    async def _wait_until_voter(self, node_id: str, name: str, timeout_s: float, say: OnProgress) -> None:
        await wait_until(
            f"{name} to become a voter",
            lambda: self._is_voter(node_id),
            lambda: self._why_not_ready_or_voter(node_id),
            timeout_s,
            say,
        )

    async def _refuse_if_not_running(self, node: Node, is_new_promotion: bool) -> None:
        """Raise Refused, suggesting the command that starts the node, if it is not running.

        `is_new_promotion` only selects the message. It is False if an earlier command has requested the promotion
        already.
        """
        status = await self._cluster.status()
        state = next((node_status.state for node_status in status.nodes if node_status.id == node.id), "")
        if state not in _START_COMMANDS:
            return
        start = f"swarmtui {_START_COMMANDS[state]} {node.name}"
        if is_new_promotion:
            raise Refused(
                "off",
                f"{node.name} is {state}; it must be running to become a manager: {start}; "
                f"or queue the promotion: swarmtui node promote -d {node.name}",
            )
        raise Refused("off", f"{node.name} is {state}; its promotion is pending until it is running: {start}")

    async def _set_desired_role(self, node: Node, role: NodeRole) -> None:
        await self._change_spec(node, lambda spec: attrs.evolve(spec, role=role))

    async def _check_demotable(self, node: Node) -> None:
        """Raise Refused if demoting the node would lose the quorum, or NoQuorum or NoLeader if no leader can say."""
        deadline = trio.current_time() + LEADER_TIMEOUT_S
        while True:
            leader = await self._wait_for_leader()
            refusal = await self._ask_why_cannot_leave(leader, node.id)
            if refusal is not None:
                break
            if trio.current_time() > deadline:
                raise NoLeader(NO_LEADER_TO_ASK)
            await trio.sleep(POLL_INTERVAL_S)
        if refusal:
            raise Refused("quorum", f"{node.name} cannot be demoted: {refusal}")

    async def _ask_why_cannot_leave(self, leader: str, node_id: str) -> str | None:
        """Ask the leader whether a manager may leave the Raft cluster now.

        Return the reason if it may not, and "" if it may. Return None if there is no answer, because `leader` has
        failed or no longer leads.
        """
        try:
            answer = await self._cluster.ask(leader, MayLeave(node_id))
        except NotReached, Unknown:
            return None
        except Refused as error:
            if error.rule in (NOT_LEADER, NOT_A_MANAGER):
                return None
            raise
        return answer.refused if isinstance(answer, Done) else ""

    async def _wait_for_leader(self) -> str:
        """Return the leader's name, waiting briefly for an election. Raises NoQuorum, NoLeader."""
        begun = trio.current_time()
        with trio.move_on_after(LEADER_TIMEOUT_S):
            while True:  # clients are not notified of elections, so poll
                status = await self._cluster.status()
                if status.leader is not None:
                    return status.leader
                quorum = status.quorum
                is_lost = quorum.known and quorum.reachable < quorum.needed
                if is_lost and trio.current_time() >= begun + QUORUM_TIMEOUT_S:
                    raise NoQuorum(quorum.reachable, quorum.needed, quorum.voters)
                await trio.sleep(POLL_INTERVAL_S)
        raise NoLeader(NO_LEADER_TO_ASK)

    async def _is_worker(self, node_id: str) -> bool:
        """Whether the node has finished becoming a worker. A node that was removed meanwhile is no manager either."""
        record = await self._find(node_id)
        return record is None or record.role is NodeRole.WORKER

    async def _is_voter(self, node_id: str) -> bool:
        report = await self._leader_report()
        return report is not None and node_id in {id for id, _ in report.voters}

    async def _leader_report(self) -> NodeReport | None:
        """Return the leader's own status report, or None if there is no leader or it does not answer."""
        status = await self._cluster.status()
        if status.leader is None:
            return None
        try:
            answer = await self._cluster.ask(status.leader, GetStatus())
        except NotReached, Refused, Unknown:
            return None
        return answer if isinstance(answer, NodeReport) else None

    async def _why_not_ready_or_voter(self, node_id: str) -> str:
        """Return why the node is not yet ready or not yet a voter, or "" if the reason is unknown."""
        status = await self._cluster.status()
        node_status = next((node_status for node_status in status.nodes if node_status.id == node_id), None)
        if status.leader is None:
            return _no_leader_message(status)
        if node_status is not None and node_status.state in _START_COMMANDS:
            return f"it is {node_status.state}"
        if node_status is not None and node_status.state == "unknown":
            return "it is unreachable"
        report = await self._leader_report()
        learner = next((peer for peer in _learners(report) if peer.node_id == node_id), None)
        if learner is not None:
            return f"it is catching up, {learner.catch_up}"
        if status.faults:
            host = await self._cluster.host.report()
            if faults := [fault.text for fault in host.faults]:
                return f"active faults: {', '.join(faults)}; clear them with swarmtui heal"
        return ""

    async def _why_still_manager(self, node_id: str) -> str:
        """Return why the node's demotion has not completed, or "" if the reason is unknown."""
        status = await self._cluster.status()
        if status.leader is None:
            return _no_leader_message(status)
        try:
            return await self._ask_why_cannot_leave(status.leader, node_id) or ""
        except Refused:
            return ""

    # ---- join and leave ----

    async def join(
        self,
        *,
        name: str = "",
        role: NodeRole = NodeRole.WORKER,
        availability: Availability = Availability.ACTIVE,
        labels: Mapping[str, str] = frozendict(),
        address: str = "",
        timeout_s: float = ROLE_TIMEOUT_S,
        say: OnProgress = ignore_progress,
    ) -> Node:
        """Add a node on this machine and wait until it is ready and, for a manager, a voter. A refused join leaves
        nothing behind. Raises NoHost, Refused or Unknown."""
        if role is NodeRole.MANAGER:
            await self._check_room_for_manager()
        entry = await self._create_node(
            NodeEntry(
                id=new_id(), name=name, role=role, address=address, availability=availability, labels=dict(labels)
            )
        )
        await wait_until(
            f"{entry.name} to be ready",
            lambda: self._is_ready(entry.id),
            lambda: self._why_not_ready_or_voter(entry.id),
            timeout_s,
            say,
        )
        if role is NodeRole.MANAGER:
            await self._wait_until_voter(entry.id, entry.name, timeout_s, say)
        return await self.inspect(entry.id)

    async def _create_node(self, requested: NodeEntry) -> NodeEntry:
        """Create the node's record and directory, and return its entry. A node without a name gets the next free one.

        Two concurrent joins can pick the same free name. The host refuses the second one, which then removes its record
        again and retries with another name.
        """
        while True:
            taken_names = {node.name for node in await self.list()}
            taken_names |= {node.name for node in self._cluster.manifest.nodes}
            taken_names |= await self._names_on_host()
            if requested.name in taken_names:
                raise Refused(
                    "exists", f"node {requested.name} already exists; choose another name, or remove it first"
                )
            # Among n1 to nN+1 there is always a free name if N names are taken.
            free_names = (f"n{number}" for number in range(1, len(taken_names) + 2) if f"n{number}" not in taken_names)
            name = requested.name or next(free_names)
            entry = attrs.evolve(requested, name=name)
            await self._cluster.transact(Transaction((Create(node_record(entry)),)))
            try:
                await self._cluster.host.make(entry)
                return entry
            except Refused:
                await self._cluster.transact(Transaction((Remove(Node.TABLE, entry.id),)))
                # Retry only if the name was chosen here, and another join has taken it in the meantime.
                if requested.name or name not in await self._names_on_host():
                    raise

    async def _names_on_host(self) -> set[str]:
        host = await self._cluster.host.report()
        return {node.name for node in host.nodes}

    async def _is_ready(self, node_id: str) -> bool:
        record = await self._find(node_id)
        return record is not None and record.status.state is NodeState.READY

    async def remove(
        self, node: str, *, force: bool = False, timeout_s: float = ROLE_TIMEOUT_S, say: OnProgress = ignore_progress
    ) -> None:
        """Permanently remove a node from the cluster and this machine. Ready nodes and managers are refused; `force`
        removes a ready worker, or demotes and removes a manager that is down. Raises Refused or Unknown."""
        record = await self._find(node)
        if record is None:
            entry = self._cluster.manifest.node(node)
            if entry is None:
                raise Refused("absent", f"no such node: {node}; see swarmtui node ls")
            await self._cluster.host.forget(entry.id)  # an interrupted removal has already deleted the record
            return
        # A node whose promotion or demotion is still under way counts as a manager too.
        if NodeRole.MANAGER in (record.role, record.spec.role):
            await self._check_manager_removable(record, force)
            await self.demote(record.id, timeout_s=timeout_s, say=say)
            record = await self.inspect(record.id)
        elif record.status.state is NodeState.READY and not force and not await self._has_no_process(record):
            advice = f"stop it first: swarmtui stop {record.name}, or swarmtui node rm --force {record.name}"
            raise Refused("ready", f"node {record.name} is not down and can't be removed; {advice}")
        await self._cluster.transact(Transaction((Remove(Node.TABLE, record.id, spec_version=record.spec_version),)))
        try:
            await self._cluster.host.forget(record.id)
        except NoHost:
            return  # the node is on another machine, or a later removal will delete its directory

    async def _check_manager_removable(self, manager: Node, force: bool) -> None:
        """Raise Refused unless `remove` may demote and remove this manager in one go.

        That is allowed with `force` if the manager is down. It is also allowed if the manager is off and the leader no
        longer has it as a Raft member, since removing its record then cannot affect the quorum.
        """
        is_off = manager.status.state is NodeState.DOWN or await self._has_no_process(manager)
        if force and is_off:
            return
        status = await self._cluster.status()
        has_left_raft = any(node_status.id == manager.id and node_status.removed for node_status in status.nodes)
        if has_left_raft:
            return
        message = (
            f"node {manager.name} is a cluster manager and a member of the raft cluster; "
            f"it must be demoted to worker before removal: swarmtui node demote {manager.name}"
        )
        if is_off:
            message += f"; it is down, so you can demote and remove it with: swarmtui node rm --force {manager.name}"
        raise Refused("manager", message)

    async def _has_no_process(self, node: Node) -> bool:
        """Whether the local host reports that the node has no process. False if the host cannot be asked.

        The host knows of an exit at once, whereas the managers may mark the node as down only after a timeout.
        """
        try:
            report = await self._cluster.host.report()
        except NoHost, Refused, Unknown:
            return False
        process = next((process for process in report.nodes if process.node_id == node.id), None)
        return process is not None and process.power not in (Power.RUNNING, Power.PAUSED)

    async def move(self, node: str, address: str = "") -> str:
        """Change a stopped node's address and return it. An empty address picks a free port. Works without a quorum."""
        entry = self._cluster.manifest.node(node)
        node_id = node if entry is None else entry.id
        return await self._cluster.host.move(node_id, address)


def _no_leader_message(status: ClusterStatus) -> str:
    quorum = status.quorum
    return f"there is no leader, {quorum.reachable} of {quorum.voters} managers reachable, {quorum.needed} needed"


def _learners(report: NodeReport | None) -> list[PeerReport]:
    """Return the members that receive the leader's log but cannot vote yet, because they are still catching up."""
    return [peer for peer in report.peers if peer.catch_up] if report is not None else []
