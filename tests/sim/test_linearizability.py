"""The linearizability checker accepts good histories, rejects bad ones, and agrees with brute force."""

import random

import attrs
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmtui.sim.checkers.explanation import explain, shrink_history
from swarmtui.sim.checkers.history import NEVER, OperationKind
from swarmtui.sim.checkers.linearizability import (
    LinearizabilityVerdict,
    check_history,
    check_key_history,
    find_misordered_versions,
)
from tests.sim.histories import (
    can_be_ordered,
    cas,
    conflict,
    delete,
    get,
    mutated,
    nothing_to_delete,
    overlapping_run,
    put,
)

GOOD = {
    "one after the other": [put(0, 1, "a", 1), get(2, 3, "a", 1)],
    "Herlihy and Wing, figure 1: overlapping writes seen in one order": [
        put(0, 4, "a", 1),
        put(1, 5, "b", 2),
        get(2, 3, "a", 1),
        get(6, 7, "b", 2),
    ],
    "a read beside a write may see either": [
        put(0, 1, "a", 1),
        put(2, 6, "b", 2),
        get(3, 4, "a", 1),
        get(4, 5, "b", 2),
    ],
    "an unknown write that never happened": [
        put(0, 1, "a", 1),
        put(2, NEVER, "b"),
        get(3, 4, "a", 1),
        get(9, 10, "a", 1),
    ],
    "an unknown write that happens long after": [
        put(0, 1, "a", 1),
        put(2, NEVER, "b"),
        get(3, 4, "a", 1),
        get(9, 10, "b", 7),
    ],
    "an unknown write that only a conflict shows": [
        put(0, 1, "a", 1),
        put(2, NEVER, "b"),
        conflict(5, 6, 1, 4),
        put(7, 8, "c", 9),
    ],
    "of two unknown writes the second is the one whose version a conflict tells": [
        put(0, 1, "a", 6),
        put(2, NEVER, "b"),
        cas(3, NEVER, 7, "c"),
        conflict(4, 5, 0, 9),
        get(6, 7, "c", 9),
    ],
    "the winner of two swaps": [put(0, 1, "a", 1), cas(2, 5, 1, "b", 3), conflict(2, 6, 1, 3), get(7, 8, "b", 3)],
    "created once": [cas(0, 3, 0, "a", 1), conflict(0, 3, 0, 1), get(4, 5, "a", 1)],
    "a swap that expected what an unknown write left": [put(0, NEVER, "a"), cas(4, 5, 2, "b", 3), get(6, 7, "b", 3)],
    "deleted, deleted again, created anew": [
        put(0, 1, "a", 1),
        delete(2, 3, 2),
        nothing_to_delete(4, 5),
        get(5, 6, None, 0),
        cas(6, 7, 0, "b", 3),
    ],
    "an unknown delete seen as absence": [put(0, 1, "a", 1), delete(2, NEVER), get(3, 4, "a", 1), get(5, 6, None, 0)],
    "equal values by different writers": [
        put(0, 9, "a", 1),
        put(0, 9, "a", 2),
        get(1, 2, "a", 1),
        get(3, 4, "a", 2),
    ],
    "an unknown write with the value of another": [
        put(0, 1, "a", 1),
        put(2, NEVER, "a"),
        get(3, 4, "a", 1),
        get(5, 6, "a", 5),
    ],
}
BAD = {
    "a value that nobody wrote": [put(0, 1, "a", 1), get(2, 3, "b", 2)],
    "stale read after a write (etcd#20418)": [put(0, 1, "a", 1), put(2, 3, "b", 2), get(4, 5, "a", 1)],
    "new, then old: two reads beside one write (new-old inversion)": [
        put(0, 1, "a", 1),
        put(2, 9, "b", 2),
        get(3, 4, "b", 2),
        get(5, 6, "a", 1),
    ],
    "a lost write": [put(0, 1, "a", 1), get(2, 3, None, 0)],
    "two swaps of one version both succeed": [put(0, 1, "a", 1), cas(2, 5, 1, "b", 2), cas(2, 5, 1, "c", 3)],
    "a refused swap that found what it expected": [put(0, 1, "a", 1), conflict(2, 3, 1, 1)],
    "a conflict with a version that nobody wrote": [put(0, 1, "a", 1), conflict(2, 3, 7, 4), get(5, 6, "a", 1)],
    "an unknown write applied twice": [
        put(0, 1, "a", 1),
        put(2, NEVER, "b"),
        get(3, 4, "b", 2),
        put(5, 6, "c", 3),
        get(7, 8, "b", 4),
    ],
    "an unknown write that disappears again": [
        put(0, 1, "a", 1),
        put(2, NEVER, "b"),
        get(3, 4, "b", 2),
        get(5, 6, "a", 1),
    ],
    "a version that falls": [put(0, 1, "a", 5), put(2, 3, "b", 4)],
    "resurrected after a delete": [put(0, 1, "a", 1), delete(2, 3, 2), get(4, 5, "a", 1)],
    "deleted twice": [put(0, 1, "a", 1), delete(2, 5, 2), delete(2, 5, 3)],
    "the version of one write with the value of another": [put(0, 1, "a", 1), put(2, 3, "b", 2), get(4, 5, "a", 2)],
    "a write seen before it was asked for": [get(0, 1, "a", 1), put(2, 3, "a", 1)],
}


