"""Shows the nodes as cards, as a table or on one line, and keeps the selected node."""

from __future__ import annotations

from collections.abc import Sequence

from textual import events
from textual.geometry import Region
from textual.message import Message

from swarmtui.console.drawing.cluster import cluster_rows, place_cards
from swarmtui.console.drawing.ink import Line, Pen, Span, line_width, one_line
from swarmtui.console.drawing.node_card import CARD_ROWS, CARD_WIDTH_MIN, text_width, wrap_words
from swarmtui.console.layouts import TALL
from swarmtui.console.model.node_condition import LOOKS, NodeCondition
from swarmtui.console.model.picture import NodeRow, Picture
from swarmtui.console.panes.broken_nodes import broken_counts, broken_first, broken_state, is_broken
from swarmtui.console.panes.framed_pane import FramedPane
from swarmtui.console.panes.node_cards import availability_spans, build_card, side_caption, task_spans
from swarmtui.console.panes.node_table import node_table
from swarmtui.console.view import View

CARDS_MAX = 7  # with more managers, a table is shown
WORKER_CARD_WIDTH_MIN = 16
TASK_ROWS = 2
TABLE_EDGES = 3  # the frame and the header
TABLE_ROWS_MIN = 3
USUAL = (NodeCondition.FOLLOWER, NodeCondition.REACHABLE, NodeCondition.WORKER)


