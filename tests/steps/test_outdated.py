"""A leader's last reported state is outdated if another manager has had more from it."""

import pytest

from swarmtui.steps.outdated import outdated_nodes
from swarmtui.steps.step import Members, NodeState

TERMS = ((1, 2), (5, 3))
MEMBERS = Members(("n1", "n2", "n3"))


def state(role: str, term: int, leader: str, last: int, commit: int) -> NodeState:
    return NodeState(role, term, "", leader, 1, last, last, commit, commit, TERMS, MEMBERS)


@pytest.mark.parametrize(
    ("other", "is_outdated"),
    [
        (state("follower", 3, "n1", last=7, commit=6), False),
        (state("follower", 3, "n1", last=8, commit=6), True),
        (state("follower", 3, "n1", last=7, commit=7), True),
        (state("pre-candidate", 3, "", last=7, commit=6), False),
        (state("pre-candidate", 3, "", last=7, commit=7), True),
        (state("candidate", 4, "", last=8, commit=6), True),
        (state("follower", 4, "n3", last=7, commit=7), False),  # the next leader may have committed it
    ],
)
def test_a_leader_is_outdated_also_once_its_follower_has_left_it(other, is_outdated):
    leader = state("leader", 3, "n1", last=7, commit=6)
    assert ("n1" in outdated_nodes({"n1": leader, "n2": other})) == is_outdated
