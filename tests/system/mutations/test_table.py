"""Every mutation still matches the source and names existing tests."""

import builtins
import re
import symtable
from collections import Counter
from functools import cache
from pathlib import Path

import pytest

from tests.system.mutations.__main__ import load
from tests.system.mutations.mutation import Mutation

ROOT = Path(__file__).parents[3]
WORD = re.compile(r"\w+")


@cache
def text_of(file: str) -> str:
    path = ROOT / file
    return path.read_text() if path.exists() else ""


@cache
def known_words() -> frozenset[str]:
    text = " ".join(path.read_text() for path in (ROOT / "swarmtui").rglob("*.py"))
    return frozenset([*WORD.findall(text), *dir(builtins)])


def undefined_names(source: str) -> set[str]:
    """Return the names that a module uses but does not define. Raises SyntaxError."""
    module = symtable.symtable(source, "mutated", "exec")
    defined = {symbol.get_name() for symbol in module.get_symbols() if symbol.is_local()}
    used = set()
    scopes = [module]
    while scopes:
        scope = scopes.pop()
        used |= {symbol.get_name() for symbol in scope.get_symbols() if symbol.is_global()}
        scopes += scope.get_children()
    return used - defined - set(dir(builtins))


def exists(test: str) -> bool:
    file, _, name = test.partition("::")
    function, _, script = name.removesuffix("]").partition("[")
    if function == "test_script" and script and not any((ROOT / file).with_name("scripts").glob(f"{script}.*")):
        return False
    return f"def {function}(" in text_of(file) if function else (ROOT / file).exists()


def faults_of(mutation: Mutation) -> list[str]:
    """Return the problems that keep a mutation from being planted or detected."""
    faults = []
    found = text_of(mutation.file).count(mutation.old)
    if found != 1:
        faults.append(f"its text occurs {found} times in {mutation.file}")
    if mutation.old == mutation.new:
        faults.append("it changes nothing")
    if unknown := set(WORD.findall(mutation.new)) - known_words():
        faults.append(f"it uses {sorted(unknown)}, which the package does not have")
    source = text_of(mutation.file)
    mutated = source.replace(mutation.old, mutation.new)
    try:
        compile(mutated, mutation.file, "exec")
        # A NameError would fail the tests too, but prove nothing about the rule.
        if undefined := undefined_names(mutated) - undefined_names(source):
            faults.append(f"it uses {sorted(undefined)}, which are not defined there")
    except SyntaxError as error:
        faults.append(f"the result does not compile: {error}")
    number = re.match(r"S\d\d(?=-)", mutation.name)
    for test in mutation.tests:
        if not exists(test):
            faults.append(f"there is no {test}")
        if number and not re.search(rf"::test_{number[0]}_\w+$|::test_script\[{number[0]}_\w+\]$", test):
            faults.append(f"{test} is none of its scenario")
    return faults


@pytest.mark.slow
def test_every_mutation_can_be_planted_and_noticed():
    assert not {mutation.name: faults for mutation in load() if (faults := faults_of(mutation))}


def test_names_are_unique():
    assert not [name for name, count in Counter(mutation.name for mutation in load()).items() if count > 1]
