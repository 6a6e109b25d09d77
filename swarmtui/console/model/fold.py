"""Applies observations to the model, and produces immutable snapshots of it.

Most state is derived only when a snapshot is requested. Role histories and incidents depend on arrival times, so
they are updated with each observation. Taking a snapshot must never change the model, because the timeline rebuilds the
past from observations alone.
"""

from collections import deque
from collections.abc import Iterable

import attrs

from swarmtui.console.model import observations
from swarmtui.console.model.capabilities import DOCKER_SWARM, LOCAL_CLUSTER
from swarmtui.console.model.cluster_assessment import ClusterAssessment
from swarmtui.console.model.cluster_snapshot import Banner, ClusterSnapshot, ConnectionState, CurrentLeader
from swarmtui.console.model.connection_history import ConnectionHistory
from swarmtui.console.model.event_buffer import EventBuffer
from swarmtui.console.model.happened.changes import Changes
from swarmtui.console.model.happened.costs import Costs
from swarmtui.console.model.happened.incident import Incident
from swarmtui.console.model.happened.incident_tracker import ClusterState, IncidentTracker
from swarmtui.console.model.happened.reasons import Reasons, collect_facts
from swarmtui.console.model.happened.rollback_banners import prefer_rollback_banner, rollback_banner
from swarmtui.console.model.host_knowledge import HostKnowledge
from swarmtui.console.model.key_values import KeyUsed, UsedKeys, ValueSeen
from swarmtui.console.model.leaderships import Leaderships
from swarmtui.console.model.locks import LocksSeen
from swarmtui.console.model.log_cache import LogCache
from swarmtui.console.model.node_condition import CONDITION_OF_RAFT_ROLE, NodeCondition
from swarmtui.console.model.node_knowledge import NodeKnowledge
from swarmtui.console.model.node_rows import node_rows
from swarmtui.console.model.output_buffer import OutputBuffer
from swarmtui.console.model.record_cache import RecordCache
from swarmtui.console.model.service_table_cache import ServiceTableCache
from swarmtui.console.model.slow_motion import slow_motion_factor
from swarmtui.console.model.swarm_assessment import SWARM_PROFILE, SwarmAssessment
from swarmtui.console.model.task_moves import MoveTracker
from swarmtui.console.model.traffic_marks import traffic_marks
from swarmtui.console.model.write_rate import WriteRate
from swarmtui.explain.event_fields import discarded_entries, event_subtype
from swarmtui.explain.facts import Facts
from swarmtui.health.problems import HealthFacts, find_problems
from swarmtui.objects import older_wording
from swarmtui.objects.edits import EditStep
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import EventName, Truncation, new_role
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.records import Cluster, Node, Service
from swarmtui.objects.states import Availability
from swarmtui.wire.host_calls import HostReport
from swarmtui.wire.node_calls import Mark, NodeReport, RecordsChanged

EXPIRED_LEASES_MAX = 1_000
QUIET_S = 1.5  # after a longer gap between status updates, check again whether the node was silent
RECORD_STATE_INTERVAL_S = 0.1  # how often to record changes that come with time alone, such as a node going silent


