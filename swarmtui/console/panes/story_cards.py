"""Draws the top of a story: the nodes' cards, and below each what its log has at the entry's index."""

from __future__ import annotations

from collections.abc import Sequence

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
from swarmtui.console.stories.entry_facts import begins_term
from swarmtui.console.stories.story import Copy, EntryCopies, FollowedTask, Phase, StoryFrame, TaskStage

FRAMED_ENTRY_ROWS = 3
UPDATE_TASK_ROWS = 2  # the old and the new task may be on one node
TITLE_STROKES = 3  # before, between and after the two titles of a frame
BRACKETS = {EntryState.COMMITTED: "[{}]", EntryState.UNCOMMITTED: "({})", EntryState.CONFLICTING: "!{}!"}
STATE_WORDS = {
    EntryState.COMMITTED: "committed",
    EntryState.UNCOMMITTED: "in its log",
    EntryState.CONFLICTING: "conflicts",
}
ABSENT_TEXTS = {  # the longest form that fits is used
    EntryState.MISSING: ("· no entry", "no entry"),
    EntryState.UNKNOWN: ("? unknown",),
    EntryState.UNANSWERED: ("… no reply yet", "no reply yet", "awaited"),
}
TASK_LOOKS = {TaskStage.ASSIGNED: STARTING, TaskStage.RUNNING: RUNNING, TaskStage.ENDED: ENDED}


def story_card(node: NodeRow, snapshot: ClusterSnapshot, frame: StoryFrame, width: int, task_rows: int) -> Card:
    """Return the node's card from the history, with the step's note and the task that the story follows."""
    if node.name in frame.scene.conditions:
        node = attrs.evolve(node, condition=frame.scene.conditions[node.name])
    is_roomy = task_rows > UPDATE_TASK_ROWS
    boxes = _task_boxes(node, snapshot, frame, shows_other_services=is_roomy) if task_rows else ()
    room = text_width(width)
    if task_rows == UPDATE_TASK_ROWS:  # `old` or `new` before a name needs the right margin too
        room = max(room, width - FRAME_CELLS - 1)
    body = tuple(map(line_of, boxes_on_card(boxes, room, task_rows)))
    note = frame.scene.notes.get(node.name)
    if not frame.has_history:
        if node.name == frame.story.leader:
            return Card(one_line(node.name), CardStyle.LEADER, "◆ LEADER", note=note, body=body)
        is_manager = node.name in frame.story.members if frame.story.members else node.is_manager
        role = "manager" if is_manager else "worker"
        return Card(one_line(node.name), CardStyle.FOLLOWER, role, note=note, body=body)
    card = build_card(node, snapshot, body)
    if note is None and card.standing is CardStyle.LEADER:
        note = "", ""  # the votes belong to the step of the win
    if note is None and node.condition.is_responding:
        note = next(iter(availability_spans(node)), None)
    shows_timer = not frame.story.leader and note is None
    return attrs.evolve(card, note=note or card.note, timer=card.timer if shows_timer else None, follows="")


def _task_boxes(
    node: NodeRow, snapshot: ClusterSnapshot, frame: StoryFrame, *, shows_other_services: bool
) -> tuple[TaskBox, ...]:
    """Return the task that is followed and the one that it replaces in colour, and the others in grey.

    Without `shows_other_services`, the others are only those of the same service.
    """
    task = frame.story.task
    if task is None:
        return ()
    boxes = []
    ink = service_ink(next((row.ink for row in snapshot.tasks if row.service == task.service), 0))
    for age, task_id, place in (("old", task.old_id, frame.scene.old_task), ("new", task.new_id, frame.scene.task)):
        if place is not None and place[0] == node.name:
            stage = TaskStage.ENDED if frame.has_history and node.condition.is_dead else place[1]
            boxes.append(_followed_box(task, task_id, age, stage, ink))
    if not frame.has_history:
        return tuple(boxes)
    others = []
    for box in NodeTasks(attrs.evolve(snapshot, moves=())).boxes(node):
        if box.id == task.old_id and frame.scene.old_task is not None:
            continue
        if box.id == task.old_id and (frame.step.phase is Phase.STOP or node.condition.is_dead):
            look = LOST if node.condition.is_dead else ENDED
            boxes.append(box._replace(glyph=look.glyph, state=look.word, ink=look.ink, rank=Rank.MOVED))
        elif box.id == task.old_id:
            boxes.append(box._replace(rank=Rank.MOVED))
        elif box.id != task.new_id and (shows_other_services or box.service == task.service):
            others.append(box._replace(ink="quiet", tags=(), brief="", rank=Rank.STEADY))
    return *boxes, *others


