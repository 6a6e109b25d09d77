"""Draws the Services pane: each service's task count and any problem."""

from __future__ import annotations

from operator import attrgetter
from typing import ClassVar

from swarmtui.console.drawing.ink import Line, Pen, Span, fit_name, one_line, service_ink
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.row_filter import row_filter
from swarmtui.console.model.services import ServiceRow, ServiceState
from swarmtui.console.output_follower import EVERYTHING
from swarmtui.console.panes.columns import (
    NOT_MEASURED,
    PaneColumn,
    fitting_columns,
    format_usage,
    sum_usage,
    write_columns,
)
from swarmtui.console.panes.list_pane import ListPane
from swarmtui.console.panes.program_list import USAGE_FROM_WIDTH, program_header, program_line
from swarmtui.console.panes.sorting import SortValues
from swarmtui.console.view import View
from swarmtui.objects.states import TaskState
from swarmtui.util.durations import format_age

STATE_WIDTH_MIN = 24
TABLE_WIDTH_MIN = 56  # a narrower pane shows only names and states
STATE_LOOKS = {
    ServiceState.RUNNING: ("●", "good"),
    ServiceState.STARTING: ("◐", "warn"),
    ServiceState.STOPPING: ("◐", "quiet"),
    ServiceState.UPDATING: ("◐", "strong"),
    ServiceState.RESTARTING: ("↻", "warn"),
    ServiceState.IN_TROUBLE: ("✗", "bad"),
    ServiceState.PAUSED: ("‖", "warn"),
    ServiceState.STOPPED: ("■", "quiet"),
    ServiceState.COMPLETE: ("✓", "quiet"),
    ServiceState.SCHEDULED: ("○", "quiet"),
    ServiceState.EMPTY: ("○", "quiet"),
}


def service_glyph_and_ink(service: ServiceRow) -> tuple[str, str]:
    """Return a service's glyph and colour: red if it needs attention, amber if tasks are temporarily missing."""
    glyph, ink = STATE_LOOKS[service.state]
    return glyph, "warn" if service.is_below_desired and ink != "bad" else ink


def has_crashed(service: ServiceRow, snapshot: ClusterSnapshot) -> bool:
    """Whether a task that failed is not replaced yet. In a crash loop, this also holds between the crashes."""
    if not service.is_failing and not service.is_below_desired:
        return False
    started = [task for task in snapshot.tasks_by_service[service.name] if task.state >= TaskState.STARTING]
    newest = {task.name: task for task in reversed(started)}.values()
    return any(
        task.state in (TaskState.FAILED, TaskState.REJECTED) for task in (started if service.is_failing else newest)
    )


