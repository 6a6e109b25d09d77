"""Shows the nodes as cards, as a table or on one line, and keeps the selected node or task."""

from __future__ import annotations

from collections.abc import Sequence

from textual import events
from textual.geometry import Region
from textual.message import Message

from swarmtui.console.drawing.cluster import cluster_rows, place_cards
from swarmtui.console.drawing.ink import Line, Pen, Span, line_width, one_line
from swarmtui.console.drawing.move_arrows import arrow_row
from swarmtui.console.drawing.node_card import CARD_ROWS, Card, text_width
from swarmtui.console.drawing.task_boxes import Piece, Row, boxes_on_card, boxes_on_line, line_of, task_at
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.layouts import TALL
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.model.node_condition import LOOKS, NodeCondition
from swarmtui.console.panes.broken_nodes import broken_counts, broken_first, broken_state, changed_nodes, is_broken
from swarmtui.console.panes.card_layout import TASK_ROWS_MIN, divide_rows, nodes_with_cards, wanted_rows
from swarmtui.console.panes.framed_pane import FramedPane
from swarmtui.console.panes.node_cards import availability_spans, build_card, side_caption
from swarmtui.console.panes.node_table import node_table
from swarmtui.console.panes.node_tasks import NodeTasks
from swarmtui.console.panes.task_notes import WaitingRows, move_arrow, waiting_tasks
from swarmtui.console.view import View

NO_NODE = ""  # takes the place of a node's name for the tasks that wait for a node
INLINE_TASKS_WIDTH_MIN = 3
TABLE_EDGES = 3  # the frame and the header
TABLE_ROWS_MIN = 3
TABLE_SHARE = 4  # the table's rows take at most a quarter of the screen's height,
SWARM_TABLE_SHARE = 5  # or a fifth on a Docker swarm
TABLE_FIRST_ROW = 2  # below the frame's top edge and the header
LINK_ROWS = 1  # below the cards, for the leader's links or a caption
USUAL_CONDITIONS = (NodeCondition.FOLLOWER, NodeCondition.REACHABLE, NodeCondition.WORKER)


