"""Recognises the rare situations for which a seed was chosen, so that a seed that no longer produces one fails."""

from collections.abc import Iterator, Sequence

from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.rollouts import Rollout, first_failure, rollouts_of, slots_of
from swarmtui.console.stories.story import Phase, Story
from swarmtui.console.stories.task_facts import NewTask, end_reports, is_failure, is_stop
from swarmtui.explain.faults import is_halted
from swarmtui.objects.events.data import recorded_state
from swarmtui.objects.states import UpdateState
from tests.console.support.story_turns import steps_of

TOGETHER_S = 0.05


def _rollouts(reports: Reports) -> list[Rollout]:
    (service_id,) = reports.snapshot.facts.services
    return rollouts_of(service_id, reports)


def _ended_by_other_tasks(reports: Reports) -> Iterator[tuple[Rollout, NewTask]]:
    """Yield each update that ended at the failure of a task which it had not created, and that task."""
    for rollout in _rollouts(reports):
        slots = slots_of(rollout, reports)
        failure = first_failure(rollout, slots, reports)
        if rollout.is_rollback or failure is None or rollout.ended_at - failure.end.time > TOGETHER_S:
            continue
        if all(slot.new_id != failure.task.id for slot in slots):
            yield rollout, failure.task


def a_task_fails_before_it_is_recorded_as_running(stories: Sequence[Story], reports: Reports) -> bool:
    failed = {end.object for end in end_reports(reports).values() if is_failure(end)}
    recorded = {event.object for event in reports.events if recorded_state(event) == "running"}
    return any(story.task and story.task.new_id in failed - recorded for story in stories)


def another_slot_has_just_stopped_on_the_chosen_node(stories: Sequence[Story], reports: Reports) -> bool:
    for rollout in _rollouts(reports):
        slots = slots_of(rollout, reports)
        stops = [slot.old_end for slot in slots[1:] if slot.old_end and is_stop(slot.old_end)]
        told = [story for story in stories if slots and story.task and story.task.new_id == slots[0].new_id]
        for step in steps_of(told, Phase.SCHEDULE):
            if any(f"chose {stop.node}" in step.text and 0 <= step.moment - stop.time < TOGETHER_S for stop in stops):
                return True
    return False


def a_task_that_a_scale_has_added_pauses_the_update(stories: Sequence[Story], reports: Reports) -> bool:
    ended = _ended_by_other_tasks(reports)
    return any(rollout.state is UpdateState.PAUSED and task.replacement is None for rollout, task in ended)


def a_restarted_task_causes_the_rollback(stories: Sequence[Story], reports: Reports) -> bool:
    rollbacks = [rollout.change for rollout in _rollouts(reports) if rollout.is_rollback]
    return any(rollout.end in rollbacks and task.replacement for rollout, task in _ended_by_other_tasks(reports))


def an_update_stops_both_tasks_of_a_slot(stories: Sequence[Story], reports: Reports) -> bool:
    stops = {end.object: end.time for end in end_reports(reports).values() if is_stop(end)}
    slots = [story.task for story in stories if story.task and {story.task.old_id, story.task.new_id} <= stops.keys()]
    return any(abs(stops[slot.old_id] - stops[slot.new_id]) < TOGETHER_S for slot in slots)


def a_task_starts_after_its_leader_is_paused(stories, reports) -> bool:
    starts = [(story.leader, step) for story in stories for step in story.steps if "which started it" in step.text]
    return any(is_halted(leader, step.moment, reports.events) for leader, step in starts)
