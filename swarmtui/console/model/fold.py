"""Applies observations to the model, and produces immutable snapshots of it.

Most state is derived only when a snapshot is requested. Role histories and incidents depend on arrival times, so
they are updated with each observation. Taking a snapshot must never change the model, because the timeline rebuilds the
past from observations alone.
"""

from __future__ import annotations

from collections.abc import Iterable

from swarmtui.console.model import observations, services
from swarmtui.console.model.capabilities import DOCKER_SWARM, LOCAL_CLUSTER
from swarmtui.console.model.changes import Changes
from swarmtui.console.model.cluster_assessment import ClusterAssessment
from swarmtui.console.model.cluster_snapshot import Banner, ClusterSnapshot, ConnectionState
from swarmtui.console.model.connection_history import ConnectionHistory
from swarmtui.console.model.costs import Costs
from swarmtui.console.model.event_buffer import EventBuffer
from swarmtui.console.model.incident import Incident
from swarmtui.console.model.incident_tracker import ClusterState, IncidentTracker
from swarmtui.console.model.leaderships import Leaderships
from swarmtui.console.model.log_cache import LogCache
from swarmtui.console.model.node_condition import CONDITION_OF_RAFT_ROLE, NodeCondition
from swarmtui.console.model.node_knowledge import NodeKnowledge
from swarmtui.console.model.node_rows import node_rows
from swarmtui.console.model.output_buffer import OutputBuffer
from swarmtui.console.model.reasons import Reasons, collect_facts
from swarmtui.console.model.record_cache import RecordCache
from swarmtui.console.model.service_colours import ServiceColours
from swarmtui.console.model.service_table import NodeContext, ServiceRows
from swarmtui.console.model.slow_motion import slow_motion_factor
from swarmtui.console.model.swarm_assessment import SWARM_PROFILE, SwarmAssessment
from swarmtui.console.model.task_moves import MoveTracker
from swarmtui.console.model.traffic_marks import traffic_marks
from swarmtui.console.model.write_rate import WriteRate
from swarmtui.explain.event_fields import event_subtype, recipient, voters_at_win, winning_votes
from swarmtui.health.problems import HealthFacts, find_problems
from swarmtui.health.real_ports import listeners_by_task
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import EventName, Truncation, event_name, new_role
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.records import Cluster, Node, Service, Task
from swarmtui.objects.reported_ends import ReportedEnds
from swarmtui.objects.states import Availability, UpdateState
from swarmtui.objects.updates import rollback_reason
from swarmtui.wire.host_calls import HostReport
from swarmtui.wire.node_calls import Mark, NodeReport, RecordsChanged

QUIET_S = 1.5  # after a longer gap between status updates, check again whether the node was silent
RECORD_STATE_INTERVAL_S = 0.1  # how often to record changes that come with time alone, such as a node going silent
PATHS_MAX = 5000  # tasks whose sequence of states is remembered
ROLLBACK_SHOWN_S = 300.0  # how long the banner stays after the rollback has completed


