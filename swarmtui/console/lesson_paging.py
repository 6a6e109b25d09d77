"""Decides what Page Down and Page Up do in a lesson. Does no I/O: `lesson_app` carries out the result."""

import enum

import attrs

from swarmtui.lessons.course import Page


class PageAction(enum.Enum):
    TURN_STORY = enum.auto()
    GO_LIVE = enum.auto()
    BROWSE = enum.auto()  # show another of the pages already seen
    REFUSE = enum.auto()  # say that the window is too small
    RETURN_ON_NEW_CLUSTER = enum.auto()
    NEXT_LESSON = enum.auto()
    TEST_EXERCISE = enum.auto()
    EXPLAIN_EXERCISE = enum.auto()  # say that it needs no key
    STAY = enum.auto()
    PLAY = enum.auto()  # run the page's steps, and then show the next page


@attrs.frozen
class LessonState:
    """The page that is shown, and what else decides the effect of a key."""

    page: Page
    is_at_newest: bool = True
    shows_story: bool = False
    is_held: bool = False
    is_too_small: bool = False
    has_needs: bool = False  # whether the cluster lacks something that the next step requires
    is_busy: bool = False  # whether the page's steps are running
    has_left_answer: bool = False  # whether the page asks for an answer, and its field does not have the focus


def page_action(state: LessonState, pages: int) -> PageAction:
    """Return the effect of a key that turns by `pages`, which is negative for Page Up."""
    if state.shows_story:
        return PageAction.TURN_STORY
    if state.is_held:  # a held view hides the lesson
        return PageAction.GO_LIVE
    if pages < 0 or not state.is_at_newest:
        return PageAction.BROWSE
    if state.is_too_small:
        return PageAction.REFUSE
    return _action_on_newest_page(state)


def _action_on_newest_page(state: LessonState) -> PageAction:
    page = state.page
    if page.is_failure or state.has_needs:
        return PageAction.RETURN_ON_NEW_CLUSTER
    if page.is_last:
        return PageAction.NEXT_LESSON
    if page.exercise is not None:
        return PageAction.TEST_EXERCISE if page.exercise.trials else PageAction.EXPLAIN_EXERCISE
    if state.is_busy or state.has_left_answer:
        return PageAction.STAY
    return PageAction.PLAY
