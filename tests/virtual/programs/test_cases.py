"""Every pair of a program, a policy and a command keeps the promises, and so do random combinations."""

import random

import pytest

from tests.virtual.programs.cases import pairwise_cover, random_case
from tests.virtual.programs.scenario import check

SOAK_CASES = 300


@pytest.mark.slow
@pytest.mark.parametrize("case", list(pairwise_cover()), ids=lambda case: f"{case.program}-{case.seed}")
def test_a_case_of_the_pairwise_cover(case):
    check(case)


@pytest.mark.soak
@pytest.mark.parametrize("number", range(SOAK_CASES))
def test_a_random_case(number):
    case = random_case(random.SystemRandom().randrange(1 << 32))
    print(f"python -m tests.virtual.programs {case}")
    check(case)
