"""Shows the nodes as cards, as a table, on one line or on the Raft screen, and lets the user select a node or a task.

A new view first updates the selection and the scrolling. Drawing then returns a `DrawnStrip`, which is all that keys
and clicks know of the screen.
"""

from collections.abc import Sequence

import attrs
from textual import events
from textual.geometry import Region
from textual.message import Message

from swarmtui.console.arrangement import NODES
from swarmtui.console.drawing.ink import Line, Pen, Span
from swarmtui.console.drawing.node_card import CARD_ROWS
from swarmtui.console.drawing.task_boxes import boxes_on_line, line_of
from swarmtui.console.drawing.value_chip import TALL_CHIP_ROWS
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.panes.base.framed_pane import FramedPane
from swarmtui.console.panes.nodes.broken_nodes import broken_counts, broken_first, changed_nodes
from swarmtui.console.panes.nodes.card_layout import (
    TALL_CHIP_EXTRA_ROWS,
    TASK_ROWS_MIN,
    chips_on_cards,
    divide_rows,
    has_tall_chips,
    nodes_with_cards,
    rows_for_all_tasks,
    rows_for_tall_chips,
    wanted_rows,
)
from swarmtui.console.panes.nodes.drawn_strip import INLINE_TASKS_WIDTH_MIN, NOT_DRAWN, DrawnStrip, TaskArea
from swarmtui.console.panes.nodes.node_chips import INLINE_CHIP_WIDTH_MAX, key_rows, node_chips, short_key
from swarmtui.console.panes.nodes.node_selection import (
    NO_NODE,
    NOTHING,
    Cursor,
    Item,
    NodeScroll,
    NodeSelection,
    item_after,
)
from swarmtui.console.panes.nodes.node_table import node_table
from swarmtui.console.panes.nodes.node_tasks import NodeTasksCache
from swarmtui.console.panes.nodes.strip_cards import draw_cards
from swarmtui.console.panes.nodes.strip_line import draw_line, line_hides_trouble
from swarmtui.console.panes.nodes.task_notes import WaitingRows, waiting_tasks
from swarmtui.console.raft_screen.block import Block, StepTarget
from swarmtui.console.raft_screen.layout import draw_raft_screen
from swarmtui.console.raft_screen.of_view import FindPassage, picture_of
from swarmtui.console.view import View

TABLE_EDGES = 3  # the frame and the header
TABLE_ROWS_MIN = 3
TABLE_SHARE = 4  # the table's rows take at most a quarter of the screen's height,
SWARM_TABLE_SHARE = 5  # or a fifth on a Docker swarm
TABLE_FIRST_ROW = 2  # below the frame's top edge and the header
LINK_ROWS = 1  # below the cards, for the leader's links or a caption

Sides = Sequence[Sequence[NodeRow]]  # the nodes that get a card, by side of the partition


