"""Checks that the Raft pages list every scenario and bug, and that everything they name exists."""

import ast
import re
from functools import cache
from pathlib import Path

import pytest

from tests.raft.script import scripts
from tests.system.mutations.__main__ import load

ROOT = Path(__file__).parents[2]
PAGE = "".join((ROOT / name).read_text() for name in ("docs/internals/raft.md", "tests/raft/README.md"))
SCENARIOS = [f"S{number:02}" for number in range(1, 61)]
BUGS = [f"B{number:02}" for number in range(1, 35)]


@cache
def named_tests() -> frozenset[str]:
    """Return the names of all test functions, state machines and golden scripts."""
    named = re.compile(r"^\s*(?:async )?def (test_\w+)|^(Test\w+)\s*=", re.MULTILINE)
    found = {path.stem for path in scripts()}
    for path in sorted((ROOT / "tests").rglob("test_*.py")):
        found.update(function or machine for function, machine in named.findall(path.read_text()))
    return frozenset(found)


@cache
def invariants() -> frozenset[str]:
    """Return the rule of every invariant that stops a node or a simulation."""
    rules = set()
    for path in sorted((ROOT / "swarmtui").rglob("*.py")):
        if "require(" not in (text := path.read_text()) and "InvariantViolation(" not in text:
            continue
        for call in [node for node in ast.walk(ast.parse(text)) if isinstance(node, ast.Call)]:
            name = getattr(call.func, "id", "")
            position = {"require": 1, "InvariantViolation": 0}.get(name)
            if position is not None and len(call.args) > position and isinstance(call.args[position], ast.Constant):
                rules.add(call.args[position].value)
    return frozenset(rules)


def rows(prefix: str) -> dict[str, list[str]]:
    """Return the cells of the table rows whose first cell is `prefix` and two digits."""
    cells = [[cell.strip() for cell in line.strip("|").split("|")] for line in PAGE.splitlines()]
    return {row[0]: row[1:] for row in cells if re.fullmatch(prefix + r"\d\d", row[0])}


def quoted(text: str) -> list[str]:
    return re.findall(r"`([^`]+)`", text)


def exists(name: str) -> bool:
    """Whether a quoted name is an existing command, file, test, invariant or mutation."""
    if name.startswith("python -m "):
        return (ROOT / name.split()[2].replace(".", "/") / "__main__.py").exists()
    if "/" in name:
        return (ROOT / name).exists() or (ROOT / "swarmtui" / name).exists()
    return name in named_tests() | invariants() | {mutation.name for mutation in load()}


@pytest.mark.slow
def test_what_the_page_names_exists():
    assert [name for name in sorted(set(quoted(PAGE))) if not exists(name)] == []


@pytest.mark.slow
def test_each_row_of_a_scenario_names_exactly_the_tests_of_its_number():
    tested = {
        scenario: sorted(name for name in named_tests() if re.match(rf"(test_)?{scenario}_", name))
        for scenario in SCENARIOS
    }
    assert {scenario: sorted(quoted(row[1])) for scenario, row in rows("S").items()} == tested


def test_each_bug_has_its_line():
    assert sorted(rows("B")) == BUGS
    assert [bug for bug, (what, excluded) in rows("B").items() if not (what and excluded)] == []


def test_mutations_of_a_scenario_stand_in_its_row():
    named = {number: sorted(quoted(row[2])) for number, row in rows("S").items() if row[2]}
    planted: dict[str, list[str]] = {}
    for mutation in load():
        if re.match(r"S\d\d-", mutation.name):
            planted.setdefault(mutation.name[:3], []).append(mutation.name)
    assert named == {number: sorted(names) for number, names in planted.items()}