class ServiceList(ListPane):
    """One row for each service, grouped by stack. With `offers_all`, several get a first row for all."""

    HAS_CURSOR: ClassVar[bool] = True
    SORTS = True
    NEEDS_RECORDS = True
    NUMBER: ClassVar[int] = 2
    TITLE: ClassVar[str] = "Services"

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.services: list[ServiceRow] = []
        self.offers_all = False
        self._rows: list[ServiceRow | None] = []  # None is the row for all services
        self._crashed: set[str] = set()
        self._selected_for_crash = ""  # the ID of the service that was selected because it crashed
        self._columns: list[PaneColumn] = []
        self._loaded: object = None
        self._longest: dict[str, int] = {}

    @property
    def has_header(self) -> bool:
        return self._is_table or self._has_usage

    @property
    def _is_table(self) -> bool:
        return self.size.width >= TABLE_WIDTH_MIN

    @property
    def _has_usage(self) -> bool:
        return self.app.size.width >= USAGE_FROM_WIDTH

    def load(self, view: View) -> int:
        snapshot = view.snapshot
        inputs = (snapshot.services, snapshot.usage, self.filter, self.sorting.order, self.offers_all)
        if inputs != self._loaded:
            self._loaded = inputs
            self.services = sorted(row_filter(self.filter).select(snapshot.services, _columns), key=attrgetter("stack"))
            self.sorting.sort(self.services, lambda service: _sort_values(service, snapshot))
            has_all_row = self.offers_all and len(self.services) > 1 and not self.filter
            self._rows = [None, *self.services] if has_all_row else [*self.services]
            if self.chosen_id == EVERYTHING.name and not has_all_row:
                self.chosen_id = ""
            self._longest = {
                field: max((len(getattr(service, field)) for service in self.services), default=0)
                for field in ("stack", "short_name", "version", "ports")
            }
        return len(self._rows)

    def object_id(self, position: int) -> str:
        return EVERYTHING.name if (service := self._rows[position]) is None else service.id

    def row_fields(self, position: int) -> tuple[str, ...]:
        if (one := self._rows[position]) is None:
            return (EVERYTHING.name,)
        return one.name, f"{one.running}/{one.wanted}", one.mode, one.version, one.address or one.ports, one.text

    def chosen(self) -> ServiceRow | None:
        return self._rows[self.chosen_row] if self.chosen_row is not None else None

    @property
    def output_source(self) -> KeyTarget | None:
        """The selected row as a source of output."""
        if (service := self.chosen()) is not None:
            return KeyTarget("service", service.name, service.id)
        return None if self.chosen_row is None else EVERYTHING

    def offer_all(self, offers_all: bool) -> None:
        """Add or remove the row for all services, and select the first row."""
        self.offers_all, self.chosen_id, self.cursor = offers_all, "", 0

    def select_new_crash(self, view: View, *, may_move: bool) -> None:
        """Select a service that has just crashed, unless the user has chosen one or an earlier crash is selected."""
        crashed = [service.id for service in view.snapshot.services if has_crashed(service, view.snapshot)]
        new, self._crashed = [id for id in crashed if id not in self._crashed], set(crashed)
        is_free = self.chosen_id in ("", EVERYTHING.name, self._selected_for_crash) and self.chosen_id not in crashed
        if new and is_free and may_move:
            self.count = self.load(view)
            if (position := self.position_of(new[0])) is not None:
                self._choose(position)
                self._selected_for_crash = self.chosen_id

    def action_move(self, rows: int) -> None:
        self._selected_for_crash = ""
        super().action_move(rows)

    def title_detail(self) -> list[Span]:
        unseen = (*self._rows[: self.top], *self._rows[self.top + self.window :])
        failing = sum(service is not None and service.is_failing for service in unseen)
        return [*[(f" ✗ {failing} more ", "bad")] * bool(failing), *super().title_detail()]

    def empty_text(self) -> str:
        if self.view is not None and not self.view.snapshot.can.is_local:
            return "no services"
        deploys = self.key_hint("service.deploy", ", {} deploys the project file")
        return f"no services   :service create adds one{deploys}"

    def header(self, width: int) -> Line:
        if not self._is_table:
            return program_header(Pen(width))
        assert self.view is not None
        snapshot, longest = self.view.snapshot, max(7, self._longest["version"])
        pen = self._write_names(Pen(width).skip(3), ("stack", "quiet"), ("service", "quiet"))
        columns = [
            PaneColumn("tasks", 7, 0),
            PaneColumn("cpu", 4, 1),
            PaneColumn("memory", 7, 1),
            PaneColumn("restarts", 8, 2),
            PaneColumn("age", 6, 5),
            PaneColumn("version", longest, 4, is_number=False),
            PaneColumn("address", 15, 3, is_number=False) if width >= 100 else PaneColumn("port", 7, 3),
            *([PaneColumn("mode", 14, 6, is_number=False)] if width >= 140 else []),
        ]
        if not snapshot.can.is_local:
            columns.append(PaneColumn("ports", min(max(5, self._longest["ports"]), width // 8), 3, is_number=False))
            columns += [PaneColumn("image", width // 6, 7, is_number=False)] if width >= 120 else []
        self._columns = fitting_columns(columns, pen.room - STATE_WIDTH_MIN, snapshot)
        write_columns(pen, self._columns)
        return pen.write("state", "quiet").line()

    def row(self, position: int, width: int) -> Line:
        assert self.view is not None
        snapshot, pen = self.view.snapshot, Pen(width).write(*self.cursor_marker(position))
        if (service := self._rows[position]) is None:
            return pen.skip(2 if self._is_table else 3).write(EVERYTHING.name).line()
        glyph, ink = service_glyph_and_ink(service)
        if not self._is_table:
            return program_line(service, snapshot, (glyph, ink), pen, with_usage=self._has_usage)
        pen.write(f"{glyph} ", ink)
        above = self._rows[position - 1] if position > self.top else None
        continues = above is not None and above.stack == service.stack
        stack = ("│" if service.stack else "", "faint") if continues else (service.stack or "–", "title")
        self._write_names(pen, stack, (service.short_name, service_ink(service.ink)))
        values = {
            "tasks": (f"{service.running}/{service.wanted}", ink if service.is_below_desired else ""),
            **format_usage(snapshot.tasks_by_service[service.name], snapshot),
            "restarts": (str(service.restarts), "strong" if service.restarts else "quiet"),
            "age": (format_age(snapshot.now - service.created_at) if service.created_at else "", "quiet"),
            "version": (one_line(service.version), "quiet"),
            "address": (service.address, ""),
            "port": (service.ports.partition(" ")[0], ""),
            "ports": (service.ports, ""),
            "image": (one_line(service.image.partition("@")[0].rpartition("/")[2]), "quiet"),
            "mode": (service.mode, "quiet"),
        }
        write_columns(pen, self._columns, values)
        if marks := snapshot.traffic_summary(snapshot.tasks_by_service[service.name]):
            pen.write(marks, "warn").write(" · " if service.text else "", "quiet")
        return pen.write_padded(self.scrolled_text(one_line(service.state_text)), pen.room, ink).line()

    def _write_names(self, pen: Pen, stack: Span, service: Span) -> Pen:
        if longest := self._longest["stack"]:
            pen.write_padded(stack[0], min(max(5, longest), pen.width // 6), stack[1]).skip()
        room = min(max(7, self._longest["short_name"]), max(10, pen.width // 3))
        return pen.write(fit_name(service[0], room), service[1]).skip()


def _columns(service: ServiceRow) -> tuple[str, ...]:
    names = (service.name, service.stack, service.short_name)
    return *names, service.mode, service.ports, service.address, service.version, one_line(service.state_text)


def _sort_values(service: ServiceRow, snapshot: ClusterSnapshot) -> SortValues:
    return {
        **(sum_usage(snapshot.tasks_by_service[service.name], snapshot) or NOT_MEASURED),
        "stack": service.stack,
        "service": service.short_name,
        "ports": service.ports,
        "image": service.image.rpartition("/")[2],
        "tasks": service.running,
        "restarts": service.restarts,
        "age": snapshot.now - service.created_at,
        "version": service.version,
        "address": service.address,
        "port": service.ports,
        "mode": service.mode,
        "state": service.text,
    }
