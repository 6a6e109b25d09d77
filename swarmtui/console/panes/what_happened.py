"""Draws the pane "What happened": recent faults with their consequences, and current problems."""

from __future__ import annotations

import textwrap
from collections.abc import Sequence

from textual import events

from swarmtui.console.arrangement import WHAT_HAPPENED
from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.drawing.ink import Line, Pen, Span, line_width, one_line, shorten
from swarmtui.console.facts import SelectionFacts
from swarmtui.console.model.cluster_snapshot import Banner, ClusterSnapshot, ConnectionState
from swarmtui.console.model.services import ServiceRow
from swarmtui.console.model.task_places import first_few
from swarmtui.console.panes.framed_pane import FramedPane
from swarmtui.console.view import View
from swarmtui.health.faults import ActiveFault
from swarmtui.health.problems import ProblemKind
from swarmtui.health.troubles import TroubleKind
from swarmtui.objects.fault_kinds import FaultTarget, traits_of
from swarmtui.objects.states import TaskState
from swarmtui.util.durations import format_age

FRAMED_ROWS_MIN = 4
NOTICE_ROWS_MAX = 2
WARNING_ROWS_MAX = 5
CONSEQUENCE_S = 2.0  # an exit or start this soon after a row is taken to be its consequence
TIME_WIDTH = len(" 12:01:07  ")
GLYPH_MARGINS = len(" ! ") + 1  # a glyph before the text, and a free cell after it
WRAP_WIDTH_MIN = 9
FAULT_TEXT_WIDTH_MIN = 16  # the notes after a fault's text cannot shorten it further
BANNER_INKS = {"good": "", "warn": "warn", "bad": "error"}

WrappedStep = tuple[list[str], str]  # its rows and its style


