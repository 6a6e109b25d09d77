"""A failing minority harms no other node, and a lost quorum ends no task. `progress` says what each case checks."""

import random

import pytest

from swarmtui.project.timing_profiles import PROFILES
from tests.system.virtual.faults.cases import Case, followers_of, pair_cases, random_case
from tests.system.virtual.faults.progress import check

pytestmark = pytest.mark.slow

PAIRS_SAMPLED = 12


def clusters(*always: tuple[int, str]) -> pytest.MarkDecorator:
    """Try these sizes and profiles always, and the others in the soak tier."""
    every = [(managers, timing) for managers in (3, 5, 15) for timing in PROFILES]
    cases = [pytest.param(*case, marks=() if case in always else pytest.mark.soak) for case in every]
    return pytest.mark.parametrize(("managers", "timing"), cases)


def largest_minority(managers: int) -> str:
    return " ".join(["L", *followers_of(managers // 2)])


@clusters((5, "fast"))
def test_workers_keep_their_tasks_when_a_minority_with_the_leader_is_cut_off(managers, timing):
    check(Case((f"partition {largest_minority(managers)}",), managers, 4, timing, first="restart leader"))


@clusters((15, "classroom"))
def test_workers_keep_their_tasks_when_a_minority_with_the_leader_is_paused(managers, timing):
    check(Case((f"pause {largest_minority(managers)}",), managers, 4, timing))


@clusters((3, "docker"))
def test_workers_keep_their_tasks_when_a_minority_with_the_leader_is_killed(managers, timing):
    check(Case((f"kill {largest_minority(managers)}",), managers, 4, timing))


@clusters((5, "fast"))
def test_a_worker_finds_the_only_manager_that_it_reaches(managers, timing):
    silent = ["L", *followers_of(managers - 1)]
    cuts = [f"cut {worker} {manager}" for worker in ("W1", "W2") for manager in silent]
    check(Case(tuple(cuts), managers, timing=timing))


@clusters((5, "classroom"))
def test_a_worker_avoids_managers_that_respond_but_are_cut_off_from_the_leader(managers, timing):
    nodes = [*followers_of((managers + 1) // 2), "W1", "W2", "W3", "W4"]
    check(Case(tuple(f"cut --one-way L {node}" for node in nodes), managers, 4, timing))


@clusters((3, "fast"), (5, "classroom"))
def test_tasks_outlast_a_paused_majority_and_its_return(managers, timing):
    check(Case((" ".join(["pause", *followers_of(managers)]),), managers, timing=timing))


@pytest.mark.parametrize("timing", ["fast", "classroom", pytest.param("docker", marks=pytest.mark.soak)])
def test_tasks_outlast_a_partition_without_a_majority_and_its_end(timing):
    check(Case(("partition L F1 / F2 F3 / F4 W1 W2",), timing=timing))


@pytest.mark.parametrize("case", random.Random(1).sample(list(pair_cases(seed=1)), PAIRS_SAMPLED), ids=str)
def test_the_cluster_survives_a_sample_of_the_pairs_of_faults(case):
    check(case)


@pytest.mark.soak
@pytest.mark.parametrize("case", list(pair_cases(seed=2)), ids=str)
def test_the_cluster_survives_every_pair_of_faults(case):
    check(case)


@pytest.mark.soak
@pytest.mark.parametrize("attempt", range(50))
def test_the_cluster_survives_random_faults(attempt):
    check(random_case(random.SystemRandom().randrange(10**9)))