class NodeStrip(FramedPane, can_focus=True):
    """Shows the nodes as cards or a table, or on a single line if the pane is one row high."""

    NUMBER = NODES
    FADES_WHEN_STALE = True

    class Chosen(Message):
        """The selection has changed."""

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self._selection = NodeSelection()
        self._scroll = NodeScroll()
        self._drawn = NOT_DRAWN
        self._names: Sequence[str] = ()  # the nodes, in the order in which the arrow keys visit them
        self._node_tasks = NodeTasksCache()
        self._waiting_rows = WaitingRows()
        self._find_topic: FindPassage | None = None
        self._raft_block = Block(0)  # as it was last drawn
        self._dropped_steps = 0  # by then
        self.has_messages_in_flight = False

    # ---------------------------------------------------------------------------------------------------------- drawing

    def show(self, view: View) -> None:
        self._selection.update(view.snapshot)
        self._scroll.update(view.snapshot)
        self._names = [node.name for node in view.snapshot.nodes]  # for a hidden strip, which is not drawn
        super().show(view)

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        snapshot = view.snapshot
        sides = nodes_with_cards(snapshot, width, self.placement.screen_height)
        most_lack_a_card = 2 * sum(map(len, sides)) < len(snapshot.nodes)
        if height == 1:
            self._drawn = self._draw_line(snapshot, width)
        elif self.facts.shows_messages:
            self._drawn = self._draw_raft_screen(view, width, height)
        elif not sides or (self.placement.is_full and most_lack_a_card):
            self._drawn = self._draw_table(snapshot, width, height)
        else:
            self._drawn = self._draw_cards(snapshot, sides, width, height)
        self._names = self._drawn.names
        return self._drawn.lines

    def _shown_cursor(self) -> Cursor:
        highlighted = self._selection.item if self.is_current_pane else NOTHING
        return Cursor(
            highlighted_node="" if highlighted.task_id else highlighted.node,
            highlighted_task=highlighted.task_id,
            node_to_keep_visible=self.chosen if self._scroll.follows_selection else "",
        )

    def _draw_line(self, snapshot: ClusterSnapshot, width: int) -> DrawnStrip:
        title = "nodes" if snapshot.key_values is None else short_key(snapshot.key_values.key)
        chips = node_chips(snapshot, INLINE_CHIP_WIDTH_MAX)
        nodes = _display_order(snapshot, is_crowded=line_hides_trouble(title, snapshot.nodes, width, chips))
        return draw_line(title, nodes, self._shown_cursor(), width, chips=chips)

    def _draw_cards(self, snapshot: ClusterSnapshot, sides: Sides, width: int, height: int) -> DrawnStrip:
        wanted = wanted_rows(snapshot, self.placement.screen_height)
        spare = height - _fixed_card_rows(snapshot, sides, width)
        band = chips_on_cards(snapshot, sum(map(len, sides)), width)
        if has_tall_chips(snapshot, spare, wanted):
            band = band._replace(height=TALL_CHIP_ROWS)
            spare -= TALL_CHIP_EXTRA_ROWS
        rows = divide_rows(spare, wanted)
        cursor = self._shown_cursor()
        tasks = self._node_tasks.get(snapshot, cursor.highlighted_task)
        waiting = self._waiting_rows.rows(snapshot, cursor.highlighted_task, width, rows.above)
        return draw_cards(snapshot, sides, tasks, waiting, cursor, width, rows, band)

    def _draw_raft_screen(self, view: View, width: int, height: int) -> DrawnStrip:
        picture = picture_of(view, self.chosen, self._find_topic)
        if picture.names and (self.chosen_task or self.chosen not in picture.names):  # K acts only on what is shown
            self._selection.choose(Item(picture.names[0]))
            picture = attrs.evolve(picture, selected_node=self.chosen)
        self.has_messages_in_flight = bool(picture.flights)
        block = draw_raft_screen(picture, width, height, self._echo(view))
        self._raft_block = block
        self._dropped_steps = view.steps.dropped
        regions: dict[str, Region] = {}
        for y, columns, name in block.targets:
            if isinstance(name, str) and (name not in regions or regions[name].bottom == y):
                row = Region(columns.start, y, len(columns), 1)
                regions[name] = regions.get(name, row).union(row)
        return DrawnStrip(block.lines, picture.names, regions, {}, has_timers=bool(picture.timers))

    def _echo(self, view: View) -> list[Span]:
        return [(f" $ {view.echo} ", view.echo_ink)] if view.echo else []

    def show_only_topic(self, find_topic: FindPassage | None) -> None:
        """Limit the live messages to those that a lesson's page is about, or show all again."""
        self._find_topic = find_topic

    def _draw_table(self, snapshot: ClusterSnapshot, width: int, height: int) -> DrawnStrip:
        cursor = self._shown_cursor()
        room = max(1, height - TABLE_EDGES)
        nodes = _display_order(snapshot, is_crowded=len(snapshot.nodes) > room)
        names = [node.name for node in nodes]
        visible = self._scroll.scroll_table(names, cursor.node_to_keep_visible, room)
        shown = nodes[visible.start : visible.stop]
        regions = {node.name: Region(0, y, width, 1) for y, node in enumerate(shown, TABLE_FIRST_ROW)}

        tasks = self._node_tasks.get(snapshot, cursor.highlighted_task)
        task_areas = {}

        def draw_tasks(node: NodeRow, place: Region) -> Line:
            if place.width < INLINE_TASKS_WIDTH_MIN:
                return ()
            row = boxes_on_line(tasks.boxes(node), place.width)
            task_areas[node.name] = TaskArea(place.x + 1, place.y + 1, [row])  # the frame's edges come first
            return line_of(row)

        rows = node_table(shown, snapshot, width - len("│ │"), cursor.highlighted_node, draw_tasks)

        # The frame's bottom edge shows the waiting tasks.
        footer_width = width - len("╰─ ─╯")
        waiting = self._waiting_rows.rows(snapshot, cursor.highlighted_task, footer_width, 1)
        task_areas[NO_NODE] = TaskArea(len("╰─"), height - 1, waiting)
        footer: Line = ()
        if waiting:
            footer = *Pen(footer_width).write_spans(line_of(waiting[0])).line(), (" ", "")

        lines = self.draw_framed(rows, (width, height), "Nodes", NODES, _table_detail(nodes, visible), footer)
        return DrawnStrip(lines, names, regions, task_areas, is_table=True)

    def cursor_line(self) -> int | None:
        region = self._drawn.regions.get(self.chosen)
        return region.y if region is not None and self._drawn.is_table else None

    @property
    def shows_timers(self) -> bool:
        """Whether cards with election timers are on the screen."""
        return self._drawn.has_timers and self.display

    @property
    def shows_messages(self) -> bool:
        return self.facts.shows_messages

    @property
    def drawn_tasks(self) -> set[str]:
        """The IDs of the tasks that have a name on the screen."""
        return self._drawn.task_ids()

    # -------------------------------------------------------------------------------------------------------- selecting

    @property
    def chosen(self) -> str:
        """The name of the selected node, or of the selected task's node."""
        return self._selection.item.node

    @property
    def chosen_task(self) -> str:
        """The ID of the selected task, or "" if the node itself is selected."""
        return self._selection.item.task_id

    @property
    def target(self) -> KeyTarget | None:
        """The selected node or task. None if the task is gone, because a second K must not kill its node."""
        if not self.chosen_task:
            return KeyTarget("node", self.chosen) if self.chosen else None
        if self.view is None or self.chosen_task not in self.drawn_tasks:
            return None
        task = self.view.snapshot.task(self.chosen_task)
        return None if task is None else KeyTarget("task", task.name, task.id)

    def choose(self, name: str, task_id: str = "") -> None:
        """Select a node or one of its tasks for the user. For an unknown node, confirm the current selection."""
        previous = self._selection.item
        item = Item(name, task_id) if task_id or name in self._names else previous
        self._selection.choose(item)
        self._scroll.follow_selection()
        if item != previous:
            self.redraw()
            self.post_message(self.Chosen())

    def action_move(self, rows: int) -> None:
        self._step(rows, through_tasks=not self._drawn.is_table)

    def action_move_sideways(self, steps: int) -> None:
        self._step(steps, through_tasks=self._drawn.is_table)

    def select_next(self, steps: int) -> None:
        """Select the next or the previous node. The first follows the last."""
        if self.chosen in self._names:
            self.choose(self._names[(self._names.index(self.chosen) + steps) % len(self._names)])

    def action_home(self) -> None:
        self._step(-len(self._names), through_tasks=False)

    def action_end(self) -> None:
        self._step(len(self._names), through_tasks=False)

    def _step(self, steps: int, *, through_tasks: bool) -> None:
        """Move the selection by `steps` nodes or, with `through_tasks`, nodes and tasks."""
        items = self._nodes_and_tasks() if through_tasks else [Item(name) for name in self._names]
        if items:
            item = item_after(items, self._selection.item, steps, has_tasks=through_tasks)
            self.choose(item.node, item.task_id)

    def _nodes_and_tasks(self) -> list[Item]:
        """Return all that can be selected: each node and its tasks, and then the waiting tasks."""
        if self.view is None:
            return []
        snapshot = self.view.snapshot
        items = []
        for name in self._names:
            items.append(Item(name))
            if name in self._drawn.task_areas and (node := snapshot.node(name)):
                tasks = self._node_tasks.get(snapshot, self._shown_cursor().highlighted_task)
                items += [Item(name, box.id) for box in tasks.boxes(node) if box.id]
        if NO_NODE in self._drawn.task_areas:
            items += [Item(NO_NODE, task.id) for task in waiting_tasks(snapshot)]
        return items

    async def on_mouse_scroll_up(self) -> None:
        await self.app.run_action("raft_key('message', -1)")

    async def on_mouse_scroll_down(self) -> None:
        if self.view is not None and self.view.is_at_step:  # the live view has no later message
            await self.app.run_action("raft_key('message', 1)")

    async def on_click(self, event: events.Click) -> None:
        target = self._raft_block.target_at(event.x, event.y) if self.shows_messages else ""
        if isinstance(target, StepTarget) and self.view is not None:
            position = max(0, target.position + self._dropped_steps - self.view.steps.dropped)
            await self.app.run_action(f"raft_key('show', {position})")
            return
        task_id = self._drawn.task_at(event.x, event.y)
        if self.view is not None and (task := self.view.snapshot.task(task_id)):
            self.choose(task.node, task.id)
        elif isinstance(target, str) and target:
            self.choose(target)
        else:
            self.choose(self._drawn.node_at(event.x, event.y))


