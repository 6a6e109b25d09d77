"""Every mutation still matches the source and names existing tests."""

from __future__ import annotations

import re
from collections import Counter
from functools import cache
from pathlib import Path

from tests.mutations.__main__ import load
from tests.mutations.mutation import Mutation

ROOT = Path(__file__).parents[2]


@cache
def text_of(file: str) -> str:
    path = ROOT / file
    return path.read_text() if path.exists() else ""


def faults_of(mutation: Mutation) -> list[str]:
    """Return the problems that keep a mutation from being planted or detected."""
    faults = []
    found = text_of(mutation.file).count(mutation.old)
    if found != 1:
        faults.append(f"its text occurs {found} times in {mutation.file}")
    if mutation.old == mutation.new:
        faults.append("it changes nothing")
    number = re.match(r"S\d\d(?=-)", mutation.name)
    for test in mutation.tests:
        if not (ROOT / test.split("::")[0]).exists():
            faults.append(f"there is no {test}")
        if number and not re.search(rf"::test_{number[0]}_\w+$|::test_script\[{number[0]}_\w+\]$", test):
            faults.append(f"{test} is none of its scenario")
    return faults


def test_every_mutation_can_be_planted_and_noticed():
    assert not {mutation.name: faults for mutation in load() if (faults := faults_of(mutation))}


def test_names_are_unique():
    assert not [name for name, count in Counter(mutation.name for mutation in load()).items() if count > 1]
