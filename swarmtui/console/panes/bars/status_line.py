"""Draws the header: the cluster's name, its health, who leads, whether writes work, and whether the screen is live."""

from collections import Counter

from swarmtui.console.drawing.bars import Clause, header_row
from swarmtui.console.drawing.ink import Line, Pen, Span, line_width, one_line, shorten, term_ink
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, ConnectionState, CurrentLeader
from swarmtui.console.model.services import ServiceState
from swarmtui.console.panes.bars.badge import health_badge, updating_service
from swarmtui.console.panes.bars.time_bar import history_label
from swarmtui.console.panes.base.line_widget import LineWidget
from swarmtui.console.panes.services.port_notes import NOTE_INK, header_text
from swarmtui.console.raft_screen.picture import RaftPicture
from swarmtui.console.view import View
from swarmtui.health.managers.quorum import QuorumHealth
from swarmtui.health.problems import ProblemKind
from swarmtui.health.troubles import TroubleKind
from swarmtui.objects.faults.fault_kinds import traits_of
from swarmtui.util.durations import clock_text, format_age

WRITES_WORK: Clause = [[("writes work", "")]]
WRITES_STOPPED: Clause = [[("writes stopped", "bad")]]
UPDATES_MAX = 2
NAME_SHARE = 6  # the cluster's name takes at most a sixth of the line
CONTEXT_SHARE = 4  # a Docker context's name may take a quarter, as it tells production from staging


class StatusLine(LineWidget):
    """The header. Without `facts.shows_raft` it shows service counts, and without `shows_health` only the leader."""

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.shows_health = True

    def set_shows_health(self, shows_health: bool) -> None:
        self.shows_health = shows_health

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        snapshot = view.snapshot
        pen = _draw_cluster_name(view, width)
        corner = _corner_spans(view, shows_live=self.facts.shows_raft)
        if view.story is not None:
            # The snapshot may be of another time than the story, or may not show its fault yet.
            if view.story.scene.conditions or view.story.scene.tasks or not view.story.has_history:
                return [header_row(pen.line(), [], corner, width)]
        elif self.facts.shows_messages and view.is_at_step and view.steps.states_at(view.step_position):
            return [_paused_header(pen, view, width)]
        if not self.shows_health and snapshot.connection is ConnectionState.LIVE:
            clauses = [_current_leader_clause(snapshot)] if snapshot.leadership.name else []
            return [header_row(pen.line(), clauses, corner, width)]
        trouble = None if self.facts.shows_raft else trouble_badge(view, width)
        pen.write(*trouble or health_badge(snapshot, any_node_responds=view.any_node_responds))
        clauses = _cluster_clauses(snapshot) if self.facts.shows_raft else _service_clauses(snapshot)
        is_routine = not self.facts.shows_raft or snapshot.quorum.health is QuorumHealth.HEALTHY
        routine_clauses = clauses if is_routine else []
        if not trouble and snapshot.connection is ConnectionState.LIVE and snapshot.quorum.health.takes_writes:
            clauses = _with_updates(clauses, snapshot, pen.room - line_width(corner))
        clauses = _with_faults(clauses, snapshot, pen.room - line_width(corner))
        clauses = _with_note(clauses, routine_clauses, snapshot, pen.room - line_width(corner))
        return [header_row(pen.line(), clauses, corner, width)]


def _with_note(clauses: list[Clause], routine: list[Clause], snapshot: ClusterSnapshot, room: int) -> list[Clause]:
    """Add the newest note if it fits. It has priority only over the `routine` clauses, which report no problem."""
    if not snapshot.notes:
        return clauses
    urgent = [clause for clause in clauses if clause not in routine]
    room -= len("  ") + sum(line_width(clause[0]) + len(" · ") for clause in urgent)
    text = header_text(snapshot.notes, room)
    return [*urgent, _clause(text, ink=NOTE_INK), *routine] if text else clauses


def _paused_header(pen: Pen, view: View, width: int) -> Line:
    position = view.step_position
    corner = f" ‖ PAUSED  step {position + 1:,} of {len(view.steps):,} "
    return step_header(pen, RaftPicture(view.steps, position, position), view, corner, width)


def step_header(pen: Pen, picture: RaftPicture, view: View, corner: str, width: int) -> Line:
    """Say who leads at the step that is shown. The snapshot can be some milliseconds before or after that."""
    leaders = (CurrentLeader(leader.name, picture.states[leader.name].term) for leader in picture.leaders)
    clauses = [_leader_clause(leader) for leader in leaders] or [_clause("no leader", ink="warn")]
    time = view.format_time(view.steps.steps[view.step_position].time, milliseconds=True)
    return header_row(pen.line(), [*clauses, _clause(time, ink="quiet")], [(corner, "held-fill")], width)


