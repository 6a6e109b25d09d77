"""Compares a story with what the virtual cluster's processes really did, which no console sees."""

from swarmtui.console.stories.story import Phase, Step, Story, TaskStage
from swarmtui.objects.events.data import RaftRole, new_role
from tests.system.virtual.tasks import TaskProcess
from tests.system.virtual.world import World

OUTCOME_STATES = {"completed": " completed:", "paused": "paused:", "was rolled back": " rollback_completed:"}
LEADER_CHANGE_S = 1.0


def check_task(story: Story, step: Step, world: World) -> None:
    """Check that the process ran on that node, and that the other end of each arrow led at about that time."""
    for shown in step.scene.tasks:
        if shown.stage is TaskStage.RUNNING:
            assert process_of(shown.id, world).node == shown.node, step
    node = step.scene.task(story.task.new_id).node
    wins = [event for event in world.events if new_role(event) == RaftRole.LEADER and event.time <= step.moment]
    leaders = {wins[-1].node}
    if wins[-1].time > step.moment - LEADER_CHANGE_S:
        leaders |= {win.node for win in wins[-2:]}
    for arrow in (arrow for exchange in step.exchanges for arrow in exchange.arrows):
        assert {arrow.source, arrow.target} - {node} <= leaders, step


def process_of(task_id: str, world: World) -> TaskProcess | None:
    return next((task for task in world.tasks if task_id in task.environment["SWARMTUI_TASK"]), None)


def check_update(story: Story, world: World) -> None:
    """Check the order of the old process's end and the new one's start, and the outcome."""
    old = process_of(story.task.old_id, world)
    new = process_of(story.task.new_id, world)
    stop = next((number for number, step in enumerate(story.steps) if step.phase is Phase.STOP), None)
    start = next((number for number, step in enumerate(story.steps) if step.phase is Phase.RUN), None)
    if old and new and stop is not None and start is not None:
        assert (stop < start) == (old.ended_at <= new.started_at), story
        assert ("ends first" in story.steps[stop].why) == (stop < start), story
        shown = story.steps[stop].scene.task(story.task.old_id)
        assert (shown.node, shown.stage) == (old.node, TaskStage.FAILED if old.process.status == 1 else TaskStage.ENDED)
    outcome = story.steps[-1]
    for words, state in OUTCOME_STATES.items():
        if outcome.is_timed and words in outcome.text:
            assert any(event.time == outcome.moment and state in event.text for event in world.events), outcome


def check_story(story: Story, world: World) -> None:
    if story.task is not None and story.task.is_update and story.task.new_id:
        check_update(story, world)
    for step in story.steps:
        if step.phase is Phase.RUN:
            check_task(story, step, world)