class Model:
    """Everything that the console knows about one cluster."""

    def __init__(self, manifest: Manifest) -> None:
        self.manifest = manifest
        self.nodes: dict[str, NodeKnowledge] = {}
        self.names: dict[str, str] = {}  # by node ID; includes removed nodes, whose tasks are still listed
        self._set_nodes(manifest.nodes)
        self.log = LogCache()
        self.events = EventBuffer()
        self.output = OutputBuffer()
        self.leaderships = Leaderships()
        self.incident_tracker = IncidentTracker(self.leaderships)
        self.changes = Changes(self.incident_tracker)
        self.reasons = Reasons()
        self.write_rate = WriteRate()
        self.connections = ConnectionHistory()
        self.costs = Costs()
        self.service_inks = ServiceColours()
        self.host: HostReport | None = None
        self.host_reason = ""  # why the host does not respond
        self.gone_reason = ""  # why the cluster is permanently gone
        self.down_host_pid = 0  # the PID of the host that received `swarmtui down`
        self.records = RecordCache()
        self.reported_ends = ReportedEnds()
        self.moves = MoveTracker()
        self.usage: dict[str, observations.TaskUsage] = {}
        self._state_paths: dict[str, str] = {}  # by task ID: a letter for each state that the task was seen in
        self.swarm = observations.SwarmSeen() if manifest.profile == SWARM_PROFILE else None
        self.capabilities = LOCAL_CLUSTER if self.swarm is None else DOCKER_SWARM
        self._table: ServiceRows | None = None
        self._is_table_current = False
        self._state_recorded_at = 0.0
        self._records_changed_at = 0.0
        self._recorded_banner: observations.RecordedBanner | None = None  # the banner with which a recording begins

    def __getstate__(self) -> dict[str, object]:
        """Omit the service rows from the timeline's checkpoints, because they can be computed again."""
        return {**vars(self), "_table": None}

    def reuse_rows_of(self, other: Model) -> None:
        """Borrow another model's service rows as a cache. Most are unchanged, so the first snapshot is faster."""
        if self._table is None:
            self._table = other._table
            self._is_table_current = False

    # ------------------------------------------------------------------------------------------------------- fold

    def apply_observation(self, observation: observations.Observation, now: float) -> None:
        self.incident_tracker.observe_clock(now)
        self._dispatch_observation(observation, now)
        if abs(now - self._state_recorded_at) >= RECORD_STATE_INTERVAL_S:
            self._record_state(now)

    def _record_state(self, now: float) -> None:
        """Record the current state in each node's role history and in the current incident."""
        self._state_recorded_at = now
        assessment = self.assessment(now)
        for name, node in self.nodes.items():
            condition = assessment.history_condition(name)
            node.role_history.record(node.condition_began_at(condition, now), condition, node.term)
        self.incident_tracker.update(assessment)
        # The state is passed as a function, so that it is computed only if a change is being followed.
        self.changes.update(lambda: self.state(now))
        self.costs.update(self.incident_tracker, self.host, self.records.records_of(Service), self.connections, now)

    def _dispatch_observation(self, observation: observations.Observation, now: float) -> None:
        self.output.observe_clock(now)
        match observation:
            case observations.MarkSeen(name, mark):
                if (node := self._node(name)) is not None:
                    self._apply_mark(node, mark, now)
            case observations.EventSeen(event):
                self.events.add(event)
                self._on_event(event, now)
            case observations.RecordsSeen(_, change):
                self._apply_records(change, now)
            case observations.NodeLinked(name, report):
                if (node := self._node(name)) is not None:
                    self._apply_connect(node, report, now)
            case observations.NodeLost(name, reason, refused):
                if (node := self._node(name)) is not None:
                    self._apply_disconnect(node, reason, refused, now)
            case observations.SwarmSeen():
                self.swarm = observation
                self._record_state(now)
            case observations.NodesSeen(nodes):
                self._set_nodes(nodes)
            case observations.HostSeen(report, reason, final):
                self.gone_reason = reason if final else ""
                self._apply_host_report(report, reason, now)
            case observations.ConnectionsSeen(counts):
                self.connections.add(counts, {task.id: task.generation for task in self.state(now).tasks})
            case observations.LogSeen(name, lines):
                self.log.add_entries(name, lines)
            case observations.UsageSeen(tasks):
                self.usage = {task.task_id: task for task in tasks}
            case observations.OutputSeen(_, lines):
                self.output.add(lines)
            case observations.OpeningSeen():
                self._restore_opening(observation)

    def _apply_mark(self, node: NodeKnowledge, mark: Mark, now: float) -> None:
        before = node.mark
        quiet_for = now - node.mark_at
        is_new_connection = node.link_since > node.mark_at - RECORD_STATE_INTERVAL_S
        is_back = quiet_for > QUIET_S or is_new_connection
        node.apply_mark(mark, now)
        self.incident_tracker.record_response(node.name, mark.time, is_back=is_back)
        self.write_rate.apply_mark(mark, now)
        if node.is_manager:
            self.log.update_bounds(
                node.name,
                term=mark.term,
                first=mark.first,
                last=mark.last,
                commit=mark.commit,
                truncated_from=mark.truncated_from,
                follows=mark.raft_role != "leader" and bool(mark.leader_id),
            )
        if before is None or quiet_for > QUIET_S or _condition_may_differ(before, mark):
            self._record_role_history(node, now)
        self._on_node_status(node, mark.time)
        if before is not None and before.heard != mark.heard:
            self._record_state(now)

    def _apply_connect(self, node: NodeKnowledge, report: NodeReport, now: float) -> None:
        node.apply_connect(report, now)
        if node.is_manager:
            self.log.update_bounds(
                node.name, term=report.term, first=report.first, last=report.last, commit=report.commit
            )
        self._record_role_history(node, now)
        if not node.is_manager:  # a manager's history is rebuilt from its election events instead
            node.role_history.backfill(report.started_at, NodeCondition.WORKER, 0)
        self._on_node_status(node, now)

    def _apply_disconnect(self, node: NodeKnowledge, reason: str, refused: bool, now: float) -> None:
        was_known_dead = node.condition(now).is_dead
        node.apply_disconnect(reason, refused, now)
        self._record_role_history(node, now)
        has_just_died = refused and not was_known_dead and node.heard_at is not None
        if has_just_died and self.host is None:
            # No host process is reporting, so open the incident for this node's death here.
            self.incident_tracker.open_incident(Incident(now, "ended", (node.name,)), self.state(now))

    def _restore_opening(self, opening: observations.OpeningSeen) -> None:
        """Restore the history that the console had collected when a recording began."""
        for past in opening.nodes:
            if (node := self._node(past.node)) is not None:
                node.restore(past)
        self._state_paths = dict(opening.paths)
        self._is_table_current = False
        self._recorded_banner = opening.banner
        self.incident_tracker.forget_rows()
        if opening.banner is not None and opening.banner.settled:
            self.incident_tracker.banners.write("recorded", _restore_banner(opening.banner, self.nodes))

    def _set_nodes(self, nodes: Iterable[NodeEntry]) -> None:
        """Replace the set of nodes, keeping the state of known IDs. A reused name with a new ID is a new node."""
        nodes_by_id = {node.id: node for node in self.nodes.values()}
        self.nodes.clear()
        for entry in nodes:
            node = nodes_by_id.get(entry.id) or NodeKnowledge(
                id=entry.id, name=entry.name, role=entry.role, address=entry.address, availability=entry.availability
            )
            node.name = entry.name
            node.role = entry.role
            node.address = entry.address
            self.nodes[entry.name] = node
            self.names[entry.id] = entry.name

    def _node(self, name: str) -> NodeKnowledge | None:
        """Find a node by its name or ID."""
        return self.nodes.get(name) or self.nodes.get(self.names.get(name, ""))

    def _on_node_status(self, node: NodeKnowledge, moment: float) -> None:
        """Record the leadership and the commits that the node's latest status update shows."""
        mark = node.mark
        assert mark is not None
        if mark.raft_role == "leader":
            self.leaderships.record_leader(node.name, mark.term, node.leader_since or moment)
            if mark.holds_quorum:
                self.leaderships.record_write(mark.term, moment, mark.commit)
        self.leaderships.record_commit(mark.commit)

    def _record_role_history(self, node: NodeKnowledge, now: float) -> None:
        node.role_history.record(now, self.assessment(now).conditions[node.name], node.term)

    def _on_event(self, event: Event, now: float) -> None:
        if event.kind == EventKind.TASK:  # most events are of this kind, and nothing below concerns them
            if self.reported_ends.apply_event(event):
                self._is_table_current = False
            return
        self.reasons.add_event(event)
        if truncation := Truncation.from_event(event):
            self.log.record_truncation(event.node, truncation.entries)
        if event.kind == EventKind.HOST and event_subtype(event) == EventName.SHUTDOWN and self.host is not None:
            self.down_host_pid = self.host.pid
        role = new_role(event)
        name = event_name(event)
        condition = CONDITION_OF_RAFT_ROLE.get(role) if role else None
        if condition is not None:
            node = self._node(event.node)
            if node is not None:
                node.role_history.backfill(event.time, condition, event.term)
        if condition is NodeCondition.LEADER:
            span = self.leaderships.record_leader(event.node, event.term, event.time)
            span.won_at = event.time
            span.votes = tuple(winning_votes(event))
            span.voters = tuple(voters_at_win(event))
        elif name == EventName.VOTE_GRANTED and recipient(event):
            self.leaderships.record_vote(event.node, recipient(event), event.term, event.time)
        elif name == EventName.LEADING:
            self.leaderships.record_write(event.term, event.time)
        self.incident_tracker.apply_event(event, lambda: self.state(now))
        if condition is NodeCondition.LEADER:
            self.incident_tracker.update(self.assessment(now))

    def _apply_records(self, change: RecordsChanged, now: float) -> None:
        if self.swarm is None:
            self._track_drains(change, now)
        self.records.apply(change)
        if self.swarm is not None:
            nodes = self.records.records_of(Node)
            self._set_nodes(
                NodeEntry(id=node.id, name=node.name, role=node.role, address=node.status.address) for node in nodes
            )
        if change.index >= self.records.index:
            self.reported_ends.forget_recorded(record for record in change.records if isinstance(record, Task))
        self.moves.apply(change, self.records, self.names)
        for record in change.records:
            if isinstance(record, Task):
                self._record_task_state(record)
            elif isinstance(record, Service) and self.swarm is None:
                row = _rollback_banner(record, now)
                if row is not None:
                    self.incident_tracker.banners.write((record.id, row.since), row)
        for node in self.records.records_of(Node):
            if (knowledge := self.nodes.get(self.names.get(node.id, ""))) is not None:
                knowledge.availability = node.spec.availability
                knowledge.recorded_state = node.status.state
        self.service_inks.assign_colours(self._services())  # assigns colours in the order in which services appear
        self._is_table_current = False
        self._records_changed_at = now
        if self.swarm is None and not change.more:
            self.changes.apply_records(self.records, lambda: self.state(now), now)
            self.incident_tracker.record_moves(self.moves.moves)
        if self.incident_tracker.open_row is not None:
            state = self.state(now)
            self.incident_tracker.record_tasks(state)
            self.incident_tracker.update(state.assessment)

    def _track_drains(self, change: RecordsChanged, now: float) -> None:
        """Start tracking the drains in this change. Nodes that were already drained at start-up are ignored.

        Call this before applying the change, which may already shut down the drained node's tasks.
        """
        # The first records are the initial state, and a change with a lower index is outdated.
        if not 0 < self.records.index <= change.index:
            return
        for node in change.records:
            if not isinstance(node, Node):
                continue
            knowledge = self._node(node.id)
            if knowledge is None:
                continue
            was_drained = knowledge.availability is Availability.DRAIN
            is_drained = node.spec.availability is Availability.DRAIN
            if is_drained and not was_drained:
                self.incident_tracker.open_drain(knowledge.name, node.updated_at or now, self.state(now))
            elif was_drained and not is_drained:
                self.incident_tracker.end_drain(knowledge.name, node.updated_at or now)

    def _record_task_state(self, task: Task) -> None:
        """Add the task's state to its path, which has one letter for each state that it was seen in."""
        letter = services.state_letter(task.status.state)
        path = self._state_paths.get(task.id, "")
        if not path.endswith(letter):
            self._state_paths[task.id] = path + letter
            if len(self._state_paths) > PATHS_MAX:
                del self._state_paths[next(iter(self._state_paths))]

    def _apply_host_report(self, report: HostReport | None, reason: str, now: float) -> None:
        self.host = report
        self.host_reason = reason
        if report is None:
            return
        for power in report.nodes:
            if (node := self._node(power.name)) is not None:
                node.apply_process_state(power, now)
        self.incident_tracker.apply_host_report(report, self.state(now))
        self._record_state(now)
        for power in report.nodes:
            if (node := self._node(power.name)) is not None:
                condition = node.condition(now)
                if power.since and not condition.is_responding:
                    node.role_history.backfill(power.since, condition, node.term)

    # ----------------------------------------------------------------------------------------------------- assess

    @property
    def is_down(self) -> bool:
        """Whether `swarmtui down` was run, according to the cluster record or the host's event.

        The event counts only until a host with another PID reports, which means that the cluster was started again.
        """
        is_recorded = any(cluster.shutting_down for cluster in self.records.records_of(Cluster))
        return is_recorded or bool(self.down_host_pid and (self.host is None or self.host.pid == self.down_host_pid))

    def assessment(self, now: float) -> ClusterAssessment:
        if self.swarm is not None:
            return SwarmAssessment(self.nodes, self.records.records_of(Node), self.swarm, now)
        links = self.host.links if self.host is not None else {}
        timers_run = self.host is None or not any(fault.stops_timers for fault in self.host.faults)
        pace = slow_motion_factor(self.host)
        return ClusterAssessment(
            self.nodes, self.names, links, now, is_down=self.is_down, timers_run=timers_run, pace=pace
        )

    def state(self, now: float) -> ClusterState:
        """Return the nodes, tasks and moves at `now`, from which the rows of "What happened" are measured."""
        assessment = self.assessment(now)
        return ClusterState(assessment, self._service_table(assessment).tasks, self.moves.moves)

    def _services(self) -> list[Service]:
        return sorted(self.records.records_of(Service), key=lambda service: service.name)

    def _service_table(self, assessment: ClusterAssessment) -> ServiceRows:
        """Return the service table, rebuilding it if the records, a node's state or a task's ports have changed."""
        outages = assessment.outages
        listeners = listeners_by_task(self.host)
        earlier = self._table.context if self._table else None
        is_same = earlier is not None and earlier.outages == outages and earlier.listeners == listeners
        if self._table is None or not self._is_table_current or not is_same:
            nodes = self.records.records_of(Node)
            context = NodeContext(nodes, dict(self.names), outages, self.swarm is not None, listeners)
            inks = self.service_inks.assign_colours(self._services())
            self._table = ServiceRows(
                self.records,
                self.reported_ends,
                inks,
                self._state_paths,
                context,
                self._records_changed_at,
                self._table,
            )
            self._is_table_current = True
        return self._table

    # ---------------------------------------------------------------------------------------------------- snapshot

    def snapshot(self, now: float) -> ClusterSnapshot:
        assessment = self.assessment(now)
        table = self._service_table(assessment)
        connection, connection_since, connection_reason = assessment.connection
        facts = collect_facts(assessment, self.records.all_records(), assessment.pace)
        if isinstance(assessment, SwarmAssessment):
            banner = assessment.banner
        else:
            banner, measured = self.incident_tracker.banner(assessment)
            if banner is not None:
                banner = self.reasons.with_reasons(banner, measured, facts)
            banner = self._prefer_recorded_banner(banner, now)
        banner = prefer_rollback_banner(banner, self.records.records_of(Service), now)
        in_force = self.host.faults if self.host is not None else ()
        service_rows = table.rows(self.host, now)
        active_faults = table.active_faults(in_force)
        health = HealthFacts(
            quorum=assessment.quorum,
            nodes=table.context.nodes,
            replicas=[service.replicas for service in service_rows],
            troubles=[service.trouble for service in service_rows if service.trouble],
            host=self.host,
            is_host_silent=self.host is None and bool(self.host_reason),
            faults=active_faults,
            disk_errors={name: node.disk for name, node in self.nodes.items() if node.disk},
            sides=self.swarm.sides if self.swarm is not None else (),
        )
        return ClusterSnapshot(
            now=now,
            name=self.manifest.name,
            connection=connection,
            connection_since=connection_since,
            connection_reason=connection_reason,
            quorum=assessment.quorum,
            leadership=assessment.leadership,
            nodes=node_rows(assessment, table, self.leaderships),
            voters=assessment.voters,
            reachable=assessment.reachable_voters,
            connectivity=assessment.connectivity,
            has_records=self.records.index > 0,
            problems=find_problems(health),
            notes=table.notes(self.host, now) if connection is ConnectionState.LIVE else (),
            services=service_rows,
            tasks=table.tasks,
            tasks_by_service=table.tasks_by_service,
            moves=tuple(move for move in self.moves.moves if move.is_recent(now)),
            swarm=self.swarm,
            faults=active_faults,
            traffic_marks=traffic_marks(in_force, table.tasks),
            host_responds=self.host is not None,
            host_reason=self.host_reason,
            gone_reason=self.gone_reason,
            banner=banner and self.costs.with_cost(banner),
            facts=facts,
            usage=self.usage,
            earlier_banners=tuple(map(self.costs.with_cost, self.incident_tracker.earlier_banners(banner))),
            sides=assessment.partition_sides,
            writes=self.write_rate.counts,
            connections=self.connections.seconds,
            outages=tuple(self.incident_tracker.outages.end_by_start.items()),
            leaders=tuple((span.name, span.term, span.led_at) for span in self.leaderships.started_since(0.0)),
            capabilities=self.capabilities,
        )

    def _prefer_recorded_banner(self, banner: Banner | None, now: float) -> Banner | None:
        """Return the banner that was shown when recording began, or `banner` once the recorded one is outdated."""
        recorded = self._recorded_banner
        if recorded is None or now > recorded.until or self.incident_tracker.current:
            return banner
        if banner and banner.since > recorded.recorded_at:
            return banner
        return _restore_banner(recorded, self.nodes)


