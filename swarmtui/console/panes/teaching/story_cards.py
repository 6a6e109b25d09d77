"""Draws the top of a story: the nodes' cards, with their tasks."""

import attrs

from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.drawing.ink import one_line, service_ink
from swarmtui.console.drawing.node_card import Card, CardStyle, text_width
from swarmtui.console.drawing.task_boxes import Rank, TaskBox, boxes_on_card, line_of
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.panes.nodes.node_cards import availability_spans, build_card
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
from swarmtui.console.stories.story import (
    FollowedTask,
    Scene,
    ShownTask,
    StoryFrame,
    TaskStage,
)
from swarmtui.health.update_progress import Generation
from swarmtui.objects.states import TaskState

UPDATE_TASK_ROWS = 2  # the old and the new task may be on one node
TASK_LOOKS = {
    TaskStage.ASSIGNED: STARTING,
    TaskStage.RUNNING: RUNNING,
    TaskStage.STOPPING: STOPPING,
    TaskStage.ENDED: ENDED,
    TaskStage.FAILED: FAILED,
}


def node_in_frame(node: NodeRow, frame: StoryFrame) -> NodeRow:
    """Return the node as the step has told of it. The history shows a fault a moment later."""
    return attrs.evolve(node, condition=frame.scene.conditions.get(node.name, node.condition))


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
        role = "manager" if node.is_manager else "worker"
        return Card(one_line(node.name), CardStyle.FOLLOWER, role, note=note, body=body, more_tasks=tasks.more)
    card = build_card(node, snapshot, body, more_tasks=tasks.more)
    if note is None and card.standing is CardStyle.LEADER:
        note = "", ""  # its votes are no part of the story
    if note is None and node.condition.is_responding:
        note = next(iter(availability_spans(node)), None)
    return attrs.evolve(card, note=note or card.note, timer=None, follows="")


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
