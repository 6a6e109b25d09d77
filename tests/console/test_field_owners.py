"""Checks that the console's data flows one way: no class or key handler assigns another object's field."""

import ast
from collections.abc import Iterator
from pathlib import Path

import swarmtui.console

CONSOLE = Path(swarmtui.console.__file__).parent
DATA_PACKAGES = ("model", "history", "stories")  # they fill records of their own, and have no widgets
OWN_RECORDS = ("playback",)  # the story player's private record
TEXTUAL_FIELDS = {
    *("display", "border_title", "border_subtitle", "theme"),
    *("width", "height", "offset"),  # of a widget's styles
    *("value", "placeholder", "suggester", "cursor_position", "cursor_blink"),  # of an input field
    *("text", "character"),  # of an event
}


def foreign_assignments(code: ast.AST) -> Iterator[ast.Attribute]:
    for node in ast.walk(code):
        is_assigned_field = isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store)
        if not is_assigned_field or node.attr in TEXTUAL_FIELDS:
            continue
        if ast.unparse(node.value) not in ("self", *OWN_RECORDS):
            yield node


def test_no_class_or_key_handler_assigns_the_field_of_another():
    found = []
    for file in CONSOLE.rglob("*.py"):
        package = file.relative_to(CONSOLE).parts[0]
        if package in DATA_PACKAGES:
            continue
        for statement in ast.parse(file.read_text(encoding="utf-8")).body:
            if isinstance(statement, ast.ClassDef) or package == "actions":
                found += [f"{file.name}:{node.lineno}: {ast.unparse(node)}" for node in foreign_assignments(statement)]
    assert not found, "pass these as arguments, or give their owner a method"


def test_the_check_tells_a_foreign_field_from_its_own_and_from_textuals():
    code = ast.parse("self.top = 0; pane.display = True; self.pane.top += 1; first, pane.filter = pair")
    assert sorted(map(ast.unparse, foreign_assignments(code))) == ["pane.filter", "self.pane.top"]
