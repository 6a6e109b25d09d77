"""Writes the rows of "What happened", and measures the consequences of the latest fault, recovery or drain.

Every row begins with an event, and has that event's time. Only the latest one is measured, until its numbers are final
or the next one begins. From then on nothing changes it, so a later election or outage is never blamed on it.

The rows that have nothing to measure come from `election_rows`, `down_rows`, `exclusion` and `other_moves`.
"""

import copy
import math
from collections.abc import Callable, Iterable, Sequence

import attrs

from swarmtui.console.model.cluster_assessment import ClusterAssessment
from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.model.happened import incident
from swarmtui.console.model.happened.banner_history import BannerHistory
from swarmtui.console.model.happened.catch_ups import CatchUps
from swarmtui.console.model.happened.down_rows import DownRows
from swarmtui.console.model.happened.drain import Drain
from swarmtui.console.model.happened.election_rows import ElectionRows
from swarmtui.console.model.happened.exclusion import ExclusionRows, exclusion_row
from swarmtui.console.model.happened.host_changes import (
    HEARD_LATE_S,
    FaultBegan,
    FaultChange,
    FaultEnded,
    HostChange,
    HostChanges,
    NodeFailed,
    NodeReturned,
)
from swarmtui.console.model.happened.incident import SAME_STEP_S, SHOWN_FOR_S, Incident
from swarmtui.console.model.happened.other_moves import OtherMoves
from swarmtui.console.model.happened.outage_history import OutageHistory
from swarmtui.console.model.happened.recovery import Recovery
from swarmtui.console.model.leaderships import Leaderships
from swarmtui.console.model.services import TaskRow
from swarmtui.console.model.task_moves import TaskMove
from swarmtui.health.managers.partitions import main_side_first
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import (
    EventName,
    HostFault,
    NewSnapshot,
    RaftRole,
    TaskSignal,
    event_name,
    new_role,
)
from swarmtui.objects.faults.fault_kinds import traits_of
from swarmtui.wire.host_calls import HostReport

SETTLES_AFTER_S = 30.0  # an incident is closed once writes have worked for this long

Measured = Incident | Recovery | Drain


@attrs.frozen
class ClusterState:
    """What a row needs to measure its consequences: the nodes, the tasks and the moves at one moment."""

    assessment: ClusterAssessment
    tasks: Sequence[TaskRow]
    moves: Sequence[TaskMove]

    @property
    def now(self) -> float:
        return self.assessment.now


