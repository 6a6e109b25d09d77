"""A right answer counts in a phrase too, and a phrase that merely contains it does not."""

import pytest

from swarmtui.lessons.answers import is_same_answer

# An answer, right ways to type it, and wrong ones.
ANSWERS = [
    (
        "3",
        [
            "3",
            "Three.",
            "term 3",
            "in term 3",
            "[3]",
            "3 votes",
            "three of five",
            "n2 leads term 3",
            "3, because 2 died",
        ],
        ["", "term 4", "13", "n3", "-3", "3.5", "2 or 3", "2, 3", "not 3", "more than 3", "> 3", "2 of 3", "term"],
    ),
    ("1", ["only one"], ["no one", "all but one"]),
    (
        "no",
        ["No!", "No, it can't", "no it cannot", "No - it is safe", "no, never", "no because of the majority"],
        ["yes", "no idea", "not sure", "yes or no", "no, yes", "Yes, no doubt", "nobody"],
    ),
    ("green", ["It's green", '"green"', "green wins"], ["not green", "green, red", "green and red", "green or red"]),
    ("no one", ["No one", "no one wins"], ["one", "no"]),
    ("n2 or n3", ["N2 or n3."], ["n2"]),
    ("c++", ["C++"], ["c"]),
]


@pytest.mark.parametrize(("answer", "right", "wrong"), ANSWERS)
def test_only_phrases_that_mean_the_answer_are_right(answer, right, wrong):
    assert [typed for typed in right + wrong if is_same_answer(typed, answer)] == right
