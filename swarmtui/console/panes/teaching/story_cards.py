"""Draws the top of a story: the nodes' cards, and below each what its log has at the entry's index."""

from collections.abc import Sequence
from functools import partial

import attrs

from swarmtui.console.drawing.frame import DASHED, FRAME_CELLS, HEAVY, ROUND, framed
from swarmtui.console.drawing.ink import Line, Pen, fit_to_width, last_digits, one_line, service_ink, term_ink
from swarmtui.console.drawing.log_boxes import EntryState
from swarmtui.console.drawing.node_card import Card, CardStyle, text_width
from swarmtui.console.drawing.sequence_diagram import Lifelines
from swarmtui.console.drawing.task_boxes import Rank, TaskBox, boxes_on_card, line_of
from swarmtui.console.drawing.value_chip import Chip, make_chips
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.panes.nodes.node_cards import availability_spans, build_card, card_style, role_text
from swarmtui.console.panes.nodes.node_tasks import (
    ENDED,
    FAILED,
    LOST,
    OLD_GLYPH,
    RUNNING,
    STARTING,
    STOPPING,
    NodeTasks,
)
from swarmtui.console.stories.entry_values import colours_in_frame, values_in_frame
from swarmtui.console.stories.story import (
    Copy,
    EntryCopies,
    FollowedTask,
    Role,
    Scene,
    ShownTask,
    StoryFrame,
    TaskStage,
)
from swarmtui.health.update_progress import Generation
from swarmtui.objects.entry_contents import KeyChange
from swarmtui.objects.states import TaskState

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
TASK_LOOKS = {
    TaskStage.ASSIGNED: STARTING,
    TaskStage.RUNNING: RUNNING,
    TaskStage.STOPPING: STOPPING,
    TaskStage.ENDED: ENDED,
    TaskStage.FAILED: FAILED,
}
ELECTION_ROLES = (
    NodeCondition.LEADER,
    NodeCondition.DOUBTED,
    NodeCondition.FOLLOWER,
    NodeCondition.PRE_CANDIDATE,
    NodeCondition.CANDIDATE,
)


def node_in_frame(node: NodeRow, frame: StoryFrame) -> NodeRow:
    """Return the node as the steps so far have told of it. The history shows that a moment earlier or later."""
    shown = _node_in_scene(_before_term(node, frame.next_term), frame.scene)
    role = frame.roles.get(node.name)
    if role is None or node.name in frame.scene.conditions:
        return shown
    if not role.condition.is_responding:
        return shown if shown.condition.is_dead else attrs.evolve(shown, condition=role.condition, timer=None)
    return _with_role(shown, role)


def _before_term(node: NodeRow, term: int) -> NodeRow:
    """Take the node back to its previous term, if the history already has it in one that is yet to start."""
    if not term or node.term < term:
        return node
    previous = max((change.term for change in node.role_history if change.term < term), default=0)
    condition = NodeCondition.FOLLOWER if node.condition in ELECTION_ROLES else node.condition
    return attrs.evolve(node, condition=condition, term=previous, votes=frozenset())


def _with_role(node: NodeRow, role: Role) -> NodeRow:
    is_unheard = node.condition in (NodeCondition.ASKING, NodeCondition.SILENT) and (node.since or 0.0) < role.since
    if role.condition not in ELECTION_ROLES or not (node.condition in ELECTION_ROLES or is_unheard):
        return node
    is_same_term = node.term == role.term
    is_doubted = node.condition is NodeCondition.DOUBTED and role.condition is NodeCondition.LEADER
    if is_same_term and (node.condition is role.condition or (is_doubted and not role.has_majority)):
        return node
    timer = None if role.condition in (NodeCondition.LEADER, NodeCondition.DOUBTED) else node.timer
    return attrs.evolve(node, condition=role.condition, term=role.term, timer=timer, votes=frozenset())


def _node_in_scene(node: NodeRow, scene: Scene) -> NodeRow:
    if node.name in scene.conditions:
        return attrs.evolve(node, condition=scene.conditions[node.name])
    takes_part = node.name in scene.notes and node.is_manager and node.condition is NodeCondition.ASKING
    if takes_part or (node.name in scene.returned and not node.condition.is_responding):
        return attrs.evolve(node, condition=NodeCondition.FOLLOWER, cut_off=False, term=0)  # its term is not known yet
    return attrs.evolve(node, cut_off=False) if node.name in scene.returned else node


