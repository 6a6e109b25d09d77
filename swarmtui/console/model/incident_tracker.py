"""Writes the rows of "What happened", and measures the consequences of the latest fault, recovery or drain.

Every row begins with an event, and has that event's time. Only the latest one is measured, until its numbers are final
or the next one begins. From then on nothing changes it, so a later election or outage is never blamed on it.
"""

from __future__ import annotations

import copy
import math
from collections import deque
from collections.abc import Callable, Iterable, Sequence

import attrs

from swarmtui.console.model import incident
from swarmtui.console.model.banner_history import BannerHistory
from swarmtui.console.model.catch_ups import CatchUps
from swarmtui.console.model.cluster_assessment import ClusterAssessment
from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.model.drain import Drain
from swarmtui.console.model.exclusion import exclusion_row
from swarmtui.console.model.host_changes import (
    FaultBegan,
    FaultChange,
    FaultEnded,
    HostChange,
    HostChanges,
    NodeFailed,
    NodeReturned,
)
from swarmtui.console.model.incident import SAME_STEP_S, SHOWN_FOR_S, Incident
from swarmtui.console.model.leaderships import LEADERSHIPS_MAX, Leaderships
from swarmtui.console.model.other_moves import OtherMoves
from swarmtui.console.model.recovery import Recovery
from swarmtui.console.model.services import TaskRow
from swarmtui.console.model.task_moves import TaskMove
from swarmtui.health.partitions import main_side_first
from swarmtui.health.quorum import QuorumHealth
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import (
    EventName,
    HostFault,
    NewSnapshot,
    RaftRole,
    ReasonCode,
    TaskSignal,
    event_name,
    new_role,
    reason_code,
)
from swarmtui.objects.fault_kinds import traits_of
from swarmtui.wire.host_calls import HostReport