class WhatHappenedPane(FramedPane, can_focus=True):
    """Shows the newest fault first. Below FRAMED_ROWS_MIN rows it becomes a notice without a frame.

    With the focus it lists only the banners, one of which is selected.
    """

    NUMBER = WHAT_HAPPENED

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.selection = SelectionFacts()  # `notice_height` is asked before the panes draw, and uses the last frame's
        self._dismissed_since = 0.0
        self._chosen_since = 0.0  # identifies the selected banner

    def show_with_selection(self, view: View, selection: SelectionFacts) -> None:
        self.selection = selection
        self.show(view)

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        if self.is_current_pane and self.banners:
            if height < FRAMED_ROWS_MIN:
                return self._list_rows(view, width, height)
            rows = self._list_rows(view, width - FRAME_CELLS, height - FRAME_CELLS)
            place = [(f" {self._position + 1} of {len(self.banners)} ", "quiet")]
            return self.draw_framed(rows, (width, height), "What happened", detail=place)
        if height < FRAMED_ROWS_MIN:
            return self.rows(view, width, height, is_notice=True)
        hint = _wrap_hint(self.selection.hint, width - FRAME_CELLS)
        room = height - FRAME_CELLS
        if hint and len(self.rows(view, width - FRAME_CELLS, room)) + len(hint) > room:
            hint = []  # the key bar shows the same key
        room -= len(hint)
        earlier = [banner for banner in reversed(view.snapshot.earlier_banners) if self._is_shown(banner, view)]
        earlier = [banner for banner in earlier if not _has_fault_row(banner, view.snapshot)]
        fitting = earlier[: max(0, room - len(self.rows(view, width - FRAME_CELLS, room)))]
        faults_below = [fault_id for banner in fitting for fault_id in banner.faults]
        rows = self.rows(view, width - FRAME_CELLS, room, faults_below=faults_below)
        if rows and earlier and len(rows) + 1 < room:
            rows.append(())
        for position, banner in enumerate(earlier[: max(0, room - len(rows))], 1):
            banners_after = len(earlier) - position  # each of them needs a row
            banner_height = max(1, room - len(rows) - banners_after)
            rows += _banner_rows(banner, view, width - FRAME_CELLS, banner_height, is_over=True)
        if hint:
            if len(rows) < room and (rows or room > 1):
                rows.append(())
            rows += hint
        number = WHAT_HAPPENED if self.banners else None
        return self.draw_framed(rows or [((" nothing yet", "quiet"),)], (width, height), "What happened", number)

    def rows(
        self, view: View, width: int, room: int, *, is_notice: bool = False, faults_below: Sequence[int] = ()
    ) -> list[Line]:
        """Draw the present state. `faults_below` has the IDs of the faults that have a row below it."""
        snapshot = view.snapshot
        # If faults have stopped every node, the host still reports them.
        is_explained_by_host = snapshot.host_responds and snapshot.can_heal and snapshot.quorum.health.stops_writes
        if snapshot.connection is not ConnectionState.LIVE and not is_explained_by_host:
            glyph, ink, parts = _connection_notice(view)
            return _draw_paragraph(glyph, list(map(one_line, parts)), ink, width, room)
        if snapshot.headline.kind is ProblemKind.SPLIT:
            return _draw_paragraph("✗", [one_line(str(snapshot.problems[0]))], "error", width, room)
        banner = snapshot.banner if snapshot.banner is not None and self._is_shown(snapshot.banner, view) else None
        if is_notice and banner is not None and _is_outdated(banner, snapshot):
            banner = None
        faults = _active_faults(snapshot, banner, faults_below)
        if banner is not None and _has_fault_row(banner, snapshot):
            banner = None
        are_faults_first = banner is None or any(fault.since > banner.since for fault in faults)
        reserved = 0 if are_faults_first else 1  # rows reserved for the banner
        reserved_for_faults = 1 if faults else 0
        trouble_rows = self._trouble_rows(snapshot, banner, width, room - reserved - reserved_for_faults)
        fault_rows = _fault_rows(faults, view, width, room - reserved - len(trouble_rows))
        remaining = room - len(trouble_rows) - len(fault_rows)
        banner_rows = _banner_rows(banner, view, width, remaining) if banner is not None and remaining > 0 else []
        return (
            [*fault_rows, *trouble_rows, *banner_rows]
            if are_faults_first
            else [*banner_rows, *trouble_rows, *fault_rows]
        )

    def notice_height(self, view: View, width: int) -> int:
        """Return the height needed when shown as a notice above the other panes, including any frame."""
        if self.is_current_pane:
            return FRAMED_ROWS_MIN
        if view.snapshot.has_warnings or any(task.waits_for_volume for task in view.snapshot.tasks):
            return max(FRAMED_ROWS_MIN, len(self.rows(view, width - FRAME_CELLS, WARNING_ROWS_MAX)) + FRAME_CELLS)
        return len(self.rows(view, width, NOTICE_ROWS_MAX, is_notice=True))

    def _is_shown(self, banner: Banner, view: View) -> bool:
        """Whether the banner has not been dismissed with Esc. A view of the past also shows dismissed ones."""
        return banner.since > self._dismissed_since or (view.time is not None and view.time.is_past)

    def _trouble_rows(self, snapshot: ClusterSnapshot, banner: Banner | None, width: int, room: int) -> list[Line]:
        """Draw the most important problem of a service that is not shown elsewhere, if there is one."""
        if room <= 0:
            return []
        if exits := _describe_unrecorded_exits(snapshot):
            return _draw_paragraph("✗", [exits], "error", width, min(room, NOTICE_ROWS_MAX))
        troubled = [
            service for service in snapshot.services if service.is_failing and not self.facts.header_shows_trouble
        ]
        troubled = [service for service in troubled if not _is_shown_by_banner(service, banner)]
        troubled.sort(key=lambda service: service.name != self.facts.selected_service)
        service = next((service for service in troubled if not self._is_shown_by_strip(service, snapshot)), None)
        if service is None:
            waiting = next((task for task in snapshot.tasks if task.waits_for_volume), None)
            if waiting is None:
                return _node_problem_rows(snapshot, banner, width, room)
            return _draw_paragraph("◐", [one_line(f"{waiting.service} {waiting.error}")], "warn", width, room)
        text = one_line(f"{service.name}: {service.text}")
        if service.advice:
            return _draw_paragraph("✗", [text, one_line(service.advice)], "error", width, min(room, WARNING_ROWS_MAX))
        return _draw_paragraph("✗", [text], "error", width, min(room, NOTICE_ROWS_MAX))

    def _is_shown_by_strip(self, service: ServiceRow, snapshot: ClusterSnapshot) -> bool:
        """Whether the service's trouble is a waiting task, whose reason the node strip already shows."""
        if service.trouble is None or service.trouble.kind is not TroubleKind.STUCK:
            return False
        tasks = snapshot.tasks_by_service[service.name]
        return any(task.is_waiting and task.id in self.selection.drawn_tasks for task in tasks)

    def dismiss(self) -> None:
        """Hide the current banner and all earlier ones."""
        banner = self.view.snapshot.banner if self.view is not None else None
        if banner is not None:
            self._dismissed_since = max(self._dismissed_since, banner.since)
            self.redraw()

    # -------------------------------------------------------------------------------------------------- selecting

    @property
    def banners(self) -> list[Banner]:
        """The banners that can be selected for a replay, newest first."""
        view = self.view
        if view is None or not view.snapshot.capabilities.shows_raft:
            return []
        banners = (view.snapshot.banner, *reversed(view.snapshot.earlier_banners))
        return [banner for banner in banners if banner is not None and self._is_shown(banner, view)]

    @property
    def _position(self) -> int:
        return next((position for position, banner in enumerate(self.banners) if banner.since == self._chosen_since), 0)

    def chosen(self) -> Banner | None:
        return self.banners[self._position] if self.banners else None

    def allow_focus(self) -> bool:
        return bool(self.banners)

    def _list_rows(self, view: View, width: int, room: int) -> list[Line]:
        """Draw one row for each banner. The selected one also gets the rows that remain."""
        chosen = self.chosen()
        top = max(0, self._position - room + 1)
        visible = self.banners[top : top + room]
        rows: list[Line] = []
        for banner in visible:
            if banner is chosen:
                head, *steps = _banner_rows(banner, view, width, room - len(visible) + 1)
                marked_time = f"▸{view.format_time(banner.since)}  ", "key"
                rows += [(marked_time, *head[1:]), *steps]
            else:
                rows += _banner_rows(banner, view, width, 1, is_over=True)
        return rows

    def on_mouse_down(self, event: events.MouseDown) -> None:
        """Select the banner that begins on the clicked line, or else nearest above it."""
        if self.view is None:
            return
        for line in reversed(self._lines[: event.y + 1]):
            text = "".join(text for text, _ in line)
            at_that_time = [banner for banner in self.banners if self.view.format_time(banner.since) in text]
            if at_that_time:
                clicked = next((banner for banner in at_that_time if banner.cause in text), at_that_time[0])
                self._choose(clicked)
                return

    def _choose(self, banner: Banner) -> None:
        self._chosen_since = banner.since
        self.redraw()

    def action_move(self, rows: int) -> None:
        if banners := self.banners:
            position = max(0, min(self._position + rows, len(banners) - 1))
            self._choose(banners[position])

    def action_page(self, pages: int) -> None:
        self.action_move(pages * max(1, self.planned_size.height - FRAME_CELLS))

    def action_home(self) -> None:
        self.action_move(-len(self.banners))

    def action_end(self) -> None:
        self.action_move(len(self.banners))


