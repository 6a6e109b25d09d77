"""Every `swarmtui` command that a message in the source suggests can be parsed.

`tests/system/cluster/projects/test_advice.py` checks that the suggestions also work.
"""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

import swarmtui
from swarmtui.commands.registry import REGISTRY
from swarmtui.interpreter.grammar import UsageProblem, parse

SOURCE = Path(swarmtui.__file__).parent
ENDS = re.compile(
    r"[;,()`'\n]| && | > |: |\.$|$| (?:or|and|ends|does|comes|brings|makes|starts|stops|creates|takes|shows|has)\b"
)
COMMANDS = {name[0] for name in REGISTRY}
VALUES = {
    "role": "manager",
    "verb": "promote",
    "options": "--label-add a=b",
    "availability": "drain",
    "address": "127.0.0.1:7101",
    "replicas": "3",
}


def texts(tree: ast.Module) -> Iterator[str]:
    """Yield every string of a module except docstrings, with a plausible value for each placeholder."""
    docstrings = {
        id(node.body[0].value)
        for node in ast.walk(tree)
        if isinstance(node, ast.Module | ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef)
        and node.body
        and isinstance(node.body[0], ast.Expr)
    }
    inner = {id(part) for node in ast.walk(tree) if isinstance(node, ast.JoinedStr) for part in node.values}
    for node in ast.walk(tree):
        if isinstance(node, ast.JoinedStr):
            yield "".join(
                str(part.value) if isinstance(part, ast.Constant) else value_of(ast.unparse(part))
                for part in node.values
            )
        elif isinstance(node, ast.Constant) and isinstance(node.value, str) and id(node) not in docstrings | inner:
            yield re.sub(r"\{(\w+)\}", lambda found: value_of(found[1]), node.value)


def value_of(expression: str) -> str:
    return next((value for word, value in VALUES.items() if word in expression), "n2")


def proposals() -> Iterator[tuple[str, str]]:
    for file in sorted(SOURCE.rglob("*.py")):
        if {"sim", "bench"} & set(file.parts):
            continue
        source = file.read_text()
        for text in texts(ast.parse(source)) if "swarmtui " in source else ():
            for found in re.finditer(r"\bswarmtui (?=[a-z])", text):
                rest = text[found.end() :]
                end = ENDS.search(rest)
                assert end is not None
                words = rest[: end.start()].strip()
                if words.partition(" ")[0] in COMMANDS:  # otherwise it is a sentence about swarmtui
                    yield f"{file.relative_to(SOURCE)}", words


@pytest.mark.slow
def test_every_suggested_command_can_be_parsed():
    found = sorted(set(proposals()))
    assert len(found) > 40
    problems = []
    for file, words in found:
        try:
            parse(re.sub(r"\bN\b", "3", words).split())
        except UsageProblem as problem:
            problems.append(f"{file}: swarmtui {words}: {problem}")
    assert problems == []