def story_card(node: NodeRow, snapshot: ClusterSnapshot, frame: StoryFrame, width: int, task_rows: int) -> Card:
    """Return the node's card from the history, with the step's note and the tasks that the story has told of."""
    is_roomy = task_rows > UPDATE_TASK_ROWS
    boxes = task_boxes(node, snapshot, frame, shows_other_services=is_roomy) if task_rows else ()
    room = text_width(width)
    if task_rows == UPDATE_TASK_ROWS:  # `old` or `new` before a name needs the right margin too
        room = max(room, width - FRAME_CELLS - 1)
    tasks = boxes_on_card(boxes, room, task_rows)
    body = tuple(map(line_of, tasks.rows))
    note = frame.scene.notes.get(node.name)
    if not frame.has_history:
        return attrs.evolve(_card_without_history(node, frame), note=note, body=body, more_tasks=tasks.more)
    card = build_card(node, snapshot, body, more_tasks=tasks.more)
    if note is None and card.standing is CardStyle.LEADER:
        note = "", ""  # the votes belong to the step of the win
    if note is None and node.condition.is_responding:
        note = next(iter(availability_spans(node)), None)
    shows_timer = not frame.story.leader and note is None
    return attrs.evolve(card, note=note or card.note, timer=card.timer if shows_timer else None, follows="")


def _card_without_history(node: NodeRow, frame: StoryFrame) -> Card:
    """Return a card with only the role that the story knows of."""
    name = one_line(node.name)
    role = frame.roles.get(node.name)
    if role is None and node.name == frame.story.leader and not frame.roles:
        role = Role(NodeCondition.LEADER)
    if role is not None:
        return Card(name, card_style(role.condition), role_text(role.condition), role.term)
    is_manager = node.name in frame.story.members if frame.story.members else node.is_manager
    return Card(name, CardStyle.FOLLOWER, "manager" if is_manager else "worker")


def story_chips(nodes: Sequence[NodeRow], frame: StoryFrame, card_width: int) -> dict[str, Chip]:
    key = frame.story.key
    if key is None:
        return {}
    values = values_in_frame(key, frame, nodes)
    colours = colours_in_frame(key, list(values.values()))
    silent = [node.name for node in nodes if frame.has_history and not node.condition.is_responding]
    return make_chips(values, colours, card_width - FRAME_CELLS, silent)


def task_boxes(
    node: NodeRow, snapshot: ClusterSnapshot, frame: StoryFrame, *, shows_other_services: bool
) -> tuple[TaskBox, ...]:
    """Return the tasks that the story has told of in colour, and the others in grey.

    Without `shows_other_services`, the others are only those of the service that is followed. If the story
    `shows_all_tasks`, they are all there, in colour.
    """
    story = frame.story
    if story.task is None and not story.shows_all_tasks:
        return ()
    followed = story.task or FollowedTask("")
    scene = frame.scene
    is_dead = frame.has_history and node.condition.is_dead
    lost_ids = _lost_task_ids(node, scene) if frame.has_history else set()
    told = [task for task in scene.tasks if task.node == node.name and task.stage is not TaskStage.GONE]
    boxes = [_told_box(task, followed, snapshot, is_lost=is_dead or task.id in lost_ids) for task in told]
    if not frame.has_history:
        return tuple(boxes)
    generations = {task.id: task.generation or scene.generation for task in node.tasks}
    for box in NodeTasks(attrs.evolve(snapshot, moves=())).boxes(snapshot.node(node.name) or node):
        if scene.task(box.id) is not None or box.id == followed.new_id:
            continue
        if box.id in lost_ids:
            box = box._replace(glyph=LOST.glyph, state=LOST.word, ink=LOST.ink)
        if box.service == followed.service and followed.is_update:
            boxes.append(_in_grey(_with_generation(box, generations[box.id])))
        elif box.id == followed.old_id:
            boxes.append(box._replace(rank=Rank.MOVED))
        elif story.shows_all_tasks:
            boxes.append(box)
        elif shows_other_services or box.service == followed.service:
            boxes.append(_in_grey(box))
    return tuple(boxes)


def _lost_task_ids(node: NodeRow, scene: Scene) -> set[str]:
    """Return the tasks that have died with the node, although the history may still have them as alive."""
    if node.condition.is_dead:
        return {task.id for task in node.tasks if TaskState.ASSIGNED <= task.state <= TaskState.RUNNING}
    started = (task for task in node.tasks if task.state in (TaskState.STARTING, TaskState.RUNNING))
    return {task.id for task in started if task.started_at < scene.died_at.get(node.name, 0.0)}


def _in_grey(box: TaskBox) -> TaskBox:
    return box._replace(ink="quiet", tags=(), brief="", rank=Rank.STEADY)


