"""Draws the Services pane: each service's task count and any problem."""

from collections.abc import Sequence
from functools import partial
from operator import attrgetter
from typing import ClassVar

from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.drawing.ink import Line, Pen, Span, fit_name, one_line, service_ink
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.model.capabilities import DOCKER_SWARM, LOCAL_CLUSTER
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.row_filter import row_filter
from swarmtui.console.model.services import ServiceRow, ServiceState
from swarmtui.console.output_follower import EVERYTHING
from swarmtui.console.panes.base.list_pane import NO_CHOICE, ListPane
from swarmtui.console.panes.base.sorting import SortValue
from swarmtui.console.panes.services.columns import ColumnLayout, PaneColumn
from swarmtui.console.panes.services.port_notes import NOTE_GLYPH, NOTE_INK, row_text
from swarmtui.console.panes.services.program_list import USAGE_FROM_WIDTH, program_header, program_line
from swarmtui.console.panes.services.usage_cells import USAGE_TITLES, usage_columns
from swarmtui.console.view import View
from swarmtui.objects.states import TaskState
from swarmtui.util.durations import format_age

STATE_WIDTH_MIN = 24
STACK_SHARE = 6  # the stacks' names take at most a sixth of the pane
NAME_SHARE = 3  # the services' names take at most a third of it,
NARROW_NAME_WIDTH_MAX = 10  # or this many cells if that is more
TABLE_WIDTH_MIN = 56  # a narrower pane shows only names and states
ADDRESS_FROM_WIDTH = 100  # a narrower pane shows only the port
NAMED_NODES_MAX = 3  # in the title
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
    """Whether a failed task has not been replaced yet. In a crash loop, this also holds between the crashes."""
    if not service.is_failing and not service.is_below_desired:
        return False
    started = [task for task in snapshot.tasks_by_service[service.name] if task.state >= TaskState.STARTING]
    newest = {task.name: task for task in reversed(started)}.values()
    relevant = started if service.is_failing else newest
    return any(task.state in (TaskState.FAILED, TaskState.REJECTED) for task in relevant)


def _urgency(service: ServiceRow, snapshot: ClusterSnapshot) -> int:
    """Return the service's priority in a list that is too long for its pane. It is 0 for a healthy one."""
    if service.is_failing:
        return 3
    if service.trouble is not None or service.is_below_desired:
        return 2
    return 1 if snapshot.notes_on(service) else 0


def _state_text(service: ServiceRow, snapshot: ClusterSnapshot) -> str:
    """Return the service's state and its notes. The notes come first if it is running."""
    parts = [one_line(service.state_text), row_text(snapshot.notes_on(service))]
    if service.state is ServiceState.RUNNING:
        parts.reverse()
    return " · ".join(filter(None, parts))


def _tasks_cell(service: ServiceRow, snapshot: ClusterSnapshot) -> Span:
    _, ink = service_glyph_and_ink(service)
    return f"{service.running}/{service.wanted}", ink if service.is_below_desired else ""


def _age_cell(service: ServiceRow, snapshot: ClusterSnapshot) -> Span:
    age = format_age(snapshot.now - service.created_at) if service.created_at else ""
    return age, "quiet"


def _image_cell(service: ServiceRow, snapshot: ClusterSnapshot) -> Span:
    without_digest = service.image.partition("@")[0]
    return one_line(without_digest.rpartition("/")[2]), "quiet"


# The columns between a service's name and its state, from left to right.
COLUMNS: list[PaneColumn[ServiceRow]] = [
    PaneColumn(title="tasks", cell=_tasks_cell, sort_value=lambda service, _: service.running, rank=0, width=7),
    *usage_columns(lambda service, snapshot: snapshot.tasks_by_service[service.name]),
    PaneColumn(
        title="restarts",
        cell=lambda service, _: (str(service.restarts), "strong" if service.restarts else "quiet"),
        sort_value=lambda service, _: service.restarts,
        rank=2,
        width=8,
        clusters=(LOCAL_CLUSTER,),
    ),
    PaneColumn(
        title="age",
        cell=_age_cell,
        sort_value=lambda service, snapshot: snapshot.now - service.created_at,
        rank=5,
        width=6,
    ),
    PaneColumn(
        title="version",
        cell=lambda service, _: (one_line(service.version), "quiet"),
        sort_value=lambda service, _: service.version,
        rank=4,
        width=7,
        grows_with=attrgetter("version"),
        is_number=False,
    ),
    PaneColumn(
        title="address",
        cell=lambda service, _: (service.address, ""),
        sort_value=lambda service, _: service.address,
        rank=3,
        width=15,
        is_number=False,
        clusters=(LOCAL_CLUSTER,),
        from_width=ADDRESS_FROM_WIDTH,
    ),
    PaneColumn(
        title="port",
        cell=lambda service, _: (service.ports.partition(" ")[0], ""),
        sort_value=lambda service, _: service.ports,
        rank=3,
        width=7,
        clusters=(LOCAL_CLUSTER,),
        below_width=ADDRESS_FROM_WIDTH,
    ),
    PaneColumn(
        title="mode",
        cell=lambda service, _: (service.mode, "quiet"),
        sort_value=lambda service, _: service.mode,
        rank=6,
        width=14,
        is_number=False,
        from_width=140,
    ),
    PaneColumn(
        title="ports",
        cell=lambda service, _: (service.ports, ""),
        sort_value=lambda service, _: service.ports,
        rank=3,
        width=5,
        grows_with=attrgetter("ports"),
        share=8,
        is_number=False,
        clusters=(DOCKER_SWARM,),
    ),
    PaneColumn(
        title="image",
        cell=_image_cell,
        sort_value=lambda service, _: service.image.rpartition("/")[2],
        rank=7,
        width=None,
        share=6,
        is_number=False,
        clusters=(DOCKER_SWARM,),
        from_width=120,
    ),
]
# Every row begins with its names and ends with its state, which the pane lays out itself.
SORT_VALUES: dict[str, SortValue[ServiceRow]] = {
    "stack": lambda service, _: service.stack,
    "service": lambda service, _: service.short_name,
    **{column.title: column.sort_value for column in COLUMNS},
    "state": lambda service, _: service.text,
}