class IncidentTracker:
    """Measures one incident, recovery or drain at a time. Each new one ends the measuring of the last."""

    def __init__(self, leaderships: Leaderships) -> None:
        self.banners = BannerHistory()
        self.opened_at = math.inf  # faults from before the console opened get no row, as they were not measured
        self.current: Measured | None = None  # what was measured last; it stays here after it is closed
        self._current_key = 0  # the key of its row in `banners`
        self._measured_row: Banner | None = None  # that row, without the moves that follow a recovery

        # What it is measured against.
        self.catch_ups = CatchUps()
        self.outages = OutageHistory(leaderships)
        self._leaderships = leaderships
        self._host_changes = HostChanges()
        self._host_fault_ids: frozenset[int] = frozenset()  # the faults in the host's latest report
        self._returned_at: dict[str, float] = {}  # when each node last began to respond again

        # The writers of the other rows.
        self.down_rows = DownRows(self.banners)
        self._election_rows = ElectionRows(self.banners)
        self._exclusion_rows = ExclusionRows(self.banners, leaderships)
        self._other_moves = OtherMoves()

    @property
    def open_row(self) -> Measured | None:
        """What is still being measured, if anything."""
        return None if self.current is None or self.current.closed else self.current

    @property
    def _watched_since(self) -> float:
        """The console has watched the consequences of whatever happened after this moment."""
        return self.opened_at - HEARD_LATE_S

    def observe_clock(self, now: float) -> None:
        if now < self.opened_at:
            self.opened_at = now

    def forget_rows(self) -> None:
        self.current = None
        self.outages.blame(None)
        self.banners.clear()

    # ------------------------------------------------------------------------------------------------------- causes

    def apply_event(self, event: Event, state: Callable[[], ClusterState]) -> None:
        """Begin a row if the event deserves one. Few do, so `state` is computed only then."""
        self.catch_ups.apply_event(event)
        if event_name(event) == EventName.SNAPSHOT_TAKEN:
            self._report_snapshot(event, state().assessment)
        elif new_role(event) == RaftRole.LEADER:
            self._election_rows.record_win(event)
        elif event.kind == EventKind.FAULT and event.object and not HostFault.from_event(event):
            self._report_signal_to_task(event)
        elif changes := self._host_changes.from_event(event):
            self._apply_changes(changes, state())

    def _report_snapshot(self, event: Event, assessment: ClusterAssessment) -> None:
        """Write a row for a Raft snapshot, unless the cluster has only one voter."""
        if len(assessment.voters) > 1 and event.time > self._watched_since:
            snapshot = NewSnapshot.from_event(event)
            steps = [f"it keeps its log from entry {snapshot.first} on"] if snapshot else []
            text = f"{event.node} took a snapshot up to entry {event.index}"
            self.banners.write_note(event.time, text, "good", *steps, nodes=(event.node,))

    def _report_signal_to_task(self, event: Event) -> None:
        if event.time > self._watched_since:
            signal = TaskSignal.from_event(event) or TaskSignal()
            self.banners.write_note(event.time, _task_fault_text(signal) or event.text, "warn", task=signal.task)

    def apply_host_report(self, report: HostReport, state: ClusterState) -> None:
        fault_ids = frozenset(fault.id for fault in report.faults)
        ended_ids = self._host_fault_ids - fault_ids
        self._host_fault_ids = fault_ids
        if isinstance(self.current, Incident) and ended_ids.intersection(self.current.faults):
            self.current.close()  # what follows is a consequence of the healing, whose event is on its way
        self._apply_changes(self._host_changes.from_report(report, state.now), state)

    def _apply_changes(self, changes: Iterable[HostChange], state: ClusterState) -> None:
        for change in changes:
            if change.time > self._watched_since:
                self._apply_change(change, state)

    def _apply_change(self, change: HostChange, state: ClusterState) -> None:
        match change:
            case NodeFailed(time, node, is_refused=True):
                self._exclusion_rows.record_refused_start(node, time)
            case NodeFailed(time, node):
                self.open_incident(Incident(time, "exited unexpectedly", (node,)), state)
            case NodeReturned(time, node, was_paused):
                self._open_recovery(Recovery(time, returned={node: "resumed" if was_paused else "started"}), state)
            case FaultChange() if not traits_of(change.kind).is_harmful:
                pass  # slow motion breaks nothing, and the header shows it
            case FaultBegan() if change.nodes:
                self.open_incident(_incident_of(change, state.assessment), state)
            case FaultChange() if traits_of(change.kind).is_power and change.nodes:
                # A kill, stop or pause also ends when another fault replaces it, when the node is removed, or when the
                # cluster shuts down. Its end therefore does not prove a recovery; only NodeReturned does.
                pass
            case FaultEnded() if change.is_between_nodes:
                self._open_recovery(self._recovery_from(change), state)
            case FaultEnded():
                self.banners.write_note(change.time, change.text, "good")
            case FaultChange():
                self.banners.write_note(change.time, change.text, "warn", faults=(change.id,), nodes=change.nodes)

    def _recovery_from(self, ended: FaultEnded) -> Recovery:
        """Describe the end of a fault between nodes. If it was the last one, the whole network has healed."""
        is_any_fault_left = any(fault.is_between_nodes for fault in self._host_changes.in_force.values())
        if is_any_fault_left:
            return Recovery(ended.time, healed=(ended.text,), healed_nodes=ended.nodes, faults=(ended.id,))
        return Recovery(ended.time, healed=(Recovery.NETWORK,), faults=(ended.id,))

    # ---------------------------------------------------------------------------------------------------- opening a row

    def open_incident(self, fault: Incident, state: ClusterState) -> None:
        """Start measuring a fault.

        Faults of one command or in quick succession share a row. Those of one outage are measured from its start.
        """
        opened = _with_state_before(fault, state, self._leaderships)
        last = self.current
        if isinstance(last, Incident) and last.should_merge_with(opened):
            opened = attrs.evolve(last.merge_later(opened), shown_at=last.shown_at)
            self._remove_last_row()
        else:
            if (outage_cause := self.outages.cause_at(opened.began)) is not None:
                opened = outage_cause.merge_later(opened)
            self._keep_last_row()
        self.outages.blame(None if state.assessment.quorum.held else opened)
        self._start_measuring(opened, state)

    def _open_recovery(self, opened: Recovery, state: ClusterState) -> None:
        """Start measuring a recovery. Nodes that return, or faults that heal, in quick succession share a row."""
        last = self.current
        if isinstance(last, Recovery) and last.should_merge_with(opened):
            opened = last.merge_later(opened)
            self._remove_last_row()
        else:
            if (outage_began := self.outages.start_before_repair(opened.began)) is not None:
                opened = attrs.evolve(opened, outage_began=outage_began)
            else:
                opened = attrs.evolve(opened, had_leader=state.assessment.leader is not None)
            self._keep_last_row()
        for node, moment in self._returned_at.items():  # a node can respond before the host reports its start
            opened.record_response(node, moment)
        self._start_measuring(opened, state)

    def open_drain(self, node: str, began: float, state: ClusterState) -> None:
        """Start tracking a drain, given the `state` before it. Nodes that are drained together share a row."""
        current_tasks = [task for task in state.tasks if not task.past]
        slots, global_tasks = incident.slots_and_global_tasks_on(current_tasks, (node,))
        last = self.current
        if isinstance(last, Drain) and node not in last.nodes and 0 <= began - last.began < SAME_STEP_S:
            opened = Drain(last.began, (*last.nodes, node), slots | last.slots, last.global_tasks + global_tasks)
            self._remove_last_row()
        else:
            opened = Drain(began, (node,), slots, global_tasks)
            self._keep_last_row()
        self._start_measuring(opened, state)

    def end_drain(self, node: str, moment: float) -> None:
        if isinstance(self.current, Drain) and node in self.current.nodes:
            self.current.close()
        text = f"{node} no longer drained → running tasks stay where they are"
        self.banners.write_note(moment, text, "good", "`service rebalance` spreads them out", nodes=(node,))

    def _keep_last_row(self) -> None:
        """Leave the last measured row in the history, by writing the next one under a new key."""
        if isinstance(self.current, Recovery) and not self.current.closed and self._measured_row is not None:
            self._measured_row = self.current.as_cut_short(self._measured_row)
            self._write_current_row()
        self._current_key += 1

    def _remove_last_row(self) -> None:
        """Remove the last measured row, because the next one includes it."""
        self.banners.remove(self._current_key)

    def _start_measuring(self, opened: Measured, state: ClusterState) -> None:
        self.current = opened
        self._measured_row = None
        if state.moves:
            self.record_moves(state.moves)
        self.record_tasks(state)  # tasks may have moved before the fault was reported
        self.update(state.assessment)

    # ----------------------------------------------------------------------------------------------------- consequences

    def record_response(self, node: str, moment: float, *, is_back: bool) -> None:
        """Record a node's status update. `is_back` means that it is the first after a silence or a new connection."""
        if is_back:
            self._returned_at[node] = moment
        if isinstance(self.current, Recovery):
            self.current.record_response(node, moment)

    def record_tasks(self, state: ClusterState) -> None:
        """Check whether tasks have moved, after a change to the records."""
        if isinstance(self.current, Incident | Drain):
            self.current.record_tasks(state.tasks, state.assessment.dead_nodes)

    def record_moves(self, moves: Sequence[TaskMove]) -> None:
        """Give the open row the moves of its tasks, and write rows for the others."""
        open_row = self.open_row
        reported_ids: set[str] = set()
        if isinstance(open_row, Incident | Drain):
            open_row.record_moves(moves)
            reported_ids = {move.new_id for move in open_row.moves}
        elif isinstance(self.current, Recovery):
            self.current.record_moves(moves)
            reported_ids = {move.new_id for move in self.current.moves}
            self._write_current_row()
        self._other_moves.write_rows(moves, reported_ids, self.banners)

    def update(self, assessment: ClusterAssessment) -> None:
        """Bring all rows up to date.

        The open row comes after the outages, which it corrects, and before the elections, as it may report one itself.
        """
        open_row = self.open_row
        self.outages.update(assessment, open_row if isinstance(open_row, Incident) else None)
        self.catch_ups.update(assessment)
        self._exclusion_rows.update(assessment)
        self.down_rows.update(assessment, self.current)
        if open_row is not None:
            self._update_open_row(open_row, assessment)
        self._election_rows.update(assessment, self._watched_since)

    def _update_open_row(self, measured: Measured, assessment: ClusterAssessment) -> None:
        """Measure and write the row, and close it once its numbers are final."""
        row = self._measure_row(measured, assessment)
        if row.settled or self._is_overdue(measured, assessment.now):
            measured.close()
        self._measured_row = attrs.evolve(row, settled=measured.closed)
        self._write_current_row()
        if row.term:
            self._election_rows.record_reported(row.term)
        if isinstance(measured, Incident):
            self.outages.correct_from_incident(measured)
        elif isinstance(measured, Recovery):
            self.outages.correct_from_recovery(measured)

    def _write_current_row(self) -> None:
        row = self._measured_row
        if row is None:
            return
        if isinstance(self.current, Recovery) and self.current.moves:
            row = self.current.with_moves(row)
            self.banners.remove(self._current_key)  # it may be settled
        self.banners.write(self._current_key, row)

    def _is_overdue(self, measured: Measured, now: float) -> bool:
        if isinstance(measured, Drain):  # a drain stays open longer, as new tasks may be slow to become healthy
            return now - measured.began > SHOWN_FOR_S
        return now - max(measured.began, self.outages.no_quorum_at) > SETTLES_AFTER_S

    def _measure_row(self, measured: Measured, assessment: ClusterAssessment) -> Banner:
        if isinstance(measured, Recovery):
            measured.measure(assessment, self._host_fault_ids, self._leaderships)
            return measured.banner(assessment, self.catch_ups)
        if isinstance(measured, Incident):
            measured.measure(assessment, self._host_fault_ids, self._leaderships.started_since(measured.began))
        return measured.banner(assessment)

    # --------------------------------------------------------------------------------------------------------- rows

    def banner(self, assessment: ClusterAssessment) -> tuple[Banner | None, Measured | None]:
        """Return the row to show in full, and what it measures. This does not change any state.

        That is the row being measured, or else the newest, or None if nothing happened recently. The row of a forced
        cluster stays until the next fault, because it explains the excluded managers and the jump in term and index.
        """
        current = self.current
        exclusion = exclusion_row(assessment, self._leaderships)
        if exclusion is not None and (current is None or current.began < exclusion.since):
            return exclusion, None
        if (open_row := self.open_row) is not None:
            # Only `update` settles a row, so that a row shown as settled is the one that stays in the history.
            row = attrs.evolve(self._measure_row(copy.copy(open_row), assessment), settled=False)
            if isinstance(open_row, Recovery):
                row = open_row.with_moves(row)
            measured: Measured | None = open_row
        elif rows := self.banners.rows:
            row, measured = self._prefer_current_row(rows[-1])
        else:
            return None, None
        if assessment.now - row.since > SHOWN_FOR_S:
            return None, None
        return row, measured

    def _prefer_current_row(self, newest: Banner) -> tuple[Banner, Measured | None]:
        """Return the newest row and what it measures. A fault's row says more than a later one about its election."""
        current_row = self.banners.row(self._current_key)
        if current_row is None:
            return newest, None
        reports_same_election = bool(current_row.term) and current_row.term == newest.term
        if current_row is newest or reports_same_election:
            return current_row, self.current
        return newest, None

    def earlier_banners(self, shown: Banner | None) -> tuple[Banner, ...]:
        """Return the rows other than `shown`, oldest first."""
        rows = self.banners.rows
        return tuple(row for row in rows if shown is None or (row.since, row.cause) != (shown.since, shown.cause))


