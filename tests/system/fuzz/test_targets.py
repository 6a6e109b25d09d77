"""Runs every target on random, valid and slightly mutated inputs, and on the past failures in `found/`.

For longer, coverage-guided runs, use `python -m tests.system.fuzz TARGET`.
"""

from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.system.fuzz.targets import TARGETS, Target

FOUND = Path(__file__).parent / "found"
NOISE_BYTES_MAX = 600
DECISIONS_BYTES = 800, 1500
EXAMPLES = 200


@st.composite
def changed(draw: st.DrawFn, good: list[bytes]) -> bytes:
    """Draw a valid input with up to eight replacements, deletions or insertions."""
    data = bytearray(draw(st.sampled_from(good)))
    for _ in range(draw(st.integers(0, 8))):
        at = draw(st.integers(0, len(data)))
        until = at + draw(st.sampled_from((0, 1, 1, 1, 4, 30)))
        data[at:until] = draw(st.one_of(st.binary(min_size=1, max_size=1), st.binary(max_size=12)))
    return bytes(data)


def inputs(target: Target) -> st.SearchStrategy[bytes]:
    if target.decides:
        return st.binary(min_size=DECISIONS_BYTES[0], max_size=DECISIONS_BYTES[1])
    noise = st.binary(max_size=NOISE_BYTES_MAX)
    good = target.seeds()
    return noise if not good else st.one_of(changed(good), changed(good), noise)


@pytest.mark.slow
@pytest.mark.parametrize("target", TARGETS.values(), ids=lambda target: target.name)
@pytest.mark.parametrize("examples", [EXAMPLES // 4, pytest.param(EXAMPLES, marks=pytest.mark.soak)])
def test_a_target_handles_random_and_mutated_input(target, examples):
    @settings(max_examples=examples, deadline=None, suppress_health_check=list(HealthCheck))
    @given(inputs(target))
    def run(data):
        target.run(data)

    run()


@pytest.mark.parametrize("target", TARGETS.values(), ids=lambda target: target.name)
def test_a_target_accepts_its_seeds(target):
    for data in target.seeds():
        target.run(data)


@pytest.mark.parametrize("path", sorted(FOUND.glob("*")), ids=lambda path: path.name)
def test_past_failures_stay_fixed(path):
    TARGETS[path.name.split("-", 1)[0]].run(path.read_bytes())
