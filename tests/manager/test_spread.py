"""The spread tree against a naive oracle, and the ranking of nodes."""

import attrs
import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.placement.spread import spread_tasks


@attrs.define(eq=False)
class FakeNode:
    """A stand-in for a node."""

    labels: tuple[str, ...]
    load: int = 0  # tasks of the service
    total: int = 0  # tasks of all services
    room: int = 1000
    placed: int = 0

    @property
    def rank(self) -> tuple[int, int]:
        return (self.load + self.placed, self.total + self.placed)


def put_tasks(count: int, spots: list[FakeNode], depth: int) -> int:
    def put(spot: FakeNode) -> None:
        spot.placed += 1

    return spread_tasks(
        count,
        spots,
        fits=lambda spot: spot.placed < spot.room,
        rank=lambda spot: spot.rank,
        load=lambda spot: spot.load,
        levels=[lambda spot, level=level: spot.labels[level] for level in range(depth)],  # type: ignore[misc]
        put=put,
    )


def oracle(count: int, spots: list[FakeNode], depth: int) -> None:
    """Place tasks one at a time, each down the branch with the fewest tasks that still has room."""
    for _ in range(count):
        here = spots
        for level in range(depth):
            open_values = {spot.labels[level] for spot in here if spot.placed < spot.room}
            if not open_values:
                return

            def key(value: str, here: list[FakeNode] = here, level: int = level) -> tuple[int, object, str]:
                branch = [spot for spot in here if spot.labels[level] == value]
                best = best_of(branch, depth, level + 1)
                return (sum(spot.load + spot.placed for spot in branch), best, value)

            chosen = min(open_values, key=key)
            here = [spot for spot in here if spot.labels[level] == chosen]
        free = [spot for spot in here if spot.placed < spot.room]
        if not free:
            return
        min(free, key=lambda spot: spot.rank).placed += 1


def best_of(spots: list[FakeNode], depth: int, level: int) -> tuple[int, int]:
    """Return the rank of the node that a task would get in this branch."""
    if level == depth:
        return min(spot.rank for spot in spots if spot.placed < spot.room)
    values = {spot.labels[level] for spot in spots if spot.placed < spot.room}

    def key(value: str) -> tuple[int, object, str]:
        branch = [spot for spot in spots if spot.labels[level] == value]
        return (sum(spot.load + spot.placed for spot in branch), best_of(branch, depth, level + 1), value)

    chosen = min(values, key=key)
    return best_of([spot for spot in spots if spot.labels[level] == chosen], depth, level + 1)


spot = st.builds(
    FakeNode,
    labels=st.tuples(st.sampled_from("abc"), st.sampled_from("xy")),
    load=st.integers(0, 4),
    total=st.integers(0, 6),
    room=st.integers(0, 5),
)


@pytest.mark.slow
@given(st.lists(spot, max_size=8), st.integers(0, 25), st.integers(0, 2))
def test_placement_matches_a_naive_oracle(spots: list[FakeNode], count: int, depth: int) -> None:
    naive = [attrs.evolve(each) for each in spots]
    oracle(count, naive, depth)
    placed = put_tasks(count, spots, depth)
    assert [each.placed for each in spots] == [each.placed for each in naive]
    assert placed == sum(each.placed for each in spots) == min(count, sum(each.room for each in spots))


@pytest.mark.slow
@given(st.lists(spot, min_size=1, max_size=8), st.integers(0, 40))
def test_branches_with_room_get_equal_shares_of_tasks(spots: list[FakeNode], count: int) -> None:
    """A branch that got a task has at most one more than any branch that still has room."""
    put_tasks(count, spots, 1)
    totals: dict[str, int] = {}
    for each in spots:
        totals[each.labels[0]] = totals.get(each.labels[0], 0) + each.load + each.placed
    got = {each.labels[0] for each in spots if each.placed}
    has_room = {each.labels[0] for each in spots if each.placed < each.room}
    for high in got:
        for low in has_room:
            assert totals[high] <= totals[low] + 1


def test_zones_of_three_two_and_one_nodes_get_three_tasks_each() -> None:
    spots = [FakeNode((zone,)) for zone in "aaabbc"]
    put_tasks(9, spots, 1)
    assert [each.placed for each in spots] == [1, 1, 1, 2, 1, 3]


def test_the_emptiest_nodes_are_filled_first() -> None:
    spots = [FakeNode((), load=3), FakeNode((), load=0), FakeNode((), load=2)]
    put_tasks(4, spots, 0)
    assert [each.load + each.placed for each in spots] == [3, 3, 3]
