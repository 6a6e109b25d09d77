"""Locks, compare-and-swap and watches keep their promises to real clients under random faults and cancellation."""

import random

import pytest

from tests.system.virtual.coordination.scenario import check

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_the_promises_hold_through_a_few_faults(seed):
    check(seed, fault_count=3)


@pytest.mark.soak
@pytest.mark.parametrize("attempt", range(50))
def test_the_promises_hold_with_new_seeds(attempt):
    check(random.SystemRandom().randrange(10**9))
