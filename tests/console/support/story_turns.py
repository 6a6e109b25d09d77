"""Checks that stories tell the turning points that the virtual cluster went through, and agree with their cards."""

import re
import time
from collections.abc import Iterator, Sequence

from swarmtui.console.drawing.task_boxes import TaskBox
from swarmtui.console.history.timeline import Timeline
from swarmtui.console.panes.teaching.story_cards import node_in_frame, task_boxes
from swarmtui.console.stories.story import Kind, Phase, Step, Story, StoryFrame, TaskStage
from tests.system.virtual.world import World

REPORTED_S = 0.5  # the console knows of everything that is this old
ALIVE_GLYPHS = "●◎◐!‖"
UNSURE_GLYPHS = "↻?"  # the card does not say whether the task has a process
COUNTING_PHASES = (Phase.SCHEDULE, Phase.STOP, Phase.CRASH, Phase.ROLLBACK)


def steps_of(stories: Sequence[Story], phase: Phase) -> Iterator[Step]:
    return (step for story in stories for step in story.steps if step.phase is phase)


class TurningPoints:
    """Follows one run. What happened is taken from the processes and the events."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._began_at = time.time()

    def check(self, stories: Sequence[Story]) -> None:
        self._check_failed_updates(stories)

    def _is_reported(self, moment: float) -> bool:
        return self._began_at < moment < time.time() - REPORTED_S

    def _check_failed_updates(self, stories: Sequence[Story]) -> None:
        """Each pause and each rollback is in a story, after the crash of a process that really exited with 1."""
        crashed = [task.environment["SWARMTUI_TASK"] for task in self._world.tasks if task.process.status == 1]
        for event in self._world.events:
            phase = {"paused": Phase.PAUSE, "rollback_completed": Phase.ROLLBACK}.get(event.data.get("update"))
            if phase is None or not self._is_reported(event.time):
                continue
            told = [story for story in stories if any(step.moment == event.time for step in steps_of([story], phase))]
            assert told, event
            assert phase is Phase.PAUSE or all(story.kind is Kind.ROLLBACK for story in told), told
            if "exit (1)" in event.text:
                crashes = [step for step in steps_of(told, Phase.CRASH) if step.moment <= event.time]
                assert any("exit 1" in step.text for step in crashes), told
                failed = [task for step in crashes for task in step.scene.tasks if task.stage is TaskStage.FAILED]
                assert any(task.id in name for task in failed for name in crashed), told
                assert phase is Phase.PAUSE or any(steps_of(told, Phase.RESTORE)), told


def check_cards(story: Story, timeline: Timeline) -> None:
    """Compare each count in a step with what its cards show."""
    for position, step in enumerate(story.steps):
        if step.phase not in COUNTING_PHASES or step.moment < timeline.begins:
            continue
        snapshot = timeline.state_at(step.moment)[0].snapshot(step.moment)
        frame = StoryFrame(story, position)
        nodes = [node_in_frame(node, frame) for node in snapshot.nodes]
        boxes = {node.name: task_boxes(node, snapshot, frame, shows_other_services=False) for node in nodes}
        _check_task_counts(story, step, boxes)


def _check_task_counts(story: Story, step: Step, boxes: dict[str, Sequence[TaskBox]]) -> None:
    everywhere = [box for on_node in boxes.values() for box in on_node]
    if had := re.search(r"(n\d) had (none|\d+)(, not counting)?", step.why):
        others = [box for box in boxes[had[1]] if box.id != story.task.new_id and box.service == story.task.service]
        alive = sum(box.glyph in ALIVE_GLYPHS for box in others)
        # The scheduler counts a task that died with its node until that node has reported it.
        unsure = sum(box.glyph in UNSURE_GLYPHS or box.state == "lost" for box in others)
        assert alive <= int(had[2].replace("none", "0")) <= alive + unsure, (step, others)
        assert had[3] or not any(box.glyph == "▽" for box in others), (step, others)
    if step.phase in (Phase.STOP, Phase.CRASH):
        ended = {box.name.split()[-1] for box in everywhere if box.glyph in "○✗"}
        assert set(re.findall(r"web\.\d+", step.text)) <= ended, (step, everywhere)
    if count := re.search(r"stopped (\d+) tasks", step.text):
        assert sum(box.glyph == "○" for box in everywhere) == int(count[1]), (step, everywhere)
    if "every task runs the old version" in step.text:
        running = [box for box in everywhere if box.glyph in "●◎"]
        assert {(box.glyph, box.name.split()[0]) for box in running} <= {("◎", "old")}, (step, running)
