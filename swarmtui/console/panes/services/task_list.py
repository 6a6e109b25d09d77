"""Draws the Tasks pane: the current tasks, followed by the finished ones."""

from collections.abc import Sequence
from operator import attrgetter
from typing import ClassVar

from swarmtui.console.drawing.ink import Line, Pen, Span, fit_name, one_line, service_ink
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.layouts import SERVICES
from swarmtui.console.model.capabilities import LOCAL_CLUSTER
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.row_filter import row_filter
from swarmtui.console.model.services import TaskRow
from swarmtui.console.panes.base.list_pane import ListPane
from swarmtui.console.panes.base.sorting import SortValue
from swarmtui.console.panes.nodes.node_tasks import ENDED, FAILED, STARTING, task_look, why_moved
from swarmtui.console.panes.services.columns import ColumnLayout, PaneColumn
from swarmtui.console.panes.services.usage_cells import USAGE_TITLES, usage_columns
from swarmtui.console.view import View
from swarmtui.health.update_progress import Generation
from swarmtui.objects.states import TaskState
from swarmtui.util.durations import format_age

WHY_WIDTH_MIN = 18
WHY_SHARE = 4  # the optional columns leave at least a quarter of the pane for the reason
NAME_WIDTH_MIN = 8
NAME_SHARE = 3  # the names take at most a third of the pane,
NARROW_NAME_WIDTH_MAX = 12  # or this many cells if that is more
TAG_WIDTH_MIN = 2  # cells kept after the longest name, where an update puts `old` or `new`
NODE_WIDTH_MIN = 6
NODE_SHARE = 6  # the nodes' names take at most a sixth of the pane
STATE_WIDTH = 12
AGE_WIDTH = 6
PATH_STATES_MAX = 5  # how many of a task's latest states the column `path` shows


def _version_cell(task: TaskRow, snapshot: ClusterSnapshot) -> Span:
    """Highlight the version of a current task that differs from its service's, unless an update is replacing it."""
    service = snapshot.service(task.service)
    is_outdated = (
        service is not None and service.exact_version != task.exact_version and not (task.past or task.generation)
    )
    return one_line(task.version), "strong" if is_outdated else "quiet"


def _restarts_cell(task: TaskRow, snapshot: ClusterSnapshot) -> Span:
    text = "" if task.past else str(task.restarts)
    return text, "strong" if task.restarts else "quiet"


# The columns between a task's age and its reason, from left to right.
COLUMNS: list[PaneColumn[TaskRow]] = [
    PaneColumn(
        title="version",
        cell=_version_cell,
        sort_value=lambda task, _: task.version,
        rank=2,
        width=7,
        grows_with=attrgetter("version"),
        is_number=False,
        keeps_space=True,
    ),
    *usage_columns(lambda task, _: [task]),
    PaneColumn(
        title="restarts",
        cell=_restarts_cell,
        sort_value=lambda task, _: -1 if task.past else task.restarts,
        rank=3,
        width=8,
        clusters=(LOCAL_CLUSTER,),
    ),
    PaneColumn(
        title="pid",
        cell=lambda task, _: (str(task.pid) if task.is_running and task.pid else "", "quiet"),
        sort_value=lambda task, _: task.pid if task.is_running else -1,
        rank=5,
        width=7,
        clusters=(LOCAL_CLUSTER,),
    ),
    PaneColumn(
        title="port",
        cell=lambda task, _: (str(task.port) if task.address else "", "quiet"),
        sort_value=lambda task, _: task.port if task.address else -1,
        rank=4,
        width=5,
        clusters=(LOCAL_CLUSTER,),
    ),
    PaneColumn(
        title="path",
        cell=lambda task, _: (" ".join(task.path[-PATH_STATES_MAX:]), "quiet"),
        sort_value=lambda task, _: task.path,
        rank=6,
        width=9,
        is_number=False,
        clusters=(LOCAL_CLUSTER,),
    ),
]
# Every row begins with its name, node, state and age, and ends with its reason. The pane lays these out itself.
SORT_VALUES: dict[str, SortValue[TaskRow]] = {
    "task": lambda task, _: task.name,
    "node": lambda task, _: task.node,
    "state": lambda task, _: task_appearance(task)[1],
    "age": lambda task, snapshot: snapshot.now - task.since if task.since else -1,
    **{column.title: column.sort_value for column in COLUMNS},
    "why": lambda task, _: task.brief_reason,
}


