"""What Page Down and Page Up do in each state of a lesson."""

import pytest

from swarmtui.console.lesson_paging import LessonState, PageAction, page_action
from swarmtui.lessons.course import Page
from swarmtui.lessons.lesson import Exercise, LessonStep

STEP = Page("step 1/2", "")
END = Page("end", "", is_last=True)
FAILURE = Page("step 1/2", "", is_last=True, is_good=False)


def exercise(*trials):
    task = Exercise(goals=(), rules=(), trials=trials, hints=(), solution=())
    return Page("step 1/1", "", step=LessonStep(exercise=task))


@pytest.mark.parametrize(
    ("state", "action"),
    [
        (LessonState(STEP), PageAction.PLAY),
        (LessonState(STEP, is_busy=True), PageAction.STAY),
        (LessonState(STEP, has_left_answer=True), PageAction.STAY),
        (LessonState(STEP, is_too_small=True), PageAction.REFUSE),
        (LessonState(STEP, is_too_small=True, is_at_newest=False), PageAction.BROWSE),
        (LessonState(STEP, is_busy=True, has_needs=True), PageAction.RETURN_ON_NEW_CLUSTER),
        (LessonState(FAILURE), PageAction.RETURN_ON_NEW_CLUSTER),
        (LessonState(END), PageAction.NEXT_LESSON),
        (LessonState(exercise("a trial"), is_busy=True), PageAction.TEST_EXERCISE),
        (LessonState(exercise(), is_busy=True), PageAction.EXPLAIN_EXERCISE),
    ],
)
def test_page_down_goes_on_only_when_the_page_allows_it(state, action):
    assert page_action(state, 1) is action


def test_page_up_browses_even_while_a_step_runs():
    assert page_action(LessonState(STEP, is_busy=True, is_too_small=True), -1) is PageAction.BROWSE


@pytest.mark.parametrize("pages", [1, -1])
def test_a_story_or_a_held_view_takes_both_keys(pages):
    assert page_action(LessonState(END, shows_story=True, is_held=True), pages) is PageAction.TURN_STORY
    assert page_action(LessonState(END, is_held=True), pages) is PageAction.GO_LIVE
