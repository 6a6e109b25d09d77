"""Draws the top of a story: the nodes' cards, and below each its copy of the log entry."""

from __future__ import annotations

import attrs

from swarmtui.console.drawing.frame import DASHED, FRAME_CELLS, HEAVY, ROUND, framed
from swarmtui.console.drawing.ink import Line, Pen, fit_to_width, last_digits, one_line, service_ink, term_ink
from swarmtui.console.drawing.log_boxes import EntryState
from swarmtui.console.drawing.node_card import Card, CardStyle, text_width
from swarmtui.console.drawing.sequence_diagram import Lifelines
from swarmtui.console.drawing.task_boxes import Rank, TaskBox, boxes_on_card, line_of
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.panes.node_cards import availability_spans, build_card
from swarmtui.console.panes.node_tasks import ENDED, LOST, RUNNING, STARTING, NodeTasks
from swarmtui.console.stories.story import EntryCopies, Phase, StoryFrame, TaskStage

FRAMED_ENTRY_ROWS = 3
BRACKETS = {EntryState.COMMITTED: "[{}]", EntryState.UNCOMMITTED: "({})", EntryState.CONFLICTING: "!{}!"}
ABSENT_TEXTS = {EntryState.MISSING: "· no copy", EntryState.UNKNOWN: "? unknown"}
TASK_LOOKS = {TaskStage.ASSIGNED: STARTING, TaskStage.RUNNING: RUNNING, TaskStage.ENDED: ENDED}


def story_card(node: NodeRow, snapshot: ClusterSnapshot, frame: StoryFrame, width: int, task_rows: int) -> Card:
    """Return the node's card from the history, with the step's note and the task that the story follows."""
    if node.name in frame.scene.conditions:
        node = attrs.evolve(node, condition=frame.scene.conditions[node.name])
    boxes = _task_boxes(node, snapshot, frame, shows_others=task_rows > 1) if task_rows else ()
    body = tuple(map(line_of, boxes_on_card(boxes, text_width(width), task_rows)))
    note = frame.scene.notes.get(node.name)
    if not frame.has_history:
        if node.name == frame.story.leader:
            return Card(one_line(node.name), CardStyle.LEADER, "◆ LEADER", note=note, body=body)
        role = "manager" if node.is_manager else "worker"
        return Card(one_line(node.name), CardStyle.FOLLOWER, role, note=note, body=body)
    card = build_card(node, snapshot, body)
    if note is None and card.standing is CardStyle.LEADER:
        note = "", ""  # the votes belong to the step of the win
    if note is None and node.condition.is_responding:
        note = next(iter(availability_spans(node)), None)
    shows_timer = not frame.story.leader and note is None
    return attrs.evolve(card, note=note or card.note, timer=card.timer if shows_timer else None, follows="")


def _task_boxes(
    node: NodeRow, snapshot: ClusterSnapshot, frame: StoryFrame, *, shows_others: bool
) -> tuple[TaskBox, ...]:
    """Return the task that is followed and the one that it replaces in colour, and the others in grey.

    Without `shows_others`, only a card that would be empty gets others, and only those of the same service.
    """
    task = frame.story.task
    if task is None:
        return ()
    boxes = []
    if frame.scene.task is not None and frame.scene.task[0] == node.name:
        stage = frame.scene.task[1]
        ink = service_ink(next((row.ink for row in snapshot.tasks if row.service == task.service), 0))
        ink = f"{ink}-fill" if stage is TaskStage.RUNNING else ink
        glyph = TASK_LOOKS[stage].glyph
        name = one_line(task.name)
        boxes.append(TaskBox(task.new_id, name, task.service, glyph, glyph, ink, Rank.SELECTED, state="new"))
    if not frame.has_history:
        return tuple(boxes)
    others = []
    for box in NodeTasks(attrs.evolve(snapshot, moves=())).boxes(node):
        if box.id == task.old_id and (frame.step.phase is Phase.STOP or node.condition.is_dead):
            look = LOST if node.condition.is_dead else ENDED
            boxes.append(box._replace(glyph=look.glyph, state=look.word, ink=look.ink, rank=Rank.MOVED))
        elif box.id == task.old_id:
            boxes.append(box._replace(rank=Rank.MOVED))
        elif box.id != task.new_id:
            others.append(box._replace(ink="quiet", tags=(), brief="", rank=Rank.STEADY))
    if shows_others:
        return *boxes, *others
    return tuple(boxes or (box for box in others if box.service == task.service))


def entry_rows(entry: EntryCopies | None, lifelines: Lifelines, card_width: int, height: int) -> list[Line]:
    """Draw each manager's copy of the entry on its lifeline: in one row, or as a box in FRAMED_ENTRY_ROWS."""
    pens = [Pen(lifelines.width) for _ in range(height)]
    cells = lifelines.cells()
    for name, x in lifelines.columns.items():
        if entry is None or name not in entry.states:
            for pen in pens:
                pen.move_to(x).write(*cells[x])
            continue
        draw = _framed_entry if height == FRAMED_ENTRY_ROWS else _brief_entry
        for pen, line in zip(pens, draw(entry, entry.states[name], card_width), strict=False):
            pen.move_to(x - card_width // 2).write_spans(line)
    return [pen.line() for pen in pens]


def _entry_ink(entry: EntryCopies, state: EntryState) -> str:
    return "bad" if state is EntryState.CONFLICTING else term_ink(entry.term, fill=state is EntryState.COMMITTED)


def _entry_name(entry: EntryCopies, room: int) -> str:
    name = f"entry {entry.index}"
    return name if len(name) <= room else last_digits(entry.index, room)


def _brief_entry(entry: EntryCopies, state: EntryState, width: int) -> list[Line]:
    if state in ABSENT_TEXTS:
        return [((ABSENT_TEXTS[state].center(width), "quiet"),)]
    text = BRACKETS[state].format(_entry_name(entry, width - len("[]")))
    return [Pen(width).skip((width - len(text) + 1) // 2).write(text, _entry_ink(entry, state)).line()]


def _framed_entry(entry: EntryCopies, state: EntryState, width: int) -> list[Line]:
    room = width - FRAME_CELLS
    if state in ABSENT_TEXTS:
        row = ((ABSENT_TEXTS[state].center(room), "quiet"),)
        return framed([row], width, FRAMED_ENTRY_ROWS, strokes=DASHED, ink="faint")
    row = ((fit_to_width(one_line(entry.text).center(room), room), _entry_ink(entry, state)),)
    ink = "bad" if state is EntryState.CONFLICTING else term_ink(entry.term)
    title = [(f" {_entry_name(entry, room - len('─  '))} ", ink)]
    word = " in its log " if state is EntryState.UNCOMMITTED else f" {state.name.lower()} "
    footer = [(word, ink)] if len(word) <= room else []
    strokes = HEAVY if state is EntryState.COMMITTED else ROUND
    return framed([row], width, FRAMED_ENTRY_ROWS, title, footer=footer, strokes=strokes, ink=ink)