class TaskList(ListPane):
    """One row per task, with the finished ones last. `a` toggles those.

    If the rows do not fit, the oldest finished tasks are hidden until `a` or a filter requests them.
    A task that ends while it is selected keeps its place, so that the list does not scroll to its end.
    """

    HAS_CURSOR: ClassVar[bool] = True
    SORTS = True
    NEEDS_RECORDS = True
    NUMBER: ClassVar[int] = 3
    TITLE: ClassVar[str] = "Tasks"

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.tasks: list[TaskRow] = []
        self.with_past = True  # whether finished tasks are listed at all
        self._shows_all_past = False  # whether they are listed even if they do not fit
        self._hidden_count = 0
        self._pinned_id = ""  # the ID of the selected task, unless it had already ended when it was selected
        self._followed_service = ""  # the selected service that the list was last scrolled to
        self._now = 0.0
        self._layout = ColumnLayout(COLUMNS)
        self._loaded_inputs: object = None
        self._longest_by_field: dict[str, int] = {}
        self._is_swarm = False

    def load(self, view: View) -> int:
        snapshot = view.snapshot
        self._now = view.now
        self._is_swarm = not snapshot.capabilities.is_local
        chosen = self.chosen()
        if chosen is not None and chosen.id != self._pinned_id:
            self._pinned_id = "" if chosen.past else chosen.id
        ended_id = chosen.id if self.is_current_pane and chosen is not None and chosen.past else ""
        settings = (self.filter, self.sorting.order, self.with_past, self._shows_all_past, self.window, ended_id)
        if (inputs := (snapshot.tasks, snapshot.usage, settings)) != self._loaded_inputs:
            self._loaded_inputs = inputs
            self._filter_and_sort(snapshot)
        return len(self.tasks)

    def _reason_text(self, task: TaskRow) -> str:
        """Return the task's reason. Docker's errors are not shortened, so that they can be looked up."""
        return one_line(task.state_reason if self._is_swarm else task.brief_reason)

    def _searchable_texts(self, task: TaskRow) -> tuple[str, ...]:
        return task.name, task.node, task.version, task_appearance(task)[1], self._reason_text(task)

    def _filter_and_sort(self, snapshot: ClusterSnapshot) -> None:
        tasks = (task for task in snapshot.tasks if self.with_past or not task.past)
        self.tasks = row_filter(self.filter).select(tasks, self._searchable_texts)
        hidden_ids = self._tasks_to_hide()
        self._hidden_count = len(hidden_ids)
        if hidden_ids:
            self.tasks = [task for task in self.tasks if task.id not in hidden_ids]
        self.tasks.sort(key=lambda task: task.past and task.id != self._pinned_id)
        self.sorting.sort(self.tasks, SORT_VALUES, snapshot)
        self._layout.measure(self.tasks)
        self._longest_by_field = {
            field: max(map(len, map(attrgetter(field), self.tasks)), default=0)
            for field in ("name", "node", "generation")
        }

    def _tasks_to_hide(self) -> set[str]:
        """Return the IDs of the oldest finished tasks, as many as must go for the others to fit."""
        too_many = len(self.tasks) - self.window
        if self._shows_all_past or self.filter or not self.window or too_many <= 0:
            return set()
        selected_id = self.choice.object_id if self.is_current_pane else ""
        newest = {task.name: task for task in reversed(self.tasks)}
        unreplaced = {task.id for task in newest.values() if task_look(task) is FAILED}  # these still need attention
        protected = unreplaced | {selected_id}
        ended = [task for task in self.tasks if _is_finished(task) and task.id not in protected]
        return {task.id for task in sorted(ended, key=lambda task: task.since)[:too_many]}

    def object_id(self, position: int) -> str:
        return self.tasks[position].id

    def row_fields(self, position: int) -> tuple[str, ...]:
        return self._searchable_texts(self.tasks[position])

    def chosen(self) -> TaskRow | None:
        return self.tasks[self.chosen_row] if self.chosen_row is not None else None

    @property
    def target(self) -> KeyTarget | None:
        task = self.chosen()
        return None if task is None else KeyTarget("task", task.name, task.id)

    @property
    def shown_services(self) -> set[str]:
        """The names of the services whose tasks' usage the pane shows, in their rows or by the order of all rows."""
        if not self.display:
            return set()
        title, _ = self.sorting.order
        rows = self.tasks if title in USAGE_TITLES else self.tasks[self.top : self.top + self.window]
        return {task.service for task in rows}

    def title_detail(self) -> list[Span]:
        spans = super().title_detail()
        if not self.with_past:
            spans.append((" current only ", "quiet"))
        elif self._hidden_count:
            spans += [(" a", "key"), (f" {self._hidden_count:,} more exited ", "quiet")]
        return spans

    def empty_text(self) -> str:
        return "no tasks"

    def header(self, width: int) -> Line:
        pen = Pen(width).skip().write_padded("task", self._name_width(width), "quiet").skip()
        pen.write_padded("node", self._node_width(width), "quiet").skip()
        pen.write_padded("state", STATE_WIDTH, "quiet").write_number("age", AGE_WIDTH, "quiet").skip()
        assert self.view is not None
        why_width = max(WHY_WIDTH_MIN, width // WHY_SHARE)
        self._layout.fit(width, pen.room - why_width, self.view.snapshot.capabilities)
        return self._layout.write_titles(pen).write("why", "quiet").line()

    def row(self, position: int, width: int) -> Line:
        task = self.tasks[position]
        glyph, word, ink = task_appearance(task)
        quiet = "quiet" if task.past else ""
        pen = Pen(width).write(*self.cursor_marker(position))
        name_ink = quiet or service_ink(task.ink)
        if task.generation is Generation.NEW and task.is_running:
            name_ink += "-fill"
        tag = f" {task.generation}" if task.generation else ""
        pen.write(fit_name(one_line(task.name), self._name_width(width) - len(tag)) + tag, name_ink).skip()
        pen.write_padded(one_line(task.node) or "–", self._node_width(width), quiet).skip()
        pen.write_padded(f"{glyph} {word}", STATE_WIDTH, ink)
        pen.write_number(format_age(self._now - task.since) if task.since else "", AGE_WIDTH, "quiet").skip()
        assert self.view is not None
        snapshot = self.view.snapshot
        moves = (
            f"from {move.source}: {why_moved(move, snapshot)}" for move in snapshot.moves if move.new_id == task.id
        )
        reason = self._reason_text(task) or one_line(next(moves, ""))
        # The reason gets the space of the usage if it would be cut, or if the task has no process to measure.
        is_cut = len(reason) > pen.room - self._layout.width
        self._layout.write_cells(pen, task, snapshot, makes_room=is_cut or task.state.is_terminal or not task.node)
        if marks := snapshot.traffic_summary([task]):
            pen.write(marks, "warn").write(" · " if reason else "", "quiet")
        why_ink = "warn" if task.error and not task.past else "quiet"
        return pen.write_padded(self.scrolled_text(reason), pen.room, why_ink).line()

    def _name_width(self, width: int) -> int:
        tag_width = max(TAG_WIDTH_MIN, len(" ") + self._longest_by_field["generation"])
        wanted_width = max(NAME_WIDTH_MIN, self._longest_by_field["name"] + tag_width)
        width_max = max(NARROW_NAME_WIDTH_MAX, width // NAME_SHARE)
        return min(wanted_width, width_max)

    def _node_width(self, width: int) -> int:
        return max(NODE_WIDTH_MIN, min(self._longest_by_field["node"], width // NODE_SHARE))

    def follow_selected_service(self) -> None:
        """Scroll to the service that is selected beside this list, if it has changed or the chosen task has ended."""
        task = self.chosen()
        if task is None or task.past:
            self._followed_service = ""
        service = self.facts.selected_service
        if service != self._followed_service and self.facts.current_pane == SERVICES and self.display:
            self._followed_service = service
            self.scroll_to_service(service)

    def scroll_to_service(self, service: str) -> None:
        first = next((position for position, task in enumerate(self.tasks) if task.service == service), None)
        if first is not None:
            self.top = first
            self._choose(first)

    def open_at(self, selected: KeyTarget | None, snapshot: ClusterSnapshot) -> None:
        """Go to the service or task that is selected in another pane, or else to the latest change."""
        if selected is not None and selected.kind == "service":
            self.scroll_to_service(selected.name)
            return
        task = next((task for task in self.tasks if selected is not None and task.id == selected.id), None)
        task = task or _latest_change(self.tasks, snapshot)
        if task is not None:
            self.scroll_to_service(task.service)
            self._choose(self.tasks.index(task))

    def toggle_past_attempts(self) -> None:
        """Show all past attempts if some are hidden. Otherwise hide them all."""
        self._shows_all_past = bool(self._hidden_count)
        self.with_past = self._shows_all_past or not self.with_past
        self.redraw()


def _is_finished(task: TaskRow) -> bool:
    return task.past and not task.is_stopping


def _latest_change(tasks: Sequence[TaskRow], snapshot: ClusterSnapshot) -> TaskRow | None:
    """Return the task that changed last. Tasks that are current, then those that wait, move or update, come first."""
    moved = {move.new_id for move in snapshot.moves}

    def recency(task: TaskRow) -> tuple[bool, bool, float]:
        return not task.past, task.id in moved or task.is_waiting or bool(task.generation), task.since

    return max(tasks, key=recency, default=None)


def task_appearance(task: TaskRow) -> tuple[str, str, str]:
    """Return a task's glyph, word and ink. Unlike a card, the list names each of Docker's states."""
    look = task_look(task)
    word = task.state.word.lower()
    if look is ENDED and not task.state.is_terminal:
        return look.glyph, "withdrawn", look.ink  # shut down before it was assigned to a node
    if task.state is TaskState.ORPHANED:
        return "?", word, look.ink
    if look is STARTING and task.error:
        return look.glyph, word, "bad" if task.is_waiting else "warn"  # red, to match its stuck service
    return look.glyph, word if look in (STARTING, FAILED, ENDED) else look.word, look.ink