def _incident_of(fault: FaultChange, assessment: ClusterAssessment) -> Incident:
    traits = traits_of(fault.kind)
    verb = traits.power_state
    nodes = fault.nodes
    subject = ""
    if traits.cuts_off_groups:
        _, *others = main_side_first(fault.sides or assessment.cuts.sides(), assessment.voters)
        cut_off = frozenset[str]().union(*others)
        verb = incident.CUT_OFF
        nodes = tuple(name for name in fault.nodes if name in cut_off) or fault.nodes
        if len(others) > 1:  # in one list, they would read as one side
            subject = " / ".join(" ".join(name for name in fault.nodes if name in side) for side in others)
    elif not verb:
        subject = fault.text  # as typed, which gives the direction and the amounts
    return Incident(fault.time, verb, nodes, (fault.id,), subject=subject, command_id=fault.order)


def _with_state_before(fault: Incident, state: ClusterState, leaderships: Leaderships) -> Incident:
    """Add what the fault is measured against: the tasks on its nodes, and the leader."""
    if fault.loses_tasks:
        tasks = incident.without_replaced_slots(state.tasks, fault.began - HEARD_LATE_S)
        slots, global_tasks = incident.slots_and_global_tasks_on(tasks, fault.nodes)
        fault = attrs.evolve(fault, slots=slots, global_tasks=global_tasks)
    all_nodes = state.assessment.nodes
    are_all_dead = state.assessment.dead_nodes.union(fault.nodes).issuperset(all_nodes)
    if fault.is_fatal and len(all_nodes) > 1 and are_all_dead:
        fault = attrs.evolve(fault, subject="all nodes")  # naming only the last node to die would mislead
    if (leadership := leaderships.last_before(fault.began)) is not None:
        fault = attrs.evolve(fault, leader_before=leadership.name)
    return fault


def _task_fault_text(signal: TaskSignal) -> str:
    """Describe a signal to a task as a node's fault is described: `web.1 paused`. Return "" for an unknown one."""
    verb = "resumed" if signal.signal == "resume" else traits_of(signal.signal).power_state
    return f"{signal.task} {verb}" if verb else ""
