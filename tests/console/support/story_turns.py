"""Checks that stories tell the turning points that the virtual cluster went through, and agree with their cards."""

import re
import time
from collections.abc import Iterator, Sequence

from swarmtui.console.drawing.task_boxes import TaskBox
from swarmtui.console.history.timeline import Timeline
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.panes.teaching.story_cards import node_in_frame, task_boxes
from swarmtui.console.stories.story import Kind, Phase, Step, Story, StoryFrame, TaskStage
from swarmtui.console.stories.turning_points import COMMIT_STAGES
from swarmtui.health.managers.quorum import QuorumHealth
from tests.console.support.story_truth import Wiretap
from tests.system.virtual.world import World

REPORTED_S = 0.5  # the console knows of everything that is this old
ALIVE_GLYPHS = "●◎◐!‖"
UNSURE_GLYPHS = "↻?"  # the card does not say whether the task has a process
COUNTING_PHASES = (Phase.NO_QUORUM, Phase.QUORUM, Phase.SCHEDULE, Phase.STOP, Phase.CRASH, Phase.ROLLBACK)


def steps_of(stories: Sequence[Story], phase: Phase) -> Iterator[Step]:
    return (step for story in stories for step in story.steps if step.phase is phase)


class TurningPoints:
    """Follows one run. What happened is taken from the processes, the Raft cores and the live console's quorum."""

    def __init__(self, world: World, tap: Wiretap) -> None:
        self._world = world
        self._tap = tap
        self._began_at = time.time()
        self._no_quorum_at = 0.0

    def check(self, stories: Sequence[Story], snapshot: ClusterSnapshot) -> None:
        self._check_quorum(stories, snapshot)
        self._check_leaders(stories)
        self._check_failed_updates(stories)
        for story in stories:
            _check_commit(story)
            self._check_overwrite(story)

    def _is_reported(self, moment: float) -> bool:
        return self._began_at < moment < time.time() - REPORTED_S

    def _check_quorum(self, stories: Sequence[Story], snapshot: ClusterSnapshot) -> None:
        faults = [event for event in self._world.events if event.kind == "fault"]
        if not faults or not self._is_reported(faults[-1].time):
            return
        quorum = snapshot.quorum
        if quorum.health is QuorumHealth.NO_QUORUM:
            self._no_quorum_at = time.time()
            reason = f"{quorum.up} of {quorum.voters} cannot win: {quorum.needed} "
            assert any(reason in step.text for step in steps_of(stories, Phase.NO_QUORUM)), reason
        elif self._no_quorum_at and quorum.held:
            assert any(step.moment > self._no_quorum_at - REPORTED_S for step in steps_of(stories, Phase.QUORUM))
            self._no_quorum_at = 0.0

    def _check_leaders(self, stories: Sequence[Story]) -> None:
        """A leader that gave up while there was no quorum, or that slept through an election, has its step."""
        for name, moment, has_new_term in self._tap.depositions:
            if not self._is_reported(moment):
                continue
            resumes = (event for event in self._world.events if event.text == f"healed pause {name}")
            was_paused = any(abs(event.time - moment) < REPORTED_S for event in resumes)
            if has_new_term and was_paused:
                told = [*steps_of(stories, Phase.NEW_TERM), *steps_of(stories, Phase.QUORUM)]
                assert any(abs(step.moment - moment) < REPORTED_S for step in told), (name, moment)
            for story in stories:
                loss = next(steps_of([story], Phase.FAULT), None)
                until = next((step.moment for step in steps_of([story], Phase.QUORUM)), time.time())
                if story.kind is Kind.LOST_QUORUM and not has_new_term and loss.moment < moment < until:
                    assert any(name in step.text for step in steps_of([story], Phase.STEP_DOWN)), story

    def _check_overwrite(self, story: Story) -> None:
        phases = [step.phase for step in story.steps]
        repair = next((step for step in steps_of([story], Phase.REPAIR) if step.scene.entry), None)
        if repair is not None:
            assert phases.count(Phase.WIN) == 1, story
            assert phases.index(Phase.WAITING) < phases.index(Phase.WIN) < phases.index(Phase.REPAIR), story
            term = int(re.search(r"won term (\d+)", story.steps[phases.index(Phase.WIN)].text)[1])
            assert term > repair.scene.entry.term
            assert term in self._tap.led_terms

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


def _check_commit(story: Story) -> None:
    if story.kind in (Kind.CHANGE, Kind.FAILED_UPDATE, Kind.ROLLBACK):
        (commit,) = (step for step in story.steps if step.phase in COMMIT_STAGES)
        if commit.scene.entry is not None and len(story.members) > 1:
            assert any(exchange.arrows for exchange in commit.exchanges), commit


def check_cards(story: Story, timeline: Timeline) -> None:
    """Compare each count in a step with what its cards show."""
    for position, step in enumerate(story.steps):
        if step.phase not in COUNTING_PHASES or step.moment < timeline.begins:
            continue
        snapshot = timeline.state_at(step.moment)[0].snapshot(step.moment)
        frame = StoryFrame(story, position)
        nodes = [node_in_frame(node, frame) for node in snapshot.nodes]
        boxes = {node.name: task_boxes(node, snapshot, frame, shows_other_services=False) for node in nodes}
        if count := re.search(r"(\d) of (\d) (cannot win|managers are a majority)", step.text):
            voters = [node for node in nodes if node.name in snapshot.voters]
            running = {node.name for node in voters if node.condition.is_responding}
            assert int(count[2]) == len(voters), step
            assert set(step.scene.notes) <= running, step
            assert max((note for note, _ in step.scene.notes.values()), default="reaches 0") == f"reaches {count[1]}"
            assert step.phase is Phase.QUORUM or set(step.scene.notes) == running, step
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