class NodeStrip(FramedPane, can_focus=True):
    """Shows the nodes as cards or a table, or on a single line if the pane is one row high."""

    class Chosen(Message):
        """The selection has changed."""

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.chosen = ""  # the name of the selected node
        self.chosen_task = ""  # the ID of the selected task, or "" if the node itself is selected
        self.screen_height = TALL
        self.is_full = False  # whether it may fill the screen
        self.top = 0  # the position of the table's first visible node
        self._selects_leader = True  # whether to select the leader once one is known
        self._scrolls_to_chosen = True  # whether the table scrolls to the selection, rather than staying at its top
        self._noteworthy_nodes: frozenset[str] = frozenset()
        self._names: tuple[str, ...] = ()  # in display order
        self._node_regions: dict[str, Region] = {}
        self._cursor_line: int | None = None
        self._is_table = False
        self._has_timers = False
        self._task_rows: list[tuple[int, int, Row]] = []  # each with its x and y
        self._nodes_with_drawn_tasks: set[str] = set()  # the nodes whose tasks are drawn
        self._waiting_rows = WaitingRows()
        self._cached_tasks: tuple[object, NodeTasks] | None = None

    def heights(self, snapshot: ClusterSnapshot, width: int) -> tuple[range, int]:
        """Return the heights that suit the nodes, and how many more rows their tasks can use."""
        sides = nodes_with_cards(snapshot, width, self.screen_height)
        if not sides:
            share = TABLE_SHARE if snapshot.capabilities.shows_raft else SWARM_TABLE_SHARE
            rows_max = max(TABLE_ROWS_MIN, self.screen_height // share)
            node_rows = max(1, min(len(snapshot.nodes), rows_max))
            rows = TABLE_EDGES + node_rows
            return range(min(rows, TABLE_EDGES + TABLE_ROWS_MIN), rows + 1), 0
        has_worker_line = sum(map(len, sides)) < len(snapshot.nodes)
        worker_rows = 1 if has_worker_line else 0
        rows_min = CARD_ROWS + LINK_ROWS + worker_rows
        wanted_strip_rows = wanted_rows(snapshot, self.screen_height)
        usual = min(TASK_ROWS_MIN, wanted_strip_rows.tasks) + 1  # with the row for the arrow
        return range(rows_min, rows_min + usual + 1), sum(wanted_strip_rows) - usual

    def show(self, view: View) -> None:
        self._names = tuple(node.name for node in view.snapshot.nodes)
        noteworthy = changed_nodes(view.snapshot).union(node.name for node in view.snapshot.nodes if is_broken(node))
        if noteworthy != self._noteworthy_nodes:
            # A crowded table lists the broken and changed nodes first. When another node joins them, scroll to the top
            # to show it, even if that hides the selection. When none is left, follow the selection again.
            self._scrolls_to_chosen = not noteworthy or (
                self._scrolls_to_chosen and noteworthy < self._noteworthy_nodes
            )
            self._noteworthy_nodes = noteworthy
            if not self._scrolls_to_chosen:
                self.top = 0
        if self._selects_leader and view.snapshot.leadership.name:
            self.chosen = view.snapshot.leadership.name
            self._selects_leader = False
        elif not self.chosen and self._selects_leader and self._names:
            self.chosen = self._names[0]
        elif self.chosen not in self._names:
            self.chosen = ""  # the node is gone; select no other, or a key such as K could act on it
        super().show(view)

    @property
    def shows_timers(self) -> bool:
        """Whether cards with election timers are on the screen."""
        return self._has_timers and self.display

    @property
    def _highlighted_name(self) -> str:
        return self.chosen if self.is_current_pane and not self.chosen_task else ""

    @property
    def _highlighted_task(self) -> str:
        return self.chosen_task if self.is_current_pane else ""

    def _is_highlighted(self, node: NodeRow) -> bool:
        return node.name == self._highlighted_name

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        snapshot = view.snapshot
        self._node_regions = {}
        self._cursor_line = None
        self._task_rows = []
        self._nodes_with_drawn_tasks = set()
        sides = nodes_with_cards(snapshot, width, self.screen_height)
        if self.is_full and 2 * sum(map(len, sides)) < len(snapshot.nodes):
            sides = []  # most nodes would have to share one line
        self._is_table = height > 1 and not sides
        self._has_timers = height > 1 and any(node.timer for side in sides for node in side)
        if height == 1:
            nodes = self._order_nodes(snapshot, is_crowded=_line_hides_trouble(snapshot.nodes, width))
            return [self._draw_line("nodes", nodes, snapshot, width, 0, with_tasks=False)]
        return self._draw_cards(sides, snapshot, width, height) if sides else self._draw_table(snapshot, width, height)

    def _tasks(self, snapshot: ClusterSnapshot) -> NodeTasks:
        """Return the tasks' boxes. They are reused, because most frames change only timers and the log."""
        conditions = [node.condition for node in snapshot.nodes]
        changing = snapshot.tasks, snapshot.moves, snapshot.traffic_marks, snapshot.usage.keys()
        inputs = int(snapshot.now), self._highlighted_task, conditions, changing
        if self._cached_tasks is None or self._cached_tasks[0] != inputs:
            self._cached_tasks = inputs, NodeTasks(snapshot, self._highlighted_task)
        return self._cached_tasks[1]

    def _place_row(self, row: Row, x: int, y: int) -> Line:
        """Remember where a row with tasks is drawn, for clicks, and return its spans."""
        self._task_rows.append((x, y, row))
        return line_of(row)

    def _waiting_task_rows(self, snapshot: ClusterSnapshot, width: int, height: int) -> list[Row]:
        """Return up to `height` rows about the tasks that wait for a node."""
        if height:
            self._nodes_with_drawn_tasks.add(NO_NODE)
        return self._waiting_rows.rows(snapshot, self._highlighted_task, width, height)

    def _draw_note(self, note: Row, width: int, x: int, y: int) -> Line:
        return Pen(width).write_spans(self._place_row(note, x, y)).line()

    def _draw_cards(
        self, sides: Sequence[Sequence[NodeRow]], snapshot: ClusterSnapshot, width: int, height: int
    ) -> list[Line]:
        names = [node.name for side in sides for node in side]
        workers = [node for node in snapshot.nodes if node.name not in names]
        if _line_hides_trouble(workers, width):
            workers = broken_first(workers)
        self._names = (*names, *(node.name for node in workers))
        wanted_strip_rows = wanted_rows(snapshot, self.screen_height)
        if self.is_full:
            wanted_strip_rows = wanted_strip_rows._replace(tasks=height)
        worker_rows = 1 if workers else 0
        rows = divide_rows(height - CARD_ROWS - LINK_ROWS - worker_rows, wanted_strip_rows)
        card_width, columns = place_cards(list(map(len, sides)), width)
        for name, x in zip(names, columns, strict=True):
            self._node_regions[name] = Region(x, rows.above, card_width, CARD_ROWS + rows.tasks)

        notes = self._waiting_task_rows(snapshot, width, rows.above)
        lines = [self._draw_note(note, width, 0, y) for y, note in enumerate(notes)]
        lines += [()] * (rows.above - len(notes))
        arrow, targets = move_arrow(self._tasks(snapshot).arrivals, self._node_regions)
        heads = {}
        if arrow is not None and len(notes) < rows.above:
            lines[-1] = arrow_row(arrow, width)
            heads = dict.fromkeys(targets, arrow.ink)

        cards = [[self._card(node, snapshot, heads.get(node.name, "")) for node in side] for side in sides]
        captions = [
            side_caption(side, snapshot, card_width * len(side)) for side in sides if snapshot.capabilities.shows_raft
        ]
        lines += cluster_rows(cards, width, rows.tasks, captions)
        if workers:
            lines.append(self._draw_line("workers", workers, snapshot, width, len(lines), with_tasks=True))
        return lines

    def _card(self, node: NodeRow, snapshot: ClusterSnapshot, arrow_ink: str) -> Card:
        place = self._node_regions[node.name]
        width = text_width(place.width)
        rows: list[Row] = [(Piece(*span),) for span in availability_spans(node)]
        if (height := place.height - CARD_ROWS - len(rows)) > 0:
            self._nodes_with_drawn_tasks.add(node.name)
            rows += boxes_on_card(self._tasks(snapshot).boxes(node), width, height)
        x = place.x + (place.width - width) // 2
        body = tuple([self._place_row(row, x, y) for y, row in enumerate(rows, place.y + CARD_ROWS - 1)])
        return build_card(node, snapshot, body, is_selected=self._is_highlighted(node), arrow_ink=arrow_ink)

    def _draw_inline_tasks(self, node: NodeRow, snapshot: ClusterSnapshot, place: Region) -> Line:
        if place.width < INLINE_TASKS_WIDTH_MIN:
            return ()
        self._nodes_with_drawn_tasks.add(node.name)
        return self._place_row(boxes_on_line(self._tasks(snapshot).boxes(node), place.width), place.x, place.y)

    def _order_nodes(self, snapshot: ClusterSnapshot, *, is_crowded: bool) -> Sequence[NodeRow]:
        """Return the nodes in display order. They keep their places as long as all of them fit."""
        nodes = broken_first(snapshot.nodes, changed_nodes(snapshot)) if is_crowded else snapshot.nodes
        self._names = tuple(node.name for node in nodes)
        return nodes

    def _draw_table(self, snapshot: ClusterSnapshot, width: int, height: int) -> list[Line]:
        rows = max(1, height - TABLE_EDGES)
        count = len(self._names)
        nodes = self._order_nodes(snapshot, is_crowded=count > rows)
        if self.chosen and self._scrolls_to_chosen:
            position = self._names.index(self.chosen)
            top_with_chosen_last = position - rows + 1
            self.top = max(min(self.top, position), top_with_chosen_last)
        self.top = max(0, min(self.top, count - rows))
        shown = nodes[self.top : self.top + rows]
        self._node_regions = {node.name: Region(0, y, width, 1) for y, node in enumerate(shown, TABLE_FIRST_ROW)}
        self._cursor_line = self._node_regions[self.chosen].y if self.chosen in self._node_regions else None
        detail = []
        if count > rows:
            if summary := ", ".join(broken_counts(nodes).values()):
                detail.append((f" {summary};", "bad"))
            detail.append((f" {self.top + 1}–{self.top + rows} of {count} ", "quiet"))

        def draw_tasks(node: NodeRow, place: Region) -> Line:
            return self._draw_inline_tasks(node, snapshot, place.translate((1, 1)))

        lines = node_table(shown, snapshot, width - len("│ │"), self._highlighted_name, draw_tasks)
        footer: Line = ()
        note_width = width - len("╰─ ─╯")
        for note in self._waiting_task_rows(snapshot, note_width, 1):
            footer = *self._draw_note(note, note_width, len("╰─"), height - 1), (" ", "")
        return self.draw_framed(lines, (width, height), "Nodes", 0, detail, footer)

    def _draw_line(
        self, title: str, nodes: Sequence[NodeRow], snapshot: ClusterSnapshot, width: int, y: int, *, with_tasks: bool
    ) -> Line:
        """Draw the nodes on one line, starting at the selected node if it would otherwise not fit."""
        pen = Pen(width).write(f" {title} ", "quiet")
        entries = [_node_spans(node, is_selected=self._is_highlighted(node)) for node in nodes]
        if _line_hides_trouble(nodes, width):
            entries = _grouped_entries(nodes, entries)
        tasks_width = 0
        if with_tasks:
            tasks_width = (pen.room - sum(map(line_width, entries))) // max(1, len(nodes)) - 1
        chosen = next((position for position, node in enumerate(nodes) if node.name == self.chosen), 0)
        first = 0
        if self._scrolls_to_chosen and sum(map(line_width, entries[: chosen + 1])) > pen.room - len(" +99"):
            first = chosen
        for position in range(first, len(nodes)):
            remaining = len(nodes) - position
            length = line_width(entries[position])
            count_width = len(f" +{remaining}") if remaining > 1 else 0
            if position > first and length + count_width > pen.room:
                return pen.write(f" +{remaining}", "quiet").line()
            self._node_regions[nodes[position].name] = Region(pen.column, y, length, 1)
            pen.write_spans(entries[position])
            if tasks := self._draw_inline_tasks(nodes[position], snapshot, Region(pen.column + 1, y, tasks_width, 1)):
                pen.skip().write_spans(tasks)
        return pen.line()

    def cursor_line(self) -> int | None:
        return self._cursor_line

    @property
    def drawn_tasks(self) -> set[str]:
        """The IDs of the tasks that have a name or a cell on the screen."""
        return {piece.task_id for _, _, row in self._task_rows for piece in row if piece.task_id}

    @property
    def target(self) -> KeyTarget | None:
        """The selected node or task. None if the task is gone, because a second K must not kill its node."""
        if not self.chosen_task:
            return KeyTarget("node", self.chosen) if self.chosen else None
        is_drawn = self.chosen_task in self.drawn_tasks
        task = self.view.snapshot.task(self.chosen_task) if self.view is not None and is_drawn else None
        return None if task is None else KeyTarget("task", task.name, task.id)

    def choose(self, name: str, task_id: str = "") -> None:
        """Select a node or one of its tasks, and stop selecting the leader automatically."""
        self._selects_leader = False
        self._scrolls_to_chosen = True
        if (task_id or name in self._names) and (name, task_id) != (self.chosen, self.chosen_task):
            self.chosen = name
            self.chosen_task = task_id
            self.redraw()
            self.post_message(self.Chosen())

    def action_move(self, rows: int) -> None:
        self._step(rows, through_tasks=not self._is_table)

    def action_move_sideways(self, steps: int) -> None:
        self._step(steps, through_tasks=self._is_table)

    def _step(self, steps: int, *, through_tasks: bool) -> None:
        """Move the selection by `steps` nodes or, with `through_tasks`, nodes and tasks."""
        stops = self._nodes_and_tasks() if through_tasks else [(name, "") for name in self._names]
        position = next(
            (position for position, (_, task_id) in enumerate(stops) if task_id and task_id == self.chosen_task), None
        )
        if position is None and (self.chosen, "") in stops:
            position = stops.index((self.chosen, ""))
            if through_tasks and self.chosen_task:  # the task is gone, so a step back leads to its node
                steps = max(0, steps)
        if position is None:  # nothing is selected, so one step in either direction leads to the first node
            position = -1 if steps > 0 else 1
        if stops:
            self.choose(*stops[min(len(stops) - 1, max(0, position + steps))])

    def _nodes_and_tasks(self) -> list[tuple[str, str]]:
        """Return the (node, task ID) of all that can be selected: each node and its tasks, then the waiting tasks."""
        if self.view is None:
            return []
        snapshot = self.view.snapshot
        stops = []
        for name in self._names:
            stops.append((name, ""))
            node = snapshot.node(name) if name in self._nodes_with_drawn_tasks else None
            if node is not None:
                stops += [(name, box.id) for box in self._tasks(snapshot).boxes(node) if box.id]
        if NO_NODE in self._nodes_with_drawn_tasks:
            stops += [(NO_NODE, task.id) for task in waiting_tasks(snapshot)]
        return stops

    def action_home(self) -> None:
        self._step(-len(self._names), through_tasks=False)

    def action_end(self) -> None:
        self._step(len(self._names), through_tasks=False)

    def on_click(self, event: events.Click) -> None:
        for x, y, row in self._task_rows:
            if y != event.y or self.view is None:
                continue
            if task := self.view.snapshot.task(task_at(row, event.x - x)):
                self.choose(task.node, task.id)
                return
        self.choose(next((name for name, place in self._node_regions.items() if place.contains(event.x, event.y)), ""))


def _line_hides_trouble(nodes: Sequence[NodeRow], width: int) -> bool:
    """Whether some of the nodes are broken, and one line has no room for all of them."""
    entries = (_node_spans(node, is_selected=False) for node in nodes)
    return any(map(is_broken, nodes)) and sum(map(line_width, entries)) > width - len(" workers  ▸ ")


def _grouped_entries(nodes: Sequence[NodeRow], entries: Sequence[list[Span]]) -> list[list[Span]]:
    """Name each state once, before the nodes that are in it, so that more broken nodes fit on the line."""
    counts = broken_counts(nodes)
    grouped = []
    previous = None
    for node, entry in zip(nodes, entries, strict=True):
        state = broken_state(node)
        _, name, *details = entry
        spans = []
        if state != previous:
            spans.append((f"  {counts[state]}:", "bad") if state else ("   others:", "quiet"))
        spans.append(name)
        if not state:
            spans += details
        grouped.append(spans)
        previous = state
    return grouped


def _node_spans(node: NodeRow, *, is_selected: bool) -> list[Span]:
    """Draw a node's name, and its condition if that is unusual."""
    look = LOOKS[node.condition]
    name = one_line(node.name)
    spans = [(" ", ""), (f" ▸ {name} ", "title-focus") if is_selected else (f" {name}", "strong")]
    if node.condition not in USUAL_CONDITIONS:
        spans.append((f" {look.glyph} {look.word}", look.ink))
    if node.condition.is_responding and node.cut_off:
        spans.append((" ╳ cut off", "bad"))
    spans += [(f" {word}", ink) for word, ink in availability_spans(node)]
    return spans