def _restore_banner(recorded: observations.RecordedBanner, node_names: Iterable[str]) -> Banner:
    words = " ".join(recorded.parts).split()  # a recording has only the text of its first banner
    nodes = tuple(name for name in node_names if name in words)
    return Banner(recorded.parts, recorded.settled, recorded.ink, recorded.since, recorded.why, nodes=nodes)


def _condition_may_differ(before: Mark, after: Mark) -> bool:
    """Whether the node's condition may have changed. Most status updates only report a longer log."""
    return before.raft_role != after.raft_role or before.term != after.term or before.holds_quorum != after.holds_quorum


def prefer_rollback_banner(incident: Banner | None, services: Iterable[Service], now: float) -> Banner | None:
    """Return the newest of the incident's banner and the rollback banners. An unsettled incident always wins."""
    if incident is not None and not incident.settled:
        return incident
    banners = [incident, *(_rollback_banner(service, now) for service in services)]
    return max(filter(None, banners), key=lambda banner: banner.since, default=None)


def _rollback_banner(service: Service, now: float) -> Banner | None:
    """Return a banner for a recent rollback, which is easy to miss because the service looks healthy again."""
    status = service.update_status
    if status is None:
        return None
    is_done = status.state is UpdateState.ROLLBACK_COMPLETED and now - status.completed_at < ROLLBACK_SHOWN_S
    if not (is_done or status.state is UpdateState.ROLLBACK_STARTED):
        return None
    if is_done:
        text = f"{service.name}: rollback completed, back on the previous version"
    else:
        text = f"{service.name}: rolling back to the previous version"
    why = rollback_reason(status)
    return Banner((text,), is_done, "warn", status.started_at, (why,) if why else ())