def _told_box(task: ShownTask, followed: FollowedTask, snapshot: ClusterSnapshot, *, is_lost: bool) -> TaskBox:
    look = TASK_LOOKS[task.stage]
    if is_lost and look in (STARTING, RUNNING, STOPPING):
        look = LOST
    ink = service_ink(next((row.ink for row in snapshot.tasks if row.service == task.service), 0))
    if look is RUNNING:
        ink += "-tint" if task.generation is Generation.OLD else "-fill"
    elif look is FAILED:
        ink = "bad-fill"
    elif look in (ENDED, LOST):
        ink = look.ink
    state = "new" if task.id == followed.new_id and look is RUNNING and not followed.is_update else look.word
    rank = Rank.SELECTED if look in (STARTING, RUNNING) else Rank.MOVED
    box = TaskBox(task.id, one_line(task.name), task.service, look.glyph, ink, rank, state=state)
    return _with_generation(box, task.generation)


def _with_generation(box: TaskBox, generation: Generation) -> TaskBox:
    """Give the box the word and the mark that its version has on the live cards."""
    if not generation:
        return box
    glyph = OLD_GLYPH if generation is Generation.OLD and box.glyph == RUNNING.glyph else box.glyph
    return box._replace(name=f"{generation} {box.name}", glyph=glyph)


def entry_rows(entry: EntryCopies | None, lifelines: Lifelines, card_width: int, height: int, key: str) -> list[Line]:
    """Draw each manager's entry on its lifeline: in one row, or as a box in FRAMED_ENTRY_ROWS.

    A narrow box leaves out the `key`, which is named beside the chips.
    """
    pens = [Pen(lifelines.width) for _ in range(height)]
    cells = lifelines.cells()
    for name, x in lifelines.columns.items():
        if entry is None or name not in entry.states:
            for pen in pens:
                pen.move_to(x).write(*cells[x])
            continue
        draw = partial(_framed_entry, key=key) if height == FRAMED_ENTRY_ROWS else _brief_entry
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


def _entry_text(copy: Copy, room: int, key: str) -> str:
    forms = [copy.text]
    if copy.contents.begins_term:
        forms = [f"start of term {copy.term}", "term start"]
    elif change := copy.contents.only_change:
        forms += _shorter_forms(change, key)
    return fit_to_width(_first_that_fits(list(map(one_line, forms)), room).center(room), room)


def _shorter_forms(change: KeyChange, named_key: str) -> list[str]:
    """Return ever shorter texts of a write. The last one leaves out its key, if that is named beside the chips."""
    condition = {None: "", 0: " if new"}.get(change.expected, f" if v{change.expected}")
    if change.value is None:
        return [change.without_condition + condition]
    forms = [change.proposed.removeprefix("put "), f"{change.key} = {change.value}{condition}"]
    if change.key == named_key:
        forms.append(f"put {change.value}{condition}")
    return forms


def _brief_entry(index: int, copy: Copy, width: int) -> list[Line]:
    if copy.state in ABSENT_TEXTS:
        return [((_first_that_fits(ABSENT_TEXTS[copy.state], width - 1).center(width), "quiet"),)]
    text = BRACKETS[copy.state].format(_entry_name(index, width - len("[]")))
    return [Pen(width).skip((width - len(text) + 1) // 2).write(text, _entry_ink(copy)).line()]


def _framed_entry(index: int, copy: Copy, width: int, key: str) -> list[Line]:
    room = width - FRAME_CELLS
    if copy.state in ABSENT_TEXTS:
        row = ((_first_that_fits(ABSENT_TEXTS[copy.state], room).center(room), "quiet"),)
        return framed([row], width, FRAMED_ENTRY_ROWS, strokes=DASHED, ink="faint")
    row = ((_entry_text(copy, room, key), _entry_ink(copy)),)
    ink = "bad" if copy.state is EntryState.CONFLICTING else term_ink(copy.term)
    name = f" {_entry_name(index, room - len('─  '))} "
    term = _first_that_fits((f" term {copy.term} ", f" t{copy.term} ", ""), room - len(name) - TITLE_STROKES)
    detail = [(term, term_ink(copy.term))] if term else []
    word = f" {STATE_WORDS[copy.state]} "
    if key and len(word) > room:  # the key's name has made the cards narrower
        word = word.strip()
    footer = [(word, ink)] if len(word) <= room else []
    strokes = HEAVY if copy.state is EntryState.COMMITTED else ROUND
    return framed([row], width, FRAMED_ENTRY_ROWS, [(name, ink)], detail, footer=footer, strokes=strokes, ink=ink)
