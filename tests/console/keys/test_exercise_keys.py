"""An exercise offers the keys that solve it."""

from pathlib import Path

from swarmtui.commands.teaching.catalogue import find_lesson
from swarmtui.console.keys.exercise_keys import exercise_keys
from swarmtui.console.keys.table import DEFAULT_HINTS, KeyHints


def offered_keys(lesson, hints=DEFAULT_HINTS) -> str:
    exercise = next(step.exercise for step in lesson.steps if step.exercise)
    return " ".join(key for key, _ in exercise_keys(lesson, exercise, hints))


def test_the_keys_follow_the_solution_and_the_users_bindings():
    lesson = find_lesson("power-cuts", Path())
    assert offered_keys(lesson) == ": D N"
    assert offered_keys(lesson, KeyHints(DEFAULT_HINTS.shown | {"node.drain": "F8", "service.scale": ""})) == ": F8"


def test_the_keys_do_not_reveal_which_fault_the_student_has_to_find():
    assert {offered_keys(variant) for variant in find_lesson("missing-task", Path()).variants()} == {": e l"}