def _node_problem_rows(snapshot: ClusterSnapshot, banner: Banner | None, width: int, room: int) -> list[Line]:
    """Draw the cause and the next step if the headline is about a node, unless the banner reports that node."""
    if snapshot.headline.kind is not ProblemKind.NODE:
        return []
    problem = snapshot.problems[0]
    if banner is not None and problem.subject in banner.nodes:
        return []
    text = str(problem) if snapshot.capabilities.is_local else problem.cause  # its command lacks `--docker`
    return _draw_paragraph("◐", [one_line(text)], "warn", width, min(room, NOTICE_ROWS_MAX))


def _wrap_hint(hint: Line, width: int) -> list[Line]:
    pens: list[Pen] = []
    for text, ink in hint:
        for word in text.split():
            if not pens or len(word) >= pens[-1].room:
                pens.append(Pen(width))
            pens[-1].skip().write(word, ink)
    return [pen.line() for pen in pens]


def _connection_notice(view: View) -> tuple[str, str, list[str]]:
    """Return the glyph, style and phrases that explain why the screen is not live."""
    snapshot = view.snapshot
    since = "" if snapshot.connection_since is None else view.format_time(snapshot.connection_since)
    if snapshot.swarm is not None:
        if not snapshot.swarm.failure:
            return "?", "quiet", ["reading the swarm"]
        last_known = ["showing the last known state"] if snapshot.has_records else []
        return "?", "bad", [snapshot.swarm.failure, *last_known, "retrying"]
    match snapshot.connection:
        case ConnectionState.STALE:
            next_steps = (
                [snapshot.gone_reason] if snapshot.gone_reason else ["retrying", "`swarmtui up` starts the nodes"]
            )
            return "?", "bad", [f"all nodes unreachable since {since}", "showing the last known state", *next_steps]
        case ConnectionState.DOWN:
            stopped = f"stopped at {since} with swarmtui down" if since else "stopped with swarmtui down"
            return "■", "strong", [stopped, snapshot.gone_reason or "`swarmtui up` starts it again"]
        case ConnectionState.MISMATCH:
            reason = snapshot.connection_reason or "the nodes use a different protocol version"
            return "✗", "bad", [reason, "upgrade the older swarmtui"]
    return "?", "quiet", ["connecting", snapshot.connection_reason or "no node has responded yet"]