def _with_updates(clauses: list[Clause], snapshot: ClusterSnapshot, room: int) -> list[Clause]:
    """Add the progress of each update that the badge leaves out. "What happened" has the cause of a failure."""
    # An update can stay paused for days, so the leader and the count of managers have priority over it.
    leading_clauses = clauses[:3]  # who leads, whether writes work, and how many managers are up
    room -= len("  ") + sum(len(" · ") + line_width(clause[0]) for clause in leading_clauses)
    before: list[Clause] = []
    after: list[Clause] = []
    updates = [(service, service.update) for service in snapshot.services if service.update]
    for service, update in sorted(updates, key=lambda pair: pair[0].name != snapshot.headline.subject)[:UPDATES_MAX]:
        if service is updating_service(snapshot):
            continue
        text = one_line(f"{service.name} {update.summary}")
        if update.state.is_paused and snapshot.headline.subject == service.name:
            text = f"at {update.count}"
        place = after if before and len(text) > room else before
        place.append(_clause(text, ink="warn"))
        room -= len(" · ") + len(text)
    return [*before, *clauses, *after]


def _with_faults(clauses: list[Clause], snapshot: ClusterSnapshot, room: int) -> list[Clause]:
    """Add the list of faults. It comes first if the badge is about them, and otherwise after the cluster's state."""
    faults = [fault for fault in snapshot.faults if traits_of(fault.kind).is_harmful]  # the corner shows slow motion
    if not faults or snapshot.connection is not ConnectionState.LIVE:
        return clauses
    headline = snapshot.headline
    texts = [one_line(fault.summary) for fault in faults]
    if [text.lower() for text in texts] == [str(headline).lower()] and not updating_service(snapshot):
        return clauses  # the badge already says the same
    newest_and_rest = [f"{texts[0]}, +{len(texts) - 1} more"] if len(texts) > 1 else []
    count = f"{len(texts)} faults" if len(texts) > 1 else "1 fault"
    fault_clause = _clause(", ".join(texts), *newest_and_rest, count, ink="warn")
    if headline.kind not in (ProblemKind.FAULT, ProblemKind.PAUSED_TASK):
        return [*clauses, fault_clause]
    if len(texts) > 1:  # leave room for the first two statements: who leads, and whether writes work
        room -= len("  ") + sum(len(" · ") + line_width(clause[0]) for clause in clauses[:2])
        fault_clause = [form for form in fault_clause if line_width(form) <= room] or fault_clause[-1:]
    return [fault_clause, *clauses]


def trouble_badge(view: View, width: int) -> Span | None:
    """Return a badge with the cause if exactly one service is in trouble and the text fits in the header."""
    troubled = [service for service in view.snapshot.services if service.is_failing]
    if len(troubled) != 1 or not view.any_node_responds or view.snapshot.headline.kind is not ProblemKind.SERVICE:
        return None
    (service,) = troubled
    text = f"{service.name}: {service.text}"
    if service.trouble is not None and service.trouble.kind is TroubleKind.FAILED:
        errors = (task.brief_error for task in view.snapshot.tasks_by_service[service.name] if task.past and task.error)
        if error := next(errors, ""):
            text = f"{service.name} failed: {error}"
    badge = one_line(f" ✗ {text} "), "bad-fill"
    needed_width = line_width([badge, *_corner_spans(view, shows_live=False)])
    return badge if needed_width < _draw_cluster_name(view, width).room else None


