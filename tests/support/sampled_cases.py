"""A pytest plugin that moves some cases of long tables to the release tier, so that `.ci/run` ends in time.

Every slow test still runs in `.ci/run`, with its last case and every third before that. The tests that protect data or
upgrades run in full, and so do those for an ordinary user.
"""

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

import pytest

TESTS = Path(__file__).parents[1]
STRIDE = 3
IN_FULL = ("system/cluster/data", "system/cluster/installation", "system/promises", "storage", "raft", "support")
OTHER_TIERS = {"any_user", "release", "soak"}


def left_for_release[T](cases: Sequence[T]) -> list[T]:
    if len(cases) < STRIDE:
        return []
    return [case for number, case in enumerate(reversed(cases)) if number % STRIDE]


@pytest.hookimpl(tryfirst=True)  # before `-m` selects
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    tables = defaultdict(list)
    for item in items:
        marks = {mark.name for mark in item.iter_markers()}
        if "slow" in marks and marks.isdisjoint(OTHER_TIERS):
            tables[item.path, item.nodeid.partition("[")[0]].append(item)
    for (path, _), cases in tables.items():
        if not any(path.is_relative_to(TESTS / place) for place in IN_FULL):
            for item in left_for_release(cases):
                item.add_marker(pytest.mark.release)