def _describe_unrecorded_exits(snapshot: ClusterSnapshot) -> str:
    """Name the tasks that have failed while there is no leader to replace them, or return ""."""
    if snapshot.leadership.name:
        return ""
    exited = [(task.name, task.failure.how) for task in snapshot.tasks if task.awaits_leader and task.failure]
    if not exited:
        return ""
    names = first_few([f"{name} ({how})" for name, how in exited])
    return one_line(f"{names} ended; only a leader can replace a task")


def _is_shown_by_banner(service: ServiceRow, banner: Banner | None) -> bool:
    """Whether the service's trouble is a paused update, and the banner is that update's row."""
    update = service.update
    if update is None or banner is None or not update.state.is_paused or not update.cause:
        return False
    return any(update.cause in step for step in banner.steps)


def _is_outdated(banner: Banner, snapshot: ClusterSnapshot) -> bool:
    """Whether a settled row is out of date: a task has crashed since then, or the row's own task has changed.

    Shown right below the header, such a row would be mistaken for the cause of the crash, or for the present state.
    """
    if not banner.settled or banner.faults:
        return False
    after = banner.since + CONSEQUENCE_S
    versions = {service.name: service.exact_version for service in snapshot.services}
    # The crash of a version that has been rolled back is what the rollback's row reports.
    changed_tasks = (
        task for task in snapshot.tasks if task.since > after and task.exact_version == versions.get(task.service)
    )
    return any(
        task.name == banner.task or (task.exit_code and task.state is TaskState.FAILED) for task in changed_tasks
    )


def _active_faults(snapshot: ClusterSnapshot, banner: Banner | None, faults_below: Sequence[int]) -> list[ActiveFault]:
    """Return the active faults that the cards and the banner do not fully describe."""
    faults = [fault for fault in snapshot.faults if traits_of(fault.kind).is_harmful]
    if banner is None:
        return faults
    reported_ids = (*banner.faults, *faults_below)

    def needs_row(fault: ActiveFault) -> bool:
        # Neither a card nor a banner shows a countdown, a warning, held connections or a fault between services.
        if fault.until or fault.warnings or not fault.nodes:
            return True
        is_of_one_link = traits_of(fault.kind).target is FaultTarget.LINK
        return is_of_one_link and (bool(fault.held) or fault.id not in reported_ids)

    return [fault for fault in faults if needs_row(fault)]


def _has_fault_row(banner: Banner, snapshot: ClusterSnapshot) -> bool:
    """Whether the banner only names a fault of services or tasks that is still active, and so has a row of its own."""
    for fault in snapshot.faults:
        if fault.id in banner.faults and not fault.nodes:
            return True
        if fault.task and banner.cause == fault.text and banner.since >= fault.since:
            return True
    return False


def _fault_rows(faults: Sequence[ActiveFault], view: View, width: int, room: int) -> list[Line]:
    lines: list[Line] = []
    for position, fault in enumerate(faults[: max(0, room)], 1):
        faults_after = len(faults) - position  # each of them needs a row, as this one does
        spare = room - len(lines) - 1 - faults_after
        wrap_width = max(WRAP_WIDTH_MIN, width - GLYPH_MARGINS)
        wrapped = [textwrap.wrap(one_line(warning), wrap_width) for warning in fault.warnings]
        while wrapped and sum(map(len, wrapped)) > spare:
            wrapped.pop()
        lines.append(_fault_row(fault, view, width, len(fault.warnings) - len(wrapped)))
        for rows in wrapped:
            for number, row in enumerate(rows):
                glyph = "!" if number == 0 else " "
                lines.append(((f" {glyph} {row}", "warn"),))
    return lines


def _fault_row(fault: ActiveFault, view: View, width: int, unshown_warnings: int) -> Line:
    notes = []
    if fault.held:
        noun = "connections" if fault.held > 1 else "connection"
        notes.append((f"; {fault.held} {noun} held", "quiet"))
    if fault.until:
        notes.append((f"; ends in {format_age(fault.until - view.now)}", "quiet"))
    if unshown_warnings:
        noun = "warnings" if unshown_warnings > 1 else "warning"
        notes.append((f"; +{unshown_warnings} {noun} (enter)", "warn"))
    glyph = traits_of(fault.kind).glyph
    pen = Pen(width).write(f" {view.format_time(fault.since)}  ", "quiet").write(f"{glyph} ", "warn")
    text = shorten(one_line(fault.text), max(FAULT_TEXT_WIDTH_MIN, pen.room - line_width(notes)))
    return pen.write(text, "strong").write_spans(notes).line()


