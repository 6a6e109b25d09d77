"""The order of steps, each node's state at a position, and gaps."""

import random

import pytest
from msgspec.structs import replace

from swarmtui.steps.history import StepHistory
from swarmtui.steps.narration import narrate
from swarmtui.steps.step import Members, NodeState
from tests.console.support.lab_steps import OVERWRITE, lab_history


def history_of(steps) -> StepHistory:
    history = StepHistory()
    for step in steps:
        history.add(step)
    return history


def test_steps_may_be_reported_in_any_order_and_twice():
    true = lab_history(OVERWRITE)
    history = history_of(random.Random(1).sample(true.steps * 2, 2 * len(true)))
    assert history.steps == true.steps
    assert all(history.states_at(position) == true.states_at(position) for position in range(len(true)))


def test_a_step_that_was_not_reported_is_a_gap_and_never_a_guess():
    true = lab_history(OVERWRITE)
    before, missing, after = [step for step in true.steps if step.node == "n3"][2:5]
    history = history_of(step for step in true.steps if step is not missing)
    assert history.follows_gap(after)
    assert history.state_before(after) is None
    assert narrate(after, None, {}).endswith("Its state just before was not reported.")
    positions = range(history.position_of(before.key), history.position_of(after.key) + 1)
    assert [history.is_in_gap("n3", position) for position in positions] == [
        False,
        *[True] * (len(positions) - 2),
        False,
    ]


def test_dropping_old_steps_keeps_the_state_of_a_node_that_has_none_left():
    history = lab_history("timeout n1; settle; crash n5; write n1; settle")
    states = history.states_at(history.last_position)
    history.drop_before(history.last_position)
    assert (len(history), history.states_at(0)) == (1, states)
    assert history.power_at("n5", 0) == "killed"


def log(terms: str, first: int = 1) -> NodeState:
    starts = tuple((index, int(term)) for index, term in enumerate(terms, 1) if terms.index(term) == index - 1)
    return NodeState("follower", 9, "", "", first, len(terms), 0, 0, 0, starts, Members(()))


@pytest.mark.parametrize(
    ("before", "after", "discarded"),
    [
        (log("122"), log("1223"), []),
        (log("122"), log("123"), [3]),
        (log("12222"), log("123"), [3, 4, 5]),
        (log("1224"), log("133"), [2, 3, 4]),
        (log("122"), log("12"), [3]),
        (log("122"), log("122", first=3), []),
        (log("122"), replace(log("1223333", first=8), terms=((7, 3),)), []),
    ],
)
def test_the_discarded_entries_are_those_whose_term_differs(before, after, discarded):
    assert list(before.entries_missing_from(after)) == discarded