def strip_heights(snapshot: ClusterSnapshot, width: int, screen_height: int) -> tuple[range, int]:
    """Return the heights that suit the nodes, and how many more rows their tasks can use."""
    sides = nodes_with_cards(snapshot, width, screen_height)
    if not sides:
        share = TABLE_SHARE if snapshot.capabilities.shows_raft else SWARM_TABLE_SHARE
        rows_max = max(TABLE_ROWS_MIN, screen_height // share)
        node_rows = max(1, min(len(snapshot.nodes), rows_max))
        rows = TABLE_EDGES + node_rows
        return range(min(rows, TABLE_EDGES + TABLE_ROWS_MIN), rows + 1), 0
    rows_min = _fixed_card_rows(snapshot, sides, width)
    wanted_strip_rows = wanted_rows(snapshot, screen_height)
    usual = min(TASK_ROWS_MIN, wanted_strip_rows.tasks) + 1  # with the row for the arrow
    further_rows = sum(wanted_strip_rows) - usual + rows_for_tall_chips(snapshot, screen_height)
    return range(rows_min, rows_min + usual + 1), further_rows


def full_strip_height(snapshot: ClusterSnapshot, width: int, screen_height: int) -> int:
    """Return the height that the strip needs if it does not have to share the screen."""
    sides = nodes_with_cards(snapshot, width, screen_height)
    if not sides:
        return TABLE_EDGES + max(1, len(snapshot.nodes))
    above = wanted_rows(snapshot, screen_height).above
    return above + _fixed_card_rows(snapshot, sides, width) + rows_for_all_tasks(snapshot)


def _fixed_card_rows(snapshot: ClusterSnapshot, sides: Sides, width: int) -> int:
    """Return the rows that the cards need without any tasks, with the line of the workers that have no card."""
    card_count = sum(map(len, sides))
    band = chips_on_cards(snapshot, card_count, width)
    has_worker_line = card_count < len(snapshot.nodes)
    return len(key_rows(band, width)) + CARD_ROWS + band.height + LINK_ROWS + (1 if has_worker_line else 0)


def _display_order(snapshot: ClusterSnapshot, *, is_crowded: bool) -> Sequence[NodeRow]:
    """Return the nodes in display order. They keep their places as long as all of them fit."""
    return broken_first(snapshot.nodes, changed_nodes(snapshot)) if is_crowded else snapshot.nodes


def _table_detail(nodes: Sequence[NodeRow], visible: range) -> list[Span]:
    """Return the text for the frame's top right. If nodes are hidden, it counts the broken and the visible ones."""
    if len(visible) == len(nodes):
        return []
    spans = []
    if summary := ", ".join(broken_counts(nodes).values()):
        spans.append((f" {summary};", "bad"))
    spans.append((f" {visible.start + 1}–{visible.stop} of {len(nodes)} ", "quiet"))
    return spans