OUTAGES_MAX = 12
SETTLES_AFTER_S = 30.0  # an incident is closed once writes have worked for this long
HEARD_LATE_S = 1.0  # nodes may react to a fault or its healing this long before the host reports it
STARTUP_RULES = ("", ReasonCode.GENESIS, ReasonCode.ONLY_VOTER)  # an election for one of these reasons gets no row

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
        self.current: Measured | None = None
        self.banners = BannerHistory()
        self.outages: dict[float, float | None] = {}  # end time by start time; None while it lasts
        self.opened_at = math.inf  # faults from before the console opened get no row, as they were not measured
        self._leaderships = leaderships
        self.catch_ups = CatchUps()
        self._other_moves = OtherMoves()
        # The time and the reason for each node that was marked down and has no row yet.
        self._unreported_downs: dict[str, tuple[float, str]] = {}
        self._reported_downs: set[str] = set()  # the nodes that have a "marked down" row and are not ready again
        # The key of each node's last row about a refused start.
        self._refusal_row_keys: dict[str, tuple[float, str]] = {}
        self._excluded_managers: frozenset[str] = frozenset()  # the managers that the row of a forced cluster names
        self._host_changes = HostChanges()
        self._row_key = 0  # the key of the current row in the history
        self._host_fault_ids: frozenset[int] = frozenset()  # the faults in the host's latest report
        self._returned_at: dict[str, float] = {}  # when each node last began to respond again
        self._no_quorum_at = 0.0  # when the cluster last lacked a quorum
        self._outage_incident: Incident | None = None  # the incident that stopped writes, until they resume
        self._unreported_wins: list[Event] = []  # the elections that have no row yet
        self._reported_terms: deque[int] = deque(maxlen=LEADERSHIPS_MAX)  # the terms whose election a row reports

    def forget_rows(self) -> None:
        self.current = None
        self._outage_incident = None
        self.banners = BannerHistory()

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
        """Give the current row the moves of its tasks, and write rows for the others."""
        current = self.current
        reported_ids: set[str] = set()
        if isinstance(current, Incident | Drain) and not current.closed:
            lost = set(current.slots.values())
            current.moves = tuple(move for move in moves if move.old_id in lost)
            reported_ids = {move.new_id for move in current.moves}
        self._other_moves.write_rows(moves, reported_ids, self.banners)

    def record_down(self, node: str, reason: str, moment: float) -> None:
        """Note that the leader has marked a node down. `update` decides later whether that needs a row of its own."""
        self._unreported_downs[node] = moment, reason

    def record_ready(self, node: str, moment: float) -> None:
        """Write a row for a node that is ready again, if there was a row when it was marked down."""
        if node in self._reported_downs:
            self._reported_downs.remove(node)
            self.write_note(moment, f"{node} is ready again", "good", nodes=(node,))

    # ------------------------------------------------------------------------------------------------------- causes

    def apply_event(self, event: Event, state: Callable[[], ClusterState]) -> None:
        """Begin a row if the event deserves one. Few do, so `state` is computed only then."""
        self.catch_ups.apply_event(event)
        if event_name(event) == EventName.SNAPSHOT_TAKEN:
            self._report_snapshot(event, state().assessment)
        elif new_role(event) == RaftRole.LEADER:
            if reason_code(event) not in STARTUP_RULES:
                self._unreported_wins = [*self._unreported_wins[-LEADERSHIPS_MAX:], event]
        elif event.kind == EventKind.FAULT and event.object and not HostFault.from_event(event):  # a signal to one task
            if self._is_after_opening(event.time):
                signal = TaskSignal.from_event(event) or TaskSignal()
                self.write_note(event.time, _task_fault_text(signal) or event.text, "warn", task=signal.task)
        elif changes := self._host_changes.from_event(event):
            self._apply_changes(changes, state())

    def apply_host_report(self, report: HostReport, state: ClusterState) -> None:
        before = self._host_fault_ids
        self._host_fault_ids = frozenset(fault.id for fault in report.faults)
        if isinstance(self.current, Incident) and (before - self._host_fault_ids).intersection(self.current.faults):
            self.current.closed = True  # what follows is a consequence of the healing, whose event is on its way
        self._apply_changes(self._host_changes.from_report(report, state.now), state)

    def _is_after_opening(self, moment: float) -> bool:
        """Whether this moment is late enough for the console to have watched the consequences."""
        return moment > self.opened_at - HEARD_LATE_S

    def _apply_changes(self, changes: Iterable[HostChange], state: ClusterState) -> None:
        for change in changes:
            if self._is_after_opening(change.time):
                self._apply_change(change, state)

    def _apply_change(self, change: HostChange, state: ClusterState) -> None:
        match change:
            case NodeFailed(time, node, is_refused=True):
                self._refusal_row_keys[node] = time, f"{node} could not be started"
                self.write_note(*self._refusal_row_keys[node], "bad", nodes=(node,))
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
                is_any_fault_left = any(fault.is_between_nodes for fault in self._host_changes.in_force.values())
                healed = change.text if is_any_fault_left else Recovery.NETWORK
                nodes = change.nodes if is_any_fault_left else ()
                recovery = Recovery(change.time, healed=(healed,), healed_nodes=nodes, faults=(change.id,))
                self._open_recovery(recovery, state)
            case FaultEnded():
                self.write_note(change.time, change.text, "good")
            case FaultChange():
                self.write_note(change.time, change.text, "warn", faults=(change.id,), nodes=change.nodes)

    def write_note(
        self,
        moment: float,
        text: str,
        ink: str,
        *more: str,
        faults: tuple[int, ...] = (),
        nodes: tuple[str, ...] = (),
        task: str = "",
    ) -> None:
        """Write a row that has nothing to measure."""
        row = Banner((text, *more), settled=True, ink=ink, since=moment, faults=faults, nodes=nodes, task=task)
        self.banners.write((moment, text), row)

    def open_incident(self, opened: Incident, state: ClusterState) -> None:
        """Start measuring a fault.

        Faults of one command or in quick succession share a row. Those of one outage are measured from its start.
        """
        current = self.current
        assessment = state.assessment
        if opened.loses_tasks:
            tasks = incident.without_replaced_slots(state.tasks, opened.began - HEARD_LATE_S)
            opened.slots, opened.global_tasks = incident.slots_and_global_tasks_on(tasks, opened.nodes)
        are_all_dead = assessment.dead_nodes.union(opened.nodes).issuperset(assessment.nodes)
        if opened.is_fatal and len(assessment.nodes) > 1 and are_all_dead:
            opened.subject = "all nodes"  # naming only the last node to die would mislead
        if (leading := self._leaderships.last_before(opened.began)) is not None:
            opened.leader_before = leading.name
        is_same_row = isinstance(current, Incident) and current.should_merge_with(opened)
        if isinstance(current, Incident) and is_same_row:
            opened = attrs.evolve(current.merge_later(opened), shown_at=current.shown_at)
        elif (outage := self._outage_at(opened.began)) is not None:
            opened = outage.merge_later(opened)
        self._outage_incident = None if assessment.quorum.held else opened
        self._measure(opened, state, is_same_row=is_same_row)

    def _open_recovery(self, opened: Recovery, state: ClusterState) -> None:
        """Start measuring a recovery. Nodes that return, or faults that heal, in quick succession share a row."""
        current = self.current
        is_same_row = isinstance(current, Recovery) and opened.began - current.last_change_at < SAME_STEP_S
        if isinstance(current, Recovery) and is_same_row:
            opened = current.merge_later(opened)
        else:
            outage = self._outage_at(opened.began)
            opened.had_leader = state.assessment.leader is not None
            opened.outage_began = outage.began if outage else None
        for node, moment in self._returned_at.items():  # a node can respond before the host reports its start
            opened.record_response(node, moment)
        self._measure(opened, state, is_same_row=is_same_row)

    def open_drain(self, node: str, began: float, state: ClusterState) -> None:
        """Start tracking a drain, given the `state` before it. Nodes that are drained together share a row."""
        slots, global_tasks = incident.slots_and_global_tasks_on(
            [task for task in state.tasks if not task.past], (node,)
        )
        last = self.current
        opened = Drain(began, (node,), slots, global_tasks)
        is_same_row = isinstance(last, Drain) and node not in last.nodes and 0 <= began - last.began < SAME_STEP_S
        if isinstance(last, Drain) and is_same_row:
            opened = Drain(last.began, (*last.nodes, node), slots | last.slots, last.global_tasks + global_tasks)
        self._measure(opened, state, is_same_row=is_same_row)

    def end_drain(self, node: str, moment: float) -> None:
        if isinstance(self.current, Drain) and node in self.current.nodes:
            self.current.closed = True
        text = f"{node} no longer drained → running tasks stay where they are"
        self.write_note(moment, text, "good", "`service rebalance` spreads them out", nodes=(node,))

    def _measure(self, opened: Measured, state: ClusterState, *, is_same_row: bool) -> None:
        """Make `opened` the current row. With `is_same_row`, it replaces the row that was current."""
        if is_same_row:
            self.banners.remove(self._row_key)
        else:
            self._row_key += 1
        self.current = opened
        if state.moves:
            self.record_moves(state.moves)
        self.record_tasks(state)  # tasks may have moved before the fault was reported
        self.update(state.assessment)

    def _outage_at(self, moment: float) -> Incident | None:
        """Return the incident that stopped writes, or None if they had resumed by `moment` or not yet stopped."""
        if self._outage_incident is None or moment < self._outage_incident.began:
            return None
        spans = self._leaderships.started_since(self._outage_incident.began)
        have_writes_resumed = any(span.wrote_at is not None and span.wrote_at <= moment for span in spans)
        return None if have_writes_resumed else self._outage_incident

    # ------------------------------------------------------------------------------------------------- consequences

    def update(self, assessment: ClusterAssessment) -> None:
        """Update the outages and the current row, and close that once its numbers are final."""
        self._update_outages(assessment)
        self.catch_ups.update(assessment)
        self._report_exclusion(assessment)
        for node in list(self._unreported_downs):
            self._report_down_node(node, assessment)
        if self.current is not None and not self.current.closed:
            self._update_row(self.current, assessment)
        if self._unreported_wins:
            self._unreported_wins = [win for win in self._unreported_wins if not self._report_election(win, assessment)]

    def _update_outages(self, assessment: ClusterAssessment) -> None:
        """End the open outage if there is a quorum again, or begin one if writes have stopped."""
        current = self.current
        now = assessment.now
        if assessment.quorum.held:
            self._outage_incident = None
            self.outages = {began: ended or now for began, ended in self.outages.items()}
            return
        self._no_quorum_at = now
        if isinstance(current, Incident) and not current.closed and not current.kept_leader:
            self._outage_incident = current
        if assessment.quorum.health.stops_writes and None not in self.outages.values():
            if self._outage_incident is not None:
                has_written = self._outage_at(now) is None  # a leader may have committed briefly between two faults
                self.outages[now if has_written else self._outage_incident.began] = None
            elif assessment.quorum.health is QuorumHealth.NO_QUORUM:
                self.outages[now] = None
        while len(self.outages) > OUTAGES_MAX:
            del self.outages[min(self.outages)]

    def _update_row(self, current: Measured, assessment: ClusterAssessment) -> None:
        """Measure and write the current row. Once known, its exact duration replaces the estimate in `outages`."""
        if isinstance(current, Drain):  # a drain stays open longer, as new tasks may be slow to become healthy
            is_overdue = assessment.now - current.began > SHOWN_FOR_S
        else:
            is_overdue = assessment.now - max(current.began, self._no_quorum_at) > SETTLES_AFTER_S
        row = self._measure_row(current, assessment)
        current.closed = row.settled or is_overdue
        self.banners.write(self._row_key, attrs.evolve(row, settled=current.closed))
        if row.term and row.term not in self._reported_terms:
            self._reported_terms.append(row.term)
        if isinstance(current, Recovery) and current.outage_began is not None and current.outage_s is not None:
            self.outages[current.outage_began] = current.outage_began + current.outage_s
        elif isinstance(current, Incident) and current.writes_after_s is not None:
            was_outage = current.began in self.outages or current.leader_before in current.nodes
            if was_outage:
                self.outages[current.began] = current.began + current.writes_after_s

    def _measure_row(self, current: Measured, assessment: ClusterAssessment) -> Banner:
        if not isinstance(current, Drain):
            current.measure(assessment, self._host_fault_ids, self._leaderships.started_since(current.began))
        if isinstance(current, Recovery):
            return current.banner(assessment, self.catch_ups)
        return current.banner(assessment)

    def _report_snapshot(self, event: Event, assessment: ClusterAssessment) -> None:
        """Write a row for a Raft snapshot, unless the cluster has only one voter."""
        if len(assessment.voters) > 1 and self._is_after_opening(event.time):
            snapshot = NewSnapshot.from_event(event)
            steps = [f"it keeps its log from entry {snapshot.first} on"] if snapshot else []
            text = f"{event.node} took a snapshot up to entry {event.index}"
            self.write_note(event.time, text, "good", *steps, nodes=(event.node,))

    def _report_exclusion(self, assessment: ClusterAssessment) -> None:
        """Write one row for a forced cluster, in place of the rows about the refused starts of its old managers.

        The host refuses those starts before the console can know that a new cluster was forced.
        """
        excluded = frozenset(assessment.excluded_managers)
        for name in excluded.intersection(self._refusal_row_keys):
            self.banners.remove(self._refusal_row_keys.pop(name))
        if not excluded <= self._excluded_managers:
            row = exclusion_row(assessment, self._leaderships)
            if row is None:
                return  # the new leader is not known yet
            self.banners.remove(("excluded", row.since))
            self.banners.write(("excluded", row.since), row)
        self._excluded_managers = excluded

    def _report_down_node(self, node: str, assessment: ClusterAssessment) -> None:
        """Write a row for a node that the leader has marked down, unless a fault's row says what became of it."""
        moment, reason = self._unreported_downs[node]
        current = self.current
        has_row = node in assessment.dead_or_paused_nodes
        if isinstance(current, Incident):
            has_row |= current.loses_tasks and node in current.nodes
        elif isinstance(current, Recovery):
            has_row |= node in current.nodes and moment < current.began + HEARD_LATE_S
        if has_row or assessment.is_down:
            del self._unreported_downs[node]
        elif assessment.now - moment >= HEARD_LATE_S:
            del self._unreported_downs[node]
            self._reported_downs.add(node)
            self.write_note(moment, f"{node} marked down", "warn", reason, nodes=(node,))

    def _report_election(self, win: Event, assessment: ClusterAssessment) -> bool:
        """Write a row for an election that no fault's row reports, such as a transfer.

        Return False if it is too early to decide, so that the election is offered again.
        """
        age_s = assessment.now - win.time
        if win.term in self._reported_terms or age_s > SHOWN_FOR_S:
            return True
        if reason_code(win) == ReasonCode.DIAL_REFUSED and age_s < HEARD_LATE_S:
            return False  # the host is about to report the old leader's death
        if not self._is_after_opening(win.time):
            leadership = assessment.leadership
            if (win.node, win.term) != (leadership.name, leadership.term):
                # This election took place before the console opened, so it gets a row only if its winner still leads.
                # Drop it if a later term has begun; otherwise the winner's status may be yet to arrive.
                return win.term < leadership.term
        self._reported_terms.append(win.term)
        text = f"election → {win.node} leads term {win.term}"
        row = Banner((text,), settled=True, ink="good", since=win.time, term=win.term, nodes=(win.node,))
        self.banners.write(("election", win.term), row)
        return True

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
        if current is not None and not current.closed:
            # Only `update` settles a row, so that a row shown as settled is the one that stays in the history.
            row = attrs.evolve(self._measure_row(copy.copy(current), assessment), settled=False)
        elif rows := self.banners.rows:
            row = rows[-1]
            current_row = self.banners.row(self._row_key)
            if current_row is not None and current_row.term and current_row.term == row.term:
                row = current_row  # the fault was reported after its election, and says more
            current = current if row is current_row else None
        else:
            return None, None
        return (row, current) if assessment.now - row.since <= SHOWN_FOR_S else (None, None)

    def earlier_banners(self, shown: Banner | None) -> tuple[Banner, ...]:
        """Return the rows other than `shown`, oldest first."""
        rows = self.banners.rows
        return tuple(row for row in rows if shown is None or (row.since, row.cause) != (shown.since, shown.cause))


def _incident_of(fault: FaultChange, assessment: ClusterAssessment) -> Incident:
    verb = traits_of(fault.kind).power_state
    opened = Incident(fault.time, verb, fault.nodes, (fault.id,), command_id=fault.order)
    if traits_of(fault.kind).cuts_off_groups:
        _, *others = main_side_first(fault.sides or assessment.partition_sides, assessment.voters)
        cut_off = frozenset[str]().union(*others)
        opened.verb = incident.CUT_OFF
        opened.nodes = tuple(name for name in fault.nodes if name in cut_off) or fault.nodes
        if len(others) > 1:  # in one list, they would read as one side
            opened.subject = " / ".join(" ".join(name for name in fault.nodes if name in side) for side in others)
    elif not opened.verb:
        opened.subject = fault.text  # as typed, which gives the direction and the amounts
    return opened


def _task_fault_text(signal: TaskSignal) -> str:
    """Describe a signal to a task as a node's fault is described: `web.1 paused`. Return "" for an unknown one."""
    verb = "resumed" if signal.signal == "resume" else traits_of(signal.signal).power_state
    return f"{signal.task} {verb}" if verb else ""