class NodeStrip(FramedPane, can_focus=True):
    """Shows the nodes as cards or a table, or on a single line if the pane is one row high.

    Rows that the cards do not need become margins, so that the panes below stay in place when a task moves.
    """

    class Chosen(Message):
        """The selection has changed."""

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.chosen = ""
        self.top = 0  # the position of the table's first visible node
        self._selects_leader = True  # whether to select the leader once one is known
        self._shows_chosen = True  # whether the table scrolls to the selection, rather than staying on broken nodes
        self._broken: frozenset[str] = frozenset()
        self._names: tuple[str, ...] = ()  # in display order
        self._places: dict[str, Region] = {}
        self._cursor_line: int | None = None

    def height_range(self, picture: Picture, width: int, screen_height: int) -> range:
        sides = _nodes_with_cards(picture, width)
        if not sides:
            most = max(TABLE_ROWS_MIN, screen_height // (4 if picture.can.shows_raft else 5))
            rows = TABLE_EDGES + max(1, min(len(picture.nodes), most))
            return range(min(rows, TABLE_EDGES + TABLE_ROWS_MIN), rows + 1)
        least = CARD_ROWS + 1 + (sum(map(len, sides)) < len(picture.nodes))
        tasks = TASK_ROWS if picture.services or not picture.has_records else 1
        return range(least, least + tasks + (screen_height >= TALL) + 1)

    def show(self, view: View) -> None:
        self._names = tuple(node.name for node in view.picture.nodes)
        broken = frozenset(node.name for node in view.picture.nodes if is_broken(node))
        if broken != self._broken:
            self._shows_chosen = not broken or (self._shows_chosen and broken < self._broken)
            self._broken, self.top = broken, self.top if self._shows_chosen else 0
        if self._selects_leader and view.picture.leadership.name:
            self.chosen = view.picture.leadership.name
            self._selects_leader = False
        elif not self.chosen and self._selects_leader and self._names:
            self.chosen = self._names[0]
        elif self.chosen not in self._names:
            self.chosen = ""  # the node is gone; select no other, or a key such as K could act on it
        super().show(view)

    @property
    def _highlighted_name(self) -> str:
        return self.chosen if self.is_current_pane else ""

    def _is_highlighted(self, node: NodeRow) -> bool:
        """Whether the node is selected or, while an election is played again, acts in the step shown."""
        retelling = None if self.view is None else self.view.retelling
        return node.name == self._highlighted_name if retelling is None else node.name in retelling.step.nodes

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        picture = view.picture
        self._places, self._cursor_line = {}, None
        if height == 1:
            nodes = self._order_nodes(picture, is_crowded=_line_hides_trouble(picture.nodes, picture, width))
            return [self._draw_line("nodes", nodes, picture, width, 0, with_tasks=False)]
        sides = _nodes_with_cards(picture, width)
        return self._draw_cards(sides, picture, width, height) if sides else self._draw_table(picture, width, height)

    def _draw_cards(self, sides: Sequence[Sequence[NodeRow]], picture: Picture, width: int, height: int) -> list[Line]:
        names = [node.name for side in sides for node in side]
        workers = [node for node in picture.nodes if node.name not in names]
        if _line_hides_trouble(workers, picture, width):
            workers = broken_first(workers)
        self._names = (*names, *(node.name for node in workers))
        card_width, columns = place_cards(list(map(len, sides)), width)
        spare = max(0, height - CARD_ROWS - 1 - bool(workers))
        room = text_width(card_width), min(spare, TASK_ROWS)
        cards = [
            [build_card(node, picture, room, is_selected=self._is_highlighted(node)) for node in side] for side in sides
        ]
        wrapped = (wrap_words(card.tasks, *room) for side in cards for card in side if card.tasks)
        task_rows = min(spare, max(map(len, wrapped), default=0))
        top = int(spare > task_rows)
        self._places = {
            name: Region(x, top, card_width, CARD_ROWS + task_rows) for name, x in zip(names, columns, strict=True)
        }
        captions = [side_caption(side, picture, card_width * len(side)) for side in sides]
        lines = [*[()] * top, *cluster_rows(cards, width, task_rows, captions)]
        return (
            [*lines, self._draw_line("workers", workers, picture, width, len(lines), with_tasks=True)]
            if workers
            else lines
        )

    def _order_nodes(self, picture: Picture, *, is_crowded: bool) -> Sequence[NodeRow]:
        """Return the nodes in display order. They keep their places as long as all of them fit."""
        nodes = broken_first(picture.nodes) if is_crowded else picture.nodes
        self._names = tuple(node.name for node in nodes)
        return nodes

    def _draw_table(self, picture: Picture, width: int, height: int) -> list[Line]:
        rows, count = max(1, height - TABLE_EDGES), len(self._names)
        nodes = self._order_nodes(picture, is_crowded=count > rows)
        if self.chosen and self._shows_chosen:
            at = self._names.index(self.chosen)
            self.top = max(min(self.top, at), at - rows + 1)
        self.top = max(0, min(self.top, count - rows))
        shown = nodes[self.top : self.top + rows]
        self._places = {node.name: Region(0, y, width, 1) for y, node in enumerate(shown, 2)}
        self._cursor_line = self._places[self.chosen].y if self.chosen in self._places else None
        detail = [(f" {self.top + 1}–{self.top + rows} of {count} ", "quiet")] if count > rows else []
        if count > rows and (summary := ", ".join(broken_counts(nodes).values())):
            detail.insert(0, (f" {summary};", "bad"))
        return self.draw_framed(
            node_table(shown, picture, width - 3, self._highlighted_name), (width, height), "Nodes", 0, detail
        )

    def _draw_line(
        self, title: str, nodes: Sequence[NodeRow], picture: Picture, width: int, y: int, *, with_tasks: bool
    ) -> Line:
        """Draw the nodes on one line, starting at the selected node if it would otherwise not fit."""
        pen = Pen(width).write(f" {title} ", "quiet")
        room = pen.room // len(nodes) if with_tasks else 0
        entries = [_node_spans(node, picture, room, is_selected=self._is_highlighted(node)) for node in nodes]
        if _line_hides_trouble(nodes, picture, width):
            entries = _grouped_entries(nodes, entries)
        at = next((at for at, node in enumerate(nodes) if node.name == self.chosen), 0)
        first = at if self._shows_chosen and sum(map(line_width, entries[: at + 1])) > pen.room - len(" +99") else 0
        for position in range(first, len(nodes)):
            left, length = len(nodes) - position, line_width(entries[position])
            if position > first and length + len(f" +{left}") * (left > 1) > pen.room:
                return pen.write(f" +{left}", "quiet").line()
            self._places[nodes[position].name] = Region(pen.column, y, length, 1)
            pen.write_spans(entries[position])
        return pen.line()

    def cursor_line(self) -> int | None:
        return self._cursor_line

    def choose(self, name: str) -> None:
        """Select a node, and stop selecting the leader automatically."""
        self._selects_leader, self._shows_chosen = False, True
        if name in self._names and name != self.chosen:
            self.chosen = name
            self.redraw()
            self.post_message(self.Chosen())

    def action_move(self, rows: int) -> None:
        if self._names:
            at = self._names.index(self.chosen) if self.chosen in self._names else -1 if rows > 0 else 1
            self.choose(self._names[min(len(self._names) - 1, max(0, at + rows))])

    def action_page(self, pages: int) -> None:
        """Select the first or last node, as all nodes form one page."""
        self.action_move(pages * len(self._names))

    def action_home(self) -> None:
        self.action_page(-1)

    def action_end(self) -> None:
        self.action_page(1)

    def on_click(self, event: events.Click) -> None:
        self.choose(next((name for name, place in self._places.items() if place.contains(event.x, event.y)), ""))


def _nodes_with_cards(picture: Picture, width: int) -> list[list[NodeRow]]:
    """Return the nodes that get a card, grouped by partition side: all nodes, only the managers, or none."""
    if picture.can.shows_raft and 0 < len(picture.managers) <= CARDS_MAX:
        for nodes, least in ((picture.nodes, WORKER_CARD_WIDTH_MIN), (picture.managers, CARD_WIDTH_MIN)):
            if place_cards([len(nodes)], width)[0] >= least:  # as if unpartitioned, to keep the layout stable
                return [found for side in picture.sides if (found := [node for node in nodes if node.name in side])]
    return []


def _line_hides_trouble(nodes: Sequence[NodeRow], picture: Picture, width: int) -> bool:
    """Whether some of the nodes are broken, and one line has no room for all of them."""
    entries = (_node_spans(node, picture, 0, is_selected=False) for node in nodes)
    return any(map(is_broken, nodes)) and sum(map(line_width, entries)) > width - len(" workers  ▸ ")


def _grouped_entries(nodes: Sequence[NodeRow], entries: Sequence[list[Span]]) -> list[list[Span]]:
    """Name each state once, before the nodes that are in it, so that more broken nodes fit on the line."""
    counts, grouped, previous = broken_counts(nodes), [], None
    for node, entry in zip(nodes, entries, strict=True):
        state = broken_state(node)
        heading = (f"  {counts[state]}:", "bad") if state else ("   others:", "quiet")
        _, name, *details = entry
        grouped.append([*[heading] * (state != previous), name, *([] if state else details)])
        previous = state
    return grouped


def _node_spans(node: NodeRow, picture: Picture, room: int, *, is_selected: bool) -> list[Span]:
    """Draw a node's name, its condition if that is unusual, and as many tasks as fit in `room`."""
    look, name = LOOKS[node.condition], one_line(node.name)
    spans = [(" ", ""), (f" ▸ {name} ", "title-focus") if is_selected else (f" {name}", "strong")]
    if node.condition not in USUAL:
        spans.append((f" {look.glyph} {look.word}", look.ink))
    if node.condition.is_responding and node.cut_off:
        spans.append((" ╳ cut off", "bad"))
    spans += [(f" {word}", ink) for word, ink in availability_spans(node)]
    if node.tasks and (left := room - line_width(spans) - 2) >= CARD_WIDTH_MIN:
        spans += [(" ", ""), *wrap_words(task_spans(node, picture, with_runs_heading=True), left, 1)[0], (" ", "")]
    return spans
