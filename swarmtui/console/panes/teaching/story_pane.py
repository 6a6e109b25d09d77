"""Draws a story: the cards, a lane below each with the steps so far, and the sentence of the current step.

The sizes depend on the whole story and not on the step, so that nothing jumps while it plays.
"""

import textwrap
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import zip_longest

from swarmtui.console.drawing.cluster import card_middles, cluster_rows, place_cards
from swarmtui.console.drawing.frame import FRAME_CELLS, PADDED_FRAME_CELLS, framed, padded
from swarmtui.console.drawing.ink import DIMMED_INK, Line, Pen, Span, one_line
from swarmtui.console.drawing.node_card import CARD_ROWS, CARD_WIDTH_MIN
from swarmtui.console.drawing.sequence_diagram import Lifelines, lane_rows, narrow_lifelines, narrow_row
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.model.exchange import Exchange
from swarmtui.console.panes.base.line_widget import LineWidget
from swarmtui.console.panes.nodes.card_layout import CARDS_MAX
from swarmtui.console.panes.teaching.story_cards import (
    UPDATE_TASK_ROWS,
    node_in_frame,
    story_card,
)
from swarmtui.console.stories.story import Step, Story, StoryFrame
from swarmtui.console.view import View
from swarmtui.util.natural_order import natural_sort_key

TASK_CARD_WIDTH_MIN = 12  # for a name such as `◎old web.1`
LANE_ROWS_MIN = 4
CAPTION_ROWS_MAX = 3  # without its frame
ROOMY_HEIGHT = 26  # above the caption; from here on, the cards have all tasks
ROOMY_TASK_ROWS = 4
ALL_TASKS_ROWS = 3  # below that height, if the story shows all tasks
TRANSCRIPT_WIDTH = 50  # of the column with the earlier steps' sentences
ROOMY_LANE_WIDTH = 15  # what each lane keeps beside that column
NUMBER_WIDTH = len(" 12  ")
GAP_ROWS_MAX = 3  # between two steps
LIFELINE_INKS = ("frame", "faint")
HOW_TO_READ = (
    "Time runs down each node's line.",
    "──▶ a message that arrived",
)

DrawExchange = Callable[[Exchange, float], list[Line]]


class StoryPane(LineWidget):
    """Covers the other panes while a story plays. They keep their focus and selection."""

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        return [] if view.story is None else story_rows(view.story, view.snapshot, width, height)


def story_rows(frame: StoryFrame, snapshot: ClusterSnapshot, width: int, height: int) -> list[Line]:
    height -= _caption_height(frame.story, width)
    caption = _caption(frame, width)
    nodes = _nodes(frame, snapshot, width)
    sides = _sides(nodes, frame, snapshot)
    card_width, _ = place_cards([len(side) for side in sides], width)
    has_cards = 0 < len(snapshot.managers) <= CARDS_MAX and card_width >= CARD_WIDTH_MIN
    if has_cards and height >= CARD_ROWS + _task_rows(frame.story, height) + LANE_ROWS_MIN:
        return [*_cards_and_lanes(frame, snapshot, sides, width, height), *caption]
    return [*_narrow_diagram(frame, [node.name for node in nodes], width, height), *caption]


def _nodes(frame: StoryFrame, snapshot: ClusterSnapshot, width: int) -> list[NodeRow]:
    """Return the managers and the workers that take part.

    As far as there is room, the nodes of an update's old tasks follow, and then those of the other tasks.
    """
    story = frame.story
    managers = {node.name for node in snapshot.managers}
    shown = story.participants | managers
    old_nodes = sorted(story.task.old_nodes, key=natural_sort_key) if story.task else []
    for further in (*({name} for name in old_nodes), story.bystanders):
        card_width, _ = place_cards([len(shown | further)], width)
        if card_width >= TASK_CARD_WIDTH_MIN:
            shown |= further
    nodes = (node_in_frame(node, frame) for node in snapshot.nodes if node.name in shown)
    return sorted(nodes, key=lambda node: (node.name not in managers, natural_sort_key(node.name)))


def _sides(nodes: Sequence[NodeRow], frame: StoryFrame, snapshot: ClusterSnapshot) -> list[Sequence[NodeRow]]:
    """Return the nodes on each side of a partition."""
    if not frame.has_history:
        return [nodes]
    sides = ([node for node in nodes if node.name in side] for side in snapshot.sides)
    return [side for side in sides if side]


def _task_rows(story: Story, height: int) -> int:
    if (story.task or story.shows_all_tasks) and height >= ROOMY_HEIGHT:
        return ROOMY_TASK_ROWS
    if story.shows_all_tasks:
        return max(1, min(ALL_TASKS_ROWS, height - CARD_ROWS - LANE_ROWS_MIN))
    if story.task:
        return UPDATE_TASK_ROWS if story.task.is_update else 1
    return 0