def _draw_cluster_name(view: View, width: int) -> Pen:
    snapshot = view.snapshot
    name = f"via {snapshot.swarm.context}" if snapshot.swarm and snapshot.swarm.context else snapshot.name
    name = shorten(name, width // (NAME_SHARE if snapshot.capabilities.is_local else CONTEXT_SHARE))
    return Pen(width).write(f" {name} ", "strong")


def _corner_spans(view: View, *, shows_live: bool) -> list[Span]:
    """Return the labels for the header's right corner, such as `REC` or `LIVE`."""
    snapshot = view.snapshot
    spans = []
    if not snapshot.host_responds and snapshot.host_reason and snapshot.connection is not ConnectionState.DOWN:
        spans.append((" ? host silent ", "warn"))
    if view.dropped:
        spans.append((f" {view.dropped:,} dropped ", "warn"))
    # Only a replay has a speed. It can change nothing, so it needs neither of these labels.
    if view.time is None or view.time.speed is None:
        if view.watch:
            spans.append((" read-only ", "quiet-fill"))
        elif not snapshot.capabilities.is_local:
            spans.append((" WRITE ", "warn-fill"))
    if view.is_recording:
        spans.append((" REC ", "bad-fill"))
    if connection := connection_span(view):
        spans.append(connection)
    elif shows_live and not spans:
        spans.append((" LIVE ", "quiet"))
    if spans and spans[0][1].endswith("-fill"):
        spans.insert(0, (" ", ""))  # the label's own space has its colour, and so does not separate it from the text
    return spans


def connection_span(view: View) -> Span | None:
    """Return the label for a past, held, slowed or disconnected view, or None if it is live at full speed."""
    snapshot = view.snapshot
    if view.is_earlier_page:
        return " PAST: earlier page ", "held-fill"
    if view.time is not None and view.time.is_past:
        return history_label(view, view.time)
    if view.held_at is not None:
        if not view.any_node_responds:
            behind = " · nodes unreachable"
        elif view.events_behind:
            behind = f" · {view.events_behind:,} behind"
        else:
            behind = ""
        today = view.now if view.time is None else view.time.live_now
        return f" ‖ HELD {clock_text(view.held_at, today, utc=view.utc)}{behind} ", "held-fill"
    if snapshot.connection is ConnectionState.LIVE:
        if snapshot.are_timers_stopped:
            return " TIMERS STOPPED ", "held-fill"
        return (f" SLOW {snapshot.facts.pace:g}x ", "held-fill") if snapshot.facts.pace > 1 else None
    since = "" if snapshot.connection_since is None else f"since {view.format_time(snapshot.connection_since)} "
    if snapshot.connection is ConnectionState.DOWN:
        return f" {since}", "quiet"
    ink = "quiet" if snapshot.connection is ConnectionState.CONNECTING else "bad-fill"
    return f" ? {snapshot.connection.value} {since}", ink


def _cluster_clauses(snapshot: ClusterSnapshot) -> list[Clause]:
    """Return the header's statements about the leader and quorum, the most important first."""
    quorum = snapshot.quorum
    if snapshot.connection is not ConnectionState.LIVE:
        since = snapshot.connection_since
        if since is not None and snapshot.connection is ConnectionState.STALE:
            return [_clause(f"last update {format_age(snapshot.now - since)} ago")]
        return []
    if quorum.health is QuorumHealth.UNKNOWN:
        return [_clause(quorum.description)]
    running = sum(node.name in snapshot.voters and node.condition.is_responding for node in snapshot.managers)
    state = "connected" if running > quorum.working or any(node.cut_off for node in snapshot.managers) else "up"
    counts = [f"{quorum.working} of {quorum.voters} {noun}{state}" for noun in ("managers ", "")]
    if quorum.health.stops_writes:
        needed = [f"{count}, {quorum.needed} needed" for count in counts if quorum.health is QuorumHealth.NO_QUORUM]
        return [WRITES_STOPPED, _clause(*needed, *counts)]
    clauses = [_current_leader_clause(snapshot), _writes_clause(snapshot), _clause(*counts)]
    if quorum.risk and (quorum.health is QuorumHealth.AT_RISK or snapshot.connectivity.has_cuts):
        clauses.append(_clause(quorum.risk, ink="warn"))
    elif quorum.may_fail:
        noun = "failures" if quorum.may_fail > 1 else "failure"
        clauses.append(_clause(f"survives {quorum.may_fail} more {noun}", ink="quiet"))
    return clauses


def _writes_clause(snapshot: ClusterSnapshot) -> Clause:
    if snapshot.quorum.refuses_writes:
        return _clause("its disk has no room", ink="bad")
    if snapshot.leadership.awaits_first_commit:
        return _clause("writes wait for its first commit", "writes wait", ink="warn")
    return WRITES_WORK


def _current_leader_clause(snapshot: ClusterSnapshot) -> Clause:
    return _leader_clause(snapshot.leadership, shows_term=snapshot.capabilities.shows_raft)


def _leader_clause(leader: CurrentLeader, *, shows_term: bool = True) -> Clause:
    term = [(f" term {leader.term}", term_ink(leader.term))] if shows_term else []
    return [[(f"{one_line(leader.name)} leads", "leader"), *term]]


def _clause(*texts: str, ink: str = "") -> Clause:
    """Make a clause from its alternative wordings, the longest first."""
    return [[(text, ink)] for text in texts]


def _service_clauses(snapshot: ClusterSnapshot) -> list[Clause]:
    if not snapshot.quorum.health.takes_writes:
        return []
    running = sum(service.running > 0 for service in snapshot.services)
    clauses = [_clause(f"{running} running")] if snapshot.has_records else []
    counts = Counter(service.state for service in snapshot.services)
    idle = (ServiceState.STOPPED, ServiceState.COMPLETE, ServiceState.SCHEDULED)
    return clauses + [_clause(f"{counts[state]} {state.name.lower()}", ink="quiet") for state in idle if counts[state]]