def _followed_box(task: FollowedTask, task_id: str, age: str, stage: TaskStage, ink: str) -> TaskBox:
    """Return the box of the `old` or the `new` task. In an update both have the same name, so it says which it is."""
    look = TASK_LOOKS[stage]
    if stage is TaskStage.RUNNING:
        ink = f"{ink}-fill"
    elif stage is TaskStage.ENDED:
        ink = look.ink
    name = one_line(f"{age} {task.name}" if task.is_update else task.name)
    state = look.word if task.is_update else age
    rank = Rank.MOVED if stage is TaskStage.ENDED else Rank.SELECTED
    return TaskBox(task_id, name, task.service, look.glyph, look.glyph, ink, rank, state=state)


def entry_rows(entry: EntryCopies | None, lifelines: Lifelines, card_width: int, height: int) -> list[Line]:
    """Draw each manager's entry on its lifeline: in one row, or as a box in FRAMED_ENTRY_ROWS."""
    pens = [Pen(lifelines.width) for _ in range(height)]
    cells = lifelines.cells()
    for name, x in lifelines.columns.items():
        if entry is None or name not in entry.states:
            for pen in pens:
                pen.move_to(x).write(*cells[x])
            continue
        draw = _framed_entry if height == FRAMED_ENTRY_ROWS else _brief_entry
        for pen, line in zip(pens, draw(entry.index, entry.copy_on(name), card_width), strict=False):
            pen.move_to(x - card_width // 2).write_spans(line)
    return [pen.line() for pen in pens]


def _entry_ink(copy: Copy) -> str:
    if copy.state is EntryState.CONFLICTING:
        return "bad"
    return term_ink(copy.term, fill=copy.state is EntryState.COMMITTED)


def _entry_name(index: int, room: int) -> str:
    name = f"entry {index}"
    return name if len(name) <= room else last_digits(index, room)


def _first_that_fits(texts: Sequence[str], room: int) -> str:
    return next((text for text in texts if len(text) <= room), texts[-1])


def _entry_text(copy: Copy, room: int) -> str:
    text = one_line(copy.text)
    forms = (f"start of term {copy.term}", "term start") if begins_term(text) else (text, text.removeprefix("put "))
    return fit_to_width(_first_that_fits(forms, room).center(room), room)


def _brief_entry(index: int, copy: Copy, width: int) -> list[Line]:
    if copy.state in ABSENT_TEXTS:
        return [((_first_that_fits(ABSENT_TEXTS[copy.state], width - 1).center(width), "quiet"),)]
    text = BRACKETS[copy.state].format(_entry_name(index, width - len("[]")))
    return [Pen(width).skip((width - len(text) + 1) // 2).write(text, _entry_ink(copy)).line()]


def _framed_entry(index: int, copy: Copy, width: int) -> list[Line]:
    room = width - FRAME_CELLS
    if copy.state in ABSENT_TEXTS:
        row = ((_first_that_fits(ABSENT_TEXTS[copy.state], room).center(room), "quiet"),)
        return framed([row], width, FRAMED_ENTRY_ROWS, strokes=DASHED, ink="faint")
    row = ((_entry_text(copy, room), _entry_ink(copy)),)
    ink = "bad" if copy.state is EntryState.CONFLICTING else term_ink(copy.term)
    name = f" {_entry_name(index, room - len('─  '))} "
    term = _first_that_fits((f" term {copy.term} ", f" t{copy.term} ", ""), room - len(name) - TITLE_STROKES)
    detail = [(term, term_ink(copy.term))] if term else []
    word = f" {STATE_WORDS[copy.state]} "
    footer = [(word, ink)] if len(word) <= room else []
    strokes = HEAVY if copy.state is EntryState.COMMITTED else ROUND
    return framed([row], width, FRAMED_ENTRY_ROWS, [(name, ink)], detail, footer=footer, strokes=strokes, ink=ink)
