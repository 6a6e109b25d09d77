"""An exercise offers the keys that solve it."""

from pathlib import Path

import pytest

from swarmtui.commands.local.teaching.catalogue import find_lesson, packaged_lessons
from swarmtui.console.facts import BarMode, SelectionFacts
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.keys.exercise_keys import exercise_keys, offer_keys
from swarmtui.console.keys.table import DEFAULT_HINTS, KeyHints
from swarmtui.console.panes.bars.key_bar import KeyBar
from swarmtui.console.stories.own_changes import OwnChange
from swarmtui.console.view import View
from swarmtui.explain.faults import is_fault_or_repair


def view_of(observed, own_change: OwnChange | None = None) -> View:
    model = observed.model
    return View(observed.snapshot(), model.log, (), model.output, observed.now, own_change=own_change)


def offered_keys(lesson, view: View, node: str = "n1", hints=DEFAULT_HINTS) -> str:
    exercise = next(step.exercise for step in lesson.steps if step.exercise)
    return " ".join(key for key, _ in offer_keys(exercise_keys(lesson, exercise), view, KeyTarget("node", node), hints))


def run_own_command(observed, verb: str, *nodes: str) -> OwnChange:
    made_at = observed.now
    observed.cluster.apply_command(verb, *nodes)
    observed.cluster.step(3)
    *_, fault = filter(is_fault_or_repair, observed.model.events.events)
    return OwnChange(verb, verb, made_at, fault)


def test_the_keys_follow_the_solution_and_the_users_bindings(observed):
    lesson = find_lesson("power-cuts", Path())
    view = view_of(observed)
    assert offered_keys(lesson, view) == ": D N"
    bindings = KeyHints(DEFAULT_HINTS.shown | {"node.drain": "F8", "service.scale": ""})
    assert offered_keys(lesson, view, hints=bindings) == ": F8"


def test_no_solution_needs_heal_to_end_slow_motion_because_its_key_does_not():
    paces_at_heal = {}
    for name in packaged_lessons():
        pace = "pace 1"
        exercises = [step.exercise for step in find_lesson(name, Path()).steps if step.exercise]
        for line in (line for exercise in exercises for move in exercise.solution for line in move.run):
            if line.startswith("pace "):
                pace = line
            elif line == "heal":
                paces_at_heal.setdefault(name, []).append(pace)
    assert paces_at_heal == {"pick-leader": ["pace 1"], "lose-write": ["pace 1"]}


def test_the_keys_do_not_reveal_which_fault_the_student_has_to_find(observed):
    variants = find_lesson("missing-task", Path()).variants()
    assert {offered_keys(variant, view_of(observed)) for variant in variants} == {": e l"}


@pytest.mark.parametrize(("fault", "keys"), [("kill", ": R"), ("pause", ": K")])
def test_a_dead_node_is_offered_a_start_in_place_of_a_kill(observed, fault, keys):
    lesson = find_lesson("spare-managers", Path())
    view = view_of(observed, run_own_command(observed, fault, "n4"))
    assert offered_keys(lesson, view, "n4") == keys
    assert offered_keys(lesson, view, "n3") == ": K"


def test_the_replay_is_offered_once_a_repair_has_restored_the_quorum(observed):
    lesson = find_lesson("spare-managers", Path())
    for node in ("n1", "n4", "n5"):  # the first causes an election, and the last the loss of the quorum
        assert "I" not in offered_keys(lesson, view_of(observed, run_own_command(observed, "kill", node)))
    repair = run_own_command(observed, "heal")
    observed.cluster.elect(observed.cluster.managers)
    observed.cluster.step(3, writes=1)
    view = view_of(observed, repair)
    assert offered_keys(lesson, view) == "I : K"
    key_bar = KeyBar(())
    key_bar._selection = SelectionFacts(bar_mode=BarMode.TARGET, target=KeyTarget("node", "n1"))
    assert "I replay heal" in "".join(text for text, _ in key_bar.draw(view, 80, 1)[0])
    assert "I" not in offered_keys(lesson, view_of(observed, run_own_command(observed, "kill", "n5")))