def _cards_and_lanes(
    frame: StoryFrame, snapshot: ClusterSnapshot, sides: Sequence[Sequence[NodeRow]], width: int, height: int
) -> list[Line]:
    nodes = [*side for side in sides]
    has_transcript = width - TRANSCRIPT_WIDTH >= ROOMY_LANE_WIDTH * len(nodes)
    if has_transcript:
        width -= TRANSCRIPT_WIDTH
    card_width, _ = place_cards([len(side) for side in sides], width)
    silent = [node.name for node in nodes if frame.has_history and not node.condition.is_responding]
    middles = card_middles([[node.name for node in side] for side in sides], width)
    lifelines = Lifelines(middles, width, silent)
    task_rows = _task_rows(frame.story, height)
    cards = [[story_card(node, snapshot, frame, card_width, task_rows) for node in side] for side in sides]
    top = cluster_rows(cards, width, task_rows)[: CARD_ROWS + task_rows]
    if has_transcript:
        for y, text in enumerate(HOW_TO_READ, 1):
            top[y] = (*padded(top[y], width + NUMBER_WIDTH), (text, "quiet"))

    def draw(exchange: Exchange, progress: float) -> list[Line]:
        return lane_rows(exchange, lifelines, progress)

    empty = lifelines.line()
    blocks = []
    for position in range(len(frame.story.steps)):
        block = list(_step_lines(frame, position, draw, empty))
        if has_transcript:
            pairs = zip_longest(block, _transcript_lines(frame, position), fillvalue=())
            block = [(*padded(line or empty, width), *beside) for line, beside in pairs]
        elif block:
            block[0] = _numbered(block[0], frame, position)
        blocks.append(block)
    return [*top, *_scrolled(blocks, frame.position, empty, height - len(top))]


def _narrow_diagram(frame: StoryFrame, names: Sequence[str], width: int, height: int) -> list[Line]:
    heading, lifelines = narrow_lifelines(names, width)

    def draw(exchange: Exchange, progress: float) -> list[Line]:
        return [narrow_row(exchange, lifelines, width, progress)]

    empty = narrow_row(Exchange(), lifelines, width)
    blocks = [list(_step_lines(frame, position, draw, empty)) for position in range(len(frame.story.steps))]
    return [heading, *_scrolled(blocks, frame.position, empty, height - 1)][: max(0, height)]


def _step_lines(frame: StoryFrame, position: int, draw: DrawExchange, empty: Line) -> Iterator[Line]:
    """Draw a step's exchanges. What follows from a message is left blank until that message has arrived."""
    progress = frame.progress if position == frame.position else 1.0
    step = frame.story.steps[position]
    is_awaited = progress < 1 and not any(exchange.arrows for exchange in step.exchanges)
    for exchange in step.exchanges:
        lines = draw(exchange, progress)
        if position < frame.position:
            lines = [_dimmed(line) for line in lines]
        if is_awaited:
            lines = [empty] * len(lines)
        yield from lines
        is_awaited |= progress < 1 and bool(exchange.arrows)


def _dimmed(line: Line) -> Line:
    return tuple((text, ink if ink in LIFELINE_INKS else DIMMED_INK + ink) for text, ink in line)


def _number(frame: StoryFrame, position: int) -> Span:
    return f" {position + 1:>2} ", "title-focus" if position == frame.position else "quiet"


def _numbered(line: Line, frame: StoryFrame, position: int) -> Line:
    """Write the step's number in the line's left margin, if that is free."""
    number = _number(frame, position)
    margin = " " * len(number[0])
    (text, ink), *rest = line
    return (number, (text.removeprefix(margin), ink), *rest) if text.startswith(margin) else line


def _scrolled(blocks: Sequence[list[Line]], position: int, empty: Line, height: int) -> list[Line]:
    """Return `height` lines with the steps up to `position`. They are spaced as far as the whole story allows."""
    spare = height - sum(map(len, blocks))
    gap = [empty] * max(0, min(GAP_ROWS_MAX, spare // len(blocks)))
    shown = [[*gap, *block] for block in blocks[: position + 1]]
    while len(shown) > 1 and sum(map(len, shown)) > height:
        del shown[0]
    lines = [*block for block in shown]
    return [*lines, *[empty] * height][: max(0, height)]


def _transcript_lines(frame: StoryFrame, position: int) -> list[Line]:
    is_current = position == frame.position
    pen = Pen(TRANSCRIPT_WIDTH).write(*_number(frame, position))
    lines = []
    text = one_line(frame.story.steps[position].text)
    for row in textwrap.wrap(text, TRANSCRIPT_WIDTH - NUMBER_WIDTH - 1, max_lines=2, placeholder=" …"):
        lines.append(pen.move_to(NUMBER_WIDTH).write(row, "strong" if is_current else "quiet").line())
        pen = Pen(TRANSCRIPT_WIDTH)
    return lines


def _caption_height(story: Story, width: int) -> int:
    return max(len(_caption_text(step, width)) for step in story.steps) + FRAME_CELLS


def _caption(frame: StoryFrame, width: int) -> list[Line]:
    steps = frame.story.steps
    height = _caption_height(frame.story, width)
    title = [(f" step {frame.position + 1} of {len(steps)} ", "title-focus")]
    first = next((step for step in steps if step.is_timed), frame.step)
    detail = []
    if frame.step.is_timed and frame.step is not first:
        detail = [(f" {frame.step.moment - first.moment:.3f} s after step {steps.index(first) + 1} ", "quiet")]
    footer = [] if frame.has_history else [(" older than the history: the nodes' states are not known ", "quiet")]
    rows = _caption_text(frame.step, width)
    return framed(rows, width, height, title, detail, footer_detail=footer, ink="frame-focus")


def _caption_text(step: Step, width: int) -> list[Line]:
    wrap = partial(textwrap.wrap, width=max(CARD_WIDTH_MIN, width - PADDED_FRAME_CELLS), placeholder=" …")
    rows: list[Line] = [((f" {row}", "title"),) for row in wrap(one_line(step.text), max_lines=CAPTION_ROWS_MAX)]
    if room := CAPTION_ROWS_MAX - len(rows):
        rows += [((f" {row}", ""),) for row in wrap(one_line(step.why), max_lines=room)]
    return rows
