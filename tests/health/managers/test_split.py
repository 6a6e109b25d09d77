"""A swarm has split only if two readings show that one side does not know the other's leader."""

import pytest

from swarmtui.health.managers.split import SwarmSide, describe_split, find_lasting_sides


def reading(text):
    """In `a:132`, the context `a` lists the managers 1, 3 and 2, of which the first leads."""
    answers = (word.split(":") for word in text.split())
    return [SwarmSide((context,), ids[0], {id: f"m{id}" for id in ids}) for context, ids in answers]


@pytest.mark.parametrize(
    ("first", "second", "sides"),
    [
        pytest.param("a:123 b:123 c:3", "a:123 b:123 c:3", ["a,b", "c"], id="old managers return"),
        pytest.param("a:12 c:345", "a:12 c:345", ["a", "c"], id="both sides have replaced the other"),
        pytest.param("a:1 b:2 c:3", "a:1 b:2 c:3", ["a", "b", "c"], id="three recoveries"),
        pytest.param("a:123 b:123 c:3", "b:123 c:3", ["b", "c"], id="one context is late"),
        pytest.param("a:123 b:213", "a:123 b:213", [], id="election"),
        pytest.param("a:12 b:123", "a:12 b:123", [], id="join or promotion"),
        pytest.param("a:12 b:312", "a:312 b:312", [], id="a new manager is elected between two answers"),
        pytest.param("a:123 b:23", "a:23 b:23", [], id="the leader is demoted between two answers"),
        pytest.param("a:123 b:213", "a:123 b:23", [], id="only the second reading conflicts"),
        pytest.param("a:123 c:3", "a:123", [], id="no second answer"),
        pytest.param("", "", [], id="no answer"),
    ],
)
def test_sides(first, second, sides):
    assert [side.name for side in find_lasting_sides(reading(first), reading(second))] == sides


def test_each_side_is_named_with_its_leader_and_its_managers():
    answers = reading("a:213 c:3 b:213")
    assert describe_split(find_lasting_sides(answers, answers)) == (
        "the swarm has split: at a,b the leader is m2 (managers: m1, m2, m3), but at c the leader is m3 (managers: m3)"
    )