class Model:
    """Everything that the console knows about one cluster."""

    def __init__(self, manifest: Manifest) -> None:
        self.manifest = manifest
        self.swarm = observations.SwarmSeen() if manifest.profile == SWARM_PROFILE else None
        self.capabilities = LOCAL_CLUSTER if self.swarm is None else DOCKER_SWARM

        # What was observed.
        self.used_keys = UsedKeys()
        self.nodes: dict[str, NodeKnowledge] = {}
        self.names: dict[str, str] = {}  # by node ID; includes removed nodes, whose tasks are still listed
        self._set_nodes(manifest.nodes)
        self.host = HostKnowledge()
        self.records = RecordCache()
        self.log = LogCache()
        self.events = EventBuffer()
        self.output = OutputBuffer()
        self.connections = ConnectionHistory()
        self.usage: dict[str, observations.TaskUsage] = {}
        self._locks = LocksSeen()
        self._expired_leases: deque[str] = deque(maxlen=EXPIRED_LEASES_MAX)

        # What follows from it.
        self._service_table = ServiceTableCache(self.records)
        self.leaderships = Leaderships()
        self.moves = MoveTracker()
        self.write_rate = WriteRate()

        # The rows of "What happened".
        self.incident_tracker = IncidentTracker(self.leaderships)
        self.changes = Changes(self.incident_tracker)
        self.reasons = Reasons()
        self.costs = Costs()
        self._recorded_banner: observations.RecordedBanner | None = None  # the banner with which a recording begins
        self._state_recorded_at = 0.0

    def reuse_rows_of(self, other: Model) -> None:
        """Borrow another model's service rows as a cache, so that the first snapshot is faster."""
        self._service_table.reuse_rows_of(other._service_table)

    # -------------------------------------------------------------------------------------------------- any observation

    def apply_observation(self, observation: observations.Observation, now: float) -> None:
        self.incident_tracker.observe_clock(now)
        self._dispatch_observation(observation, now)
        if abs(now - self._state_recorded_at) >= RECORD_STATE_INTERVAL_S:
            self._record_state(now)

    def _dispatch_observation(self, observation: observations.Observation, now: float) -> None:
        self.output.observe_clock(now)
        match observation:
            case observations.MarkSeen(name, mark):
                if (node := self._node(name)) is not None:
                    self._apply_mark(node, mark, now)
            case observations.EventSeen(event):
                self.events.add(event)
                self._apply_event(event, now)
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
            case observations.HostSeen(report):
                self.host.apply(observation)
                if report is not None:
                    self._apply_host_report(report, now)
            case observations.ConnectionsSeen(counts):
                self.connections.add(counts, {task.id: task.generation for task in self.state(now).tasks})
            case observations.LogSeen(name, lines):
                self.log.add_entries(name, lines)
            case observations.UsageSeen(tasks):
                self.usage = {task.task_id: task for task in tasks}
            case EditStep():
                self.changes.report_edit(observation, now)
            case LocksSeen():
                self._locks = observation
            case KeyUsed(key):
                self.used_keys.use(key)
            case ValueSeen():
                self.used_keys.add(observation)
            case observations.OutputSeen(_, lines):
                self.output.add(lines)
            case observations.OpeningSeen():
                self._restore_opening(observation)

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
        services = self.records.records_of(Service)
        self.costs.update(self.incident_tracker, self.host.report, services, self.connections, now)

    def _restore_opening(self, opening: observations.OpeningSeen) -> None:
        """Restore the history that the console had collected when a recording began."""
        for past in opening.nodes:
            if (node := self._node(past.node)) is not None:
                node.restore(past)
        self._service_table.restore_state_paths(opening.paths)
        self._recorded_banner = opening.banner
        self.incident_tracker.forget_rows()
        if opening.banner is not None and opening.banner.settled:
            self.incident_tracker.banners.write("recorded", _restore_banner(opening.banner, self.nodes))

    # ----------------------------------------------------------------------------------------------- nodes and the host

    def _set_nodes(self, nodes: Iterable[NodeEntry]) -> None:
        """Replace the set of nodes, keeping the state of known IDs. A reused name with a new ID is a new node."""
        nodes_by_id = {node.id: node for node in self.nodes.values()}
        self.nodes.clear()
        for entry in nodes:
            node = nodes_by_id.get(entry.id) or NodeKnowledge(
                id=entry.id, name=entry.name, role=entry.role, address=entry.address, availability=entry.availability
            )
            node.apply_entry(entry)
            self.nodes[entry.name] = node
            self.names[entry.id] = entry.name
        self.used_keys.keep_only({node.name for node in self.nodes.values() if node.is_manager})

    def _node(self, name: str) -> NodeKnowledge | None:
        """Find a node by its name or ID."""
        return self.nodes.get(name) or self.nodes.get(self.names.get(name, ""))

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
        self._record_leadership(node, mark.time)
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
        self._record_leadership(node, now)

    def _apply_disconnect(self, node: NodeKnowledge, reason: str, refused: bool, now: float) -> None:
        was_known_dead = node.condition(now).is_dead
        node.apply_disconnect(reason, refused, now)
        self._record_role_history(node, now)
        has_just_died = refused and not was_known_dead and node.heard_at is not None
        if has_just_died and self.host.report is None:
            # No host process is reporting, so open the incident for this node's death here.
            self.incident_tracker.open_incident(Incident(now, "ended", (node.name,)), self.state(now))

    def _record_leadership(self, node: NodeKnowledge, moment: float) -> None:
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

    def _apply_host_report(self, report: HostReport, now: float) -> None:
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

    # ----------------------------------------------------------------------------------------------------------- events

    def _apply_event(self, event: Event, now: float) -> None:
        if event.kind == EventKind.TASK:  # most events are of this kind, and nothing below concerns them
            self._service_table.apply_task_event(event)
            return
        if event.kind == EventKind.LOCK:
            self._expired_leases.append(event.object)
        self.reasons.add_event(event)
        if truncation := Truncation.from_event(event):
            self.log.record_truncation(event.node, discarded_entries(truncation))
        if event.kind == EventKind.HOST and event_subtype(event) == EventName.SHUTDOWN:
            self.host.record_shutdown()
        role = new_role(event)
        condition = CONDITION_OF_RAFT_ROLE.get(role) if role else None
        if condition is not None and (node := self._node(event.node)) is not None:
            node.role_history.backfill(event.time, condition, event.term)
        self.leaderships.apply_event(event)
        self.incident_tracker.apply_event(event, lambda: self.state(now))
        if condition is NodeCondition.LEADER:
            self.incident_tracker.update(self.assessment(now))

    # ---------------------------------------------------------------------------------------------------------- records

    def _apply_records(self, change: RecordsChanged, now: float) -> None:
        """Apply the change, then update what follows from the records, and last the rows of "What happened"."""
        if self.swarm is None:
            self._track_drains(change, now)
        self.records.apply(change)
        self._update_nodes_from_records()
        self.moves.apply(change, self.records, self.names)
        self._service_table.apply_records(change, now)
        if self.swarm is None:
            self._report_changed_records(change, now)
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

    def _update_nodes_from_records(self) -> None:
        records = self.records.records_of(Node)
        if self.swarm is not None:  # only its records say which nodes a Docker swarm has
            self._set_nodes(
                NodeEntry(id=node.id, name=node.name, role=node.role, address=node.status.address) for node in records
            )
        for record in records:
            if (node := self.nodes.get(self.names.get(record.id, ""))) is not None:
                node.apply_record(record)

    def _report_changed_records(self, change: RecordsChanged, now: float) -> None:
        for record in change.records:
            if isinstance(record, Service) and (row := rollback_banner(record, now)) is not None:
                self.incident_tracker.banners.write((record.id, row.since), row)
        if not change.more:
            self.changes.apply_records(self.records, lambda: self.state(now), now)
            self.incident_tracker.record_moves(self.moves.moves)

    # ------------------------------------------------------------------------------------------------ reading the model

    @property
    def is_down(self) -> bool:
        """Whether `swarmtui down` was run, according to the cluster record or the host's event."""
        return self.host.is_shut_down or any(cluster.shutting_down for cluster in self.records.records_of(Cluster))

    def assessment(self, now: float) -> ClusterAssessment:
        if self.swarm is not None:
            return SwarmAssessment(self.nodes, self.records.records_of(Node), self.swarm, now)
        report = self.host.report
        links = {} if report is None else report.links
        timers_run = not any(fault.stops_timers for fault in self.host.faults)
        pace = slow_motion_factor(report)
        return ClusterAssessment(
            self.nodes, self.names, links, now, is_down=self.is_down, timers_run=timers_run, pace=pace
        )

    def state(self, now: float) -> ClusterState:
        """Return the nodes, tasks and moves at `now`, from which the rows of "What happened" are measured."""
        assessment = self.assessment(now)
        table = self._service_table.get(assessment, self.names, self.host.report)
        return ClusterState(assessment, table.tasks, self.moves.moves)

    def locks(self, now: float) -> LocksSeen:
        return self._locks.shown_at(now, self._expired_leases)

    def _current_leader(self, assessment: ClusterAssessment) -> CurrentLeader:
        mark = assessment.leader and assessment.leader.mark
        if mark and mark.commit < mark.last and self.leaderships.awaits_first_commit(mark.term):
            return attrs.evolve(assessment.leadership, awaits_first_commit=True)
        return assessment.leadership

    def snapshot(self, now: float) -> ClusterSnapshot:
        assessment = self.assessment(now)
        table = self._service_table.get(assessment, self.names, self.host.report)
        connection, connection_since, connection_reason = assessment.connection
        facts = collect_facts(assessment, self.records.all_records(), assessment.pace)
        banner = self._banner(assessment, facts)
        service_rows = table.rows(self.host.report, now)
        active_faults = table.active_faults(self.host.faults)
        health = HealthFacts(
            quorum=assessment.quorum,
            nodes=table.context.nodes,
            replicas=[service.replicas for service in service_rows],
            troubles=[service.trouble for service in service_rows if service.trouble],
            host=self.host.report,
            is_host_silent=self.host.is_silent,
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
            leadership=self._current_leader(assessment),
            nodes=node_rows(assessment, table, self.leaderships),
            voters=assessment.voters,
            reachable=assessment.reachable_voters,
            connectivity=assessment.connectivity,
            has_records=self.records.index > 0,
            problems=find_problems(health),
            notes=table.notes(self.host.report, now) if connection is ConnectionState.LIVE else (),
            services=service_rows,
            tasks=table.tasks,
            tasks_by_service=table.tasks_by_service,
            moves=tuple(move for move in self.moves.moves if move.is_recent(now)),
            swarm=self.swarm,
            locks=self.locks(now),
            used_keys=self.used_keys.newest_first,
            are_chips_put_away=self.used_keys.is_put_away,
            faults=active_faults,
            traffic_marks=traffic_marks(self.host.faults, table.tasks),
            host_responds=self.host.report is not None,
            host_reason=self.host.reason,
            gone_reason=self.host.gone_reason,
            banner=banner and self.costs.with_cost(banner),
            facts=facts,
            usage=self.usage,
            earlier_banners=tuple(map(self.costs.with_cost, self.incident_tracker.earlier_banners(banner))),
            sides=assessment.cuts.sides(),
            writes=self.write_rate.counts,
            connections=self.connections.seconds,
            outages=tuple(self.incident_tracker.outages.end_by_start.items()),
            leaders=tuple((span.name, span.term, span.led_at) for span in self.leaderships.started_since(0.0)),
            capabilities=self.capabilities,
        )

    def _banner(self, assessment: ClusterAssessment, facts: Facts) -> Banner | None:
        """Return the row that "What happened" shows in full."""
        if isinstance(assessment, SwarmAssessment):
            banner = assessment.banner
        else:
            banner, measured = self.incident_tracker.banner(assessment)
            if banner is not None:
                banner = self.reasons.with_reasons(banner, measured, facts)
            banner = self._prefer_recorded_banner(banner, assessment.now)
        return prefer_rollback_banner(banner, self.records.records_of(Service), assessment.now)

    def _prefer_recorded_banner(self, banner: Banner | None, now: float) -> Banner | None:
        """Return the banner that was shown when recording began, or `banner` once the recorded one is outdated."""
        recorded = self._recorded_banner
        if recorded is None or now > recorded.until or self.incident_tracker.current:
            return banner
        if banner and banner.since > recorded.recorded_at:
            return banner
        return _restore_banner(recorded, self.nodes)


def _restore_banner(recorded: observations.RecordedBanner, node_names: Iterable[str]) -> Banner:
    nodes = older_wording.nodes_in_banner(recorded.parts, node_names)
    return Banner(recorded.parts, recorded.settled, recorded.ink, recorded.since, recorded.why, nodes=nodes)


def _condition_may_differ(before: Mark, after: Mark) -> bool:
    """Whether the node's condition may have changed. Most status updates only report a longer log."""
    return before.raft_role != after.raft_role or before.term != after.term or before.holds_quorum != after.holds_quorum