@pytest.mark.parametrize("name", GOOD)
def test_good_history_is_accepted(name):
    assert check_key_history(GOOD[name]).verdict is LinearizabilityVerdict.LINEARIZABLE
    assert can_be_ordered(GOOD[name])


@pytest.mark.parametrize("name", BAD)
def test_bad_history_is_refused_and_explained(name):
    assert check_key_history(BAD[name]).verdict is LinearizabilityVerdict.VIOLATED
    assert not can_be_ordered(BAD[name])
    assert "one of these had to come next" in explain(BAD[name])


@pytest.mark.slow
@given(st.integers(0, 2**40), st.integers(1, 60), st.sampled_from([0.0, 0.1, 0.4]))
@settings(max_examples=200, deadline=None)
def test_sequential_run_with_overlap_is_linearizable(seed, count, unknown):
    history = overlapping_run(random.Random(seed), count, unknown)
    judgement = check_key_history(history)
    assert judgement.verdict is LinearizabilityVerdict.LINEARIZABLE
    placed = {one.client for one in judgement.order}
    assert placed >= {one.client for one in history if not one.has_unknown_outcome}


@pytest.mark.slow
@given(st.integers(0, 2**40), st.integers(1, 7))
@settings(max_examples=400, deadline=None)
def test_the_checker_agrees_with_brute_force(seed, count):
    rng = random.Random(seed)
    history = overlapping_run(rng, count, 0.3)
    for _ in range(3):
        history = mutated(rng, history)
        expected = LinearizabilityVerdict.LINEARIZABLE if can_be_ordered(history) else LinearizabilityVerdict.VIOLATED
        assert check_key_history(history).verdict is expected, [str(one) for one in history]


@pytest.mark.slow
@given(st.integers(0, 2**40))
@settings(max_examples=60, deadline=None)
def test_a_shrunk_history_is_still_not_linearizable(seed):
    rng = random.Random(seed)
    history = mutated(rng, overlapping_run(rng, 40, 0.2))
    if check_key_history(history).verdict is LinearizabilityVerdict.VIOLATED:
        smallest = shrink_history(history)
        assert check_key_history(smallest).verdict is LinearizabilityVerdict.VIOLATED
        assert len(smallest) <= len(history)


def test_explanation_names_the_stale_read_and_leaves_out_the_rest():
    others = [get(10 + n, 11 + n, "b", 2) for n in range(50)]
    history = [put(0, 1, "a", 1), put(2, 3, "b", 2), get(5, 6, "a", 1), *others, put(70, 71, "c", 3)]
    text = explain(history)
    assert "of 54 operations these 3 suffice" in text
    assert "get k -> version 1 a: the key is at version 2 = b'b'" in text


def test_keys_are_checked_independently():
    bad = [attrs.evolve(one, key="other") for one in BAD["a lost write"]]
    verdicts = {one.key: one.verdict for one in check_history([*GOOD["one after the other"], *bad])}
    assert verdicts == {"k": LinearizabilityVerdict.LINEARIZABLE, "other": LinearizabilityVerdict.VIOLATED}


def test_versions_of_different_keys_follow_real_time():
    first = attrs.evolve(put(0, 1, "a", 5), key="one")
    assert find_misordered_versions([first, put(2, 3, "b", 6)]) is None
    assert find_misordered_versions([first, put(0.5, 3, "b", 4)]) is None
    second = put(2, 3, "b", 4)
    assert find_misordered_versions([first, second]) == (first, second)
    assert check_key_history([second]).verdict is LinearizabilityVerdict.LINEARIZABLE  # each key alone is linearizable


def test_the_verdict_is_undecided_at_the_step_limit():
    rng = random.Random(1)
    history = [put(rng.uniform(0, 1), 10, f"{n}") for n in range(40)] + [get(11, 12, "nobody", 3)]
    judgement = check_key_history(history, steps_max=2000)
    assert judgement.verdict is LinearizabilityVerdict.UNDECIDED
    assert judgement.steps < 20_000


@pytest.mark.slow
def test_long_history_with_many_unknown_writes_is_quick():
    history = overlapping_run(random.Random(5), 3000, 0.1, repeated=0.0)
    assert sum(1 for one in history if one.has_unknown_outcome and one.kind is not OperationKind.GET) > 100
    judgement = check_key_history(history)
    assert judgement.verdict is LinearizabilityVerdict.LINEARIZABLE
    assert judgement.steps < 100 * len(history)
