"""A pytest plugin: the default tests do not import a file whose `pytestmark` deselects all of its tests.

Every worker would otherwise import it, and expand its parameters.
"""

import ast
import re
from pathlib import Path

import pytest

DEFAULT_SELECTION = "not slow and not release and not soak"  # as in pyproject.toml
DESELECTED_MARKS = {"pytest.mark.slow", "pytest.mark.release", "pytest.mark.soak"}
FILE_MARKS = re.compile(r"^pytestmark = (\[\n(?: .*\n)+\]|.*)$", re.MULTILINE)


def has_no_default_tests(source: str) -> bool:
    match = FILE_MARKS.search(source)
    if match is None:
        return False
    try:
        value = ast.parse(match[1], mode="eval").body
    except SyntaxError:  # a call that goes on in the next line
        return False
    marks = value.elts if isinstance(value, ast.List) else [value]
    return any(ast.unparse(mark) in DESELECTED_MARKS for mark in marks)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    if config.getoption("markexpr") != DEFAULT_SELECTION or not collection_path.match("test_*.py"):
        return None
    if has_no_default_tests(collection_path.read_text(encoding="utf-8")):
        return True
    return None  # False would overrule --ignore
