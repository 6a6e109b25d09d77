"""Every pair of a program, a policy and a command keeps the promises, and so do random combinations."""

import random

import pytest

from tests.system.virtual.programs.cases import Case, pairwise_cover, random_case
from tests.system.virtual.programs.scenario import check

SOAK_CASES = 300
FINDINGS = {
    Case(program="fails-at-once", restart="none", command="up", then="repeat"): "up retries a paused update",
    Case(program="turns-unhealthy", restart="none", command="up", parallelism="2"): "up replaces unhealthy tasks",
    Case(program="unplaceable", mode="global-job", command="up"): "up says why a global job has no tasks",
    Case(program="unplaceable", mode="global", restart="none", then="rollback"): "a rollback restores a global service",
    Case(program="fails-late", mode="replicated-job", stage="create", then="repeat"): "a slow failure is no crash loop",
}


@pytest.mark.slow
@pytest.mark.parametrize("case", list(pairwise_cover()), ids=lambda case: f"{case.program}-{case.seed}")
def test_each_case_of_the_pairwise_cover_passes(case):
    check(case)


@pytest.mark.slow
@pytest.mark.parametrize("case", FINDINGS, ids=FINDINGS.get)
def test_a_case_that_once_failed_passes(case):
    check(case)


@pytest.mark.soak
@pytest.mark.parametrize("number", range(SOAK_CASES))
def test_a_random_case_passes(number):
    case = random_case(random.SystemRandom().randrange(1 << 32))
    print(f"python -m tests.system.virtual.programs {case}")
    check(case)