def _banner_rows(banner: Banner, view: View, width: int, room: int, *, is_over: bool = False) -> list[Line]:
    """Draw a banner's cause and first step, followed by as many of the other steps as fit.

    `is_over` marks an earlier banner, which is drawn dim and without its explanations.
    """
    ink = "quiet" if is_over else BANNER_INKS[banner.ink]
    text_width = width - TIME_WIDTH - 1
    cause = one_line(banner.cause)
    steps = [(one_line(step), ink if is_over or number == 0 else "") for number, step in enumerate(banner.steps)]
    if not is_over:
        steps += [(one_line(reason), "quiet") for reason in banner.why]
    head = Pen(width).write(f" {view.format_time(banner.since)}  ", "quiet")
    head.write(cause, "" if is_over else "strong")
    bad_news = [one_line(step) for step in banner.bad_news]
    if room == 1 and bad_news and not is_over:
        head.write(" → ", "quiet").write(bad_news[0], "error")
    elif banner.steps and (room == 1 or len(f" → {steps[0][0]}") < head.room):
        head.write(" → ", "quiet").write(*steps.pop(0))
    lines = [head.line()]
    wrapped_steps = _fit_steps(steps, bad_news, max(WRAP_WIDTH_MIN, text_width - len("├ ")), room - len(lines))
    for number, (rows, step_ink) in enumerate(wrapped_steps, 1):
        branch, continuation = ("╰", " ") if number == len(wrapped_steps) else ("├", "│")
        for position, text in enumerate(rows):
            sign = branch if position == 0 else continuation
            lines.append(Pen(width).move_to(TIME_WIDTH).write(f"{sign} ", "frame").write(text, step_ink).line())
    return lines[:room]


def _fit_steps(steps: Sequence[Span], bad_news: Sequence[str], width: int, room: int) -> list[WrappedStep]:
    """Return the steps that fit into `room` rows. Later steps are left out first, and those in `bad_news` last.

    The only remaining step is shortened instead.
    """
    kept = list(steps)
    while kept and room > 0:
        wrapped_steps = _wrap_steps(kept, width, room)
        if _row_count(wrapped_steps) <= room:
            return wrapped_steps
        ordinary = [position for position, (text, _) in enumerate(kept) if text not in bad_news]
        text, ink = kept.pop(ordinary[-1] if ordinary else -1)
        if not kept:
            return [(textwrap.wrap(text, width, max_lines=room, placeholder=" …"), ink)]
    return []


def _wrap_steps(steps: Sequence[Span], width: int, room: int) -> list[WrappedStep]:
    """Wrap each step. Steps share a row if they would otherwise need more than `room` rows."""
    wrapped_steps = [(textwrap.wrap(text, width), ink) for text, ink in steps]
    position = 0
    while _row_count(wrapped_steps) > room and position + 1 < len(wrapped_steps):
        (first, ink), (second, other_ink) = wrapped_steps[position : position + 2]
        joined = "; ".join([*first, *second])
        if ink == other_ink and len(first) == len(second) == 1 and len(joined) <= width:
            wrapped_steps[position : position + 2] = [([joined], ink)]
        else:
            position += 1
    return wrapped_steps


def _row_count(steps: Sequence[WrappedStep]) -> int:
    return sum(len(rows) for rows, _ in steps)


def _draw_paragraph(glyph: str, parts: Sequence[str], ink: str, width: int, max_rows: int) -> list[Line]:
    """Draw each part on its own row or, if that does not fit, all parts as running text."""
    rows = list(parts)
    text_width = width - GLYPH_MARGINS
    if len(rows) > max_rows or any(len(row) > text_width for row in rows):
        wrap_width = max(text_width, WRAP_WIDTH_MIN)
        rows = textwrap.wrap("; ".join(parts), wrap_width, max_lines=max(1, max_rows), placeholder=" …")
    lines = []
    for number, row in enumerate(rows[:max_rows]):
        sign = glyph if number == 0 else " "
        lines.append(Pen(width).write(f" {sign} {row}", ink).line())
    return lines