class ServiceList(ListPane):
    """One row for each service, grouped by stack. With `offers_all`, a first row stands for all of them."""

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
        self._crashed_ids: set[str] = set()
        self._is_users_choice = False  # whether the user has selected the row, rather than the console
        self._is_top_urgent = False  # whether the first page has a problem or a note
        self._layout = ColumnLayout(COLUMNS)
        self._loaded_inputs: object = None
        self._longest_stack = 0
        self._longest_name = 0

    @property
    def has_header(self) -> bool:
        return self._is_table or self._has_usage

    @property
    def _is_table(self) -> bool:
        return self.planned_size.width >= TABLE_WIDTH_MIN

    @property
    def _has_usage(self) -> bool:
        return self.app.size.width >= USAGE_FROM_WIDTH

    def load(self, view: View) -> int:
        snapshot = view.snapshot
        room = max(0, self.planned_size.height - FRAME_CELLS - self.has_header - self.offers_all)
        inputs = (
            snapshot.services,
            snapshot.notes,
            snapshot.usage,
            self.filter,
            self.sorting.order,
            self.offers_all,
            room,
        )
        if inputs != self._loaded_inputs:
            self._loaded_inputs = inputs
            matching = row_filter(self.filter).select(snapshot.services, _searchable_texts)
            self.services = sorted(matching, key=attrgetter("stack"))
            urgency = partial(_urgency, snapshot=snapshot)
            if room and any(map(urgency, self.services[room:])):
                self.services.sort(key=urgency, reverse=True)
            self.sorting.sort(self.services, SORT_VALUES, snapshot)
            self._is_top_urgent = any(map(urgency, self.services[:room]))
            has_all_row = self.offers_all and len(self.services) > 1 and not self.filter
            self._rows = [None, *self.services] if has_all_row else [*self.services]
            if self.choice.object_id == EVERYTHING.name and not has_all_row:
                self.choice = NO_CHOICE
            self._layout.measure(self.services)
            self._longest_stack = max((len(service.stack) for service in self.services), default=0)
            self._longest_name = max((len(service.short_name) for service in self.services), default=0)
        return len(self._rows)

    def object_id(self, position: int) -> str:
        service = self._rows[position]
        return EVERYTHING.name if service is None else service.id

    def row_fields(self, position: int) -> tuple[str, ...]:
        service = self._rows[position]
        if service is None:
            return (EVERYTHING.name,)
        tasks = f"{service.running}/{service.wanted}"
        return service.name, tasks, service.mode, service.version, service.address or service.ports, service.text

    def chosen(self) -> ServiceRow | None:
        return self._rows[self.chosen_row] if self.chosen_row is not None else None

    @property
    def target(self) -> KeyTarget | None:
        service = self.chosen()
        return None if service is None else KeyTarget("service", service.name, service.id)

    @property
    def shown_services(self) -> set[str]:
        """The names of the services whose usage the pane shows, in their rows or by the order of all rows."""
        if not self.display:
            return set()
        title, _ = self.sorting.order
        rows = self._rows if title in USAGE_TITLES else self._rows[self.top : self.top + self.window]
        return {service.name for service in rows if service is not None}

    @property
    def output_source(self) -> KeyTarget | None:
        """The selected row as a source of output."""
        return None if self.chosen_row is None else self.target or EVERYTHING

    def offer_all(self, offers_all: bool) -> None:
        """Add or remove the row for all services, and select the first row."""
        self.offers_all = offers_all
        self.choice = NO_CHOICE
        self.cursor = 0
        self._is_users_choice = False

    def select_new_crash(self, view: View, *, may_move: bool) -> None:
        """Select a service that has just crashed, unless the user has chosen one or an earlier crash is selected.

        Without `may_move`, the crashes are only noted, so that they do not move the selection later.
        """
        crashed = [service.id for service in view.snapshot.services if has_crashed(service, view.snapshot)]
        newly_crashed = [id for id in crashed if id not in self._crashed_ids]
        self._crashed_ids = set(crashed)
        has_user_chosen = self._is_users_choice and self.chosen() is not None
        if newly_crashed and may_move and not has_user_chosen and self.choice.object_id not in crashed:
            self.count = self.load(view)
            if (position := self.position_of(newly_crashed[0])) is not None:
                self._choose(position)
                self._is_users_choice = False

    def action_move(self, rows: int) -> None:
        self._is_users_choice = True
        super().action_move(rows)

    def set_filter(self, words: str) -> None:
        self._is_users_choice = True
        super().set_filter(words)

    def _scroll_into_view(self, row: int | None) -> None:
        """Show the problems at the top rather than the selected row, while no key acts on that row."""
        shows_top = self._is_top_urgent and not self.is_current_pane
        super()._scroll_into_view(0 if shows_top else row)

    def title_detail(self) -> list[Span]:
        unseen = (*self._rows[: self.top], *self._rows[self.top + self.window :])
        failing = sum(service is not None and service.is_failing for service in unseen)
        spans = super().title_detail()
        if failing:
            spans.insert(0, (f" ✗ {failing} more ", "bad"))
        swarm = self.view.snapshot.swarm if self.view is not None else None
        if swarm is not None and swarm.usage_gaps:
            nodes = [*gap.nodes for gap in swarm.usage_gaps]
            spans.insert(0, (f" not measured: {_name_nodes(nodes)} ", "quiet"))
        return spans

    def empty_text(self) -> str:
        if self.view is not None and not self.view.snapshot.capabilities.is_local:
            return "no services"
        deploys = self.facts.key_hint("service.deploy", ", {} deploys the project file")
        return f"no services   :service create adds one{deploys}"

    def header(self, width: int) -> Line:
        if not self._is_table:
            return program_header(Pen(width))
        assert self.view is not None
        pen = self._write_names(Pen(width).skip(len("▸● ")), ("stack", "quiet"), ("service", "quiet"))
        self._layout.fit(width, pen.room - STATE_WIDTH_MIN, self.view.snapshot.capabilities)
        return self._layout.write_titles(pen).write("state", "quiet").line()

    def row(self, position: int, width: int) -> Line:
        assert self.view is not None
        snapshot = self.view.snapshot
        pen = Pen(width).write(*self.cursor_marker(position))
        if (service := self._rows[position]) is None:
            glyph_width = len("● ") if self._is_table else len(" ● ")
            return pen.skip(glyph_width).write(EVERYTHING.name).line()
        glyph, ink = service_glyph_and_ink(service)
        if service.state is ServiceState.RUNNING and snapshot.notes_on(service):
            glyph = NOTE_GLYPH
            ink = NOTE_INK
        if not self._is_table:
            return program_line(service, snapshot, (glyph, ink), pen, with_usage=self._has_usage)
        pen.write(f"{glyph} ", ink)
        above = self._rows[position - 1] if position > self.top else None
        if above is not None and above.stack == service.stack:
            stack = "│" if service.stack else "", "faint"
        else:
            stack = service.stack or "–", "title"
        self._write_names(pen, stack, (service.short_name, service_ink(service.ink)))
        self._layout.write_cells(pen, service, snapshot)
        state = _state_text(service, snapshot)
        if marks := snapshot.traffic_summary(snapshot.tasks_by_service[service.name]):
            pen.write(marks, "warn").write(" · " if state else "", "quiet")
        return pen.write_padded(self.scrolled_text(state), pen.room, ink).line()

    def _write_names(self, pen: Pen, stack: Span, service: Span) -> Pen:
        if self._longest_stack:
            stack_width = max(len("stack"), self._longest_stack)
            pen.write_padded(stack[0], min(stack_width, pen.width // STACK_SHARE), stack[1]).skip()
        wanted_width = max(len("service"), self._longest_name)
        width_max = max(NARROW_NAME_WIDTH_MAX, pen.width // NAME_SHARE)
        room = min(wanted_width, width_max)
        return pen.write(fit_name(service[0], room), service[1]).skip()


def _name_nodes(names: Sequence[str]) -> str:
    return one_line(", ".join(names)) if len(names) <= NAMED_NODES_MAX else f"{len(names)} nodes"


def _searchable_texts(service: ServiceRow) -> tuple[str, ...]:
    """Return the texts that a filter is matched against, whichever columns are on the screen."""
    names = (service.name, service.stack, service.short_name)
    return *names, service.mode, service.ports, service.address, service.version, one_line(service.state_text)
