"""Which rows of the sequence diagram share one."""

import pytest

from swarmtui.console.step_rows.merging import MergedRows
from swarmtui.console.step_rows.row import EqualEvents, Repeats, Row, RowKind
from swarmtui.steps.step import Cause, Step

REPEATS = {"asks": Repeats.UNTIL_OTHER_ROW, "asks-alone": Repeats.UNTIL_FAULT}


def merged(steps: str) -> str:
    """Each step is a node and the text of its one row."""
    table = MergedRows()
    for step in steps.split("; "):
        node, text = step.split()
        kind = RowKind.FAULT if text == "crashes" else RowKind.ACTION
        repeats = REPEATS.get(text, Repeats.NEVER)
        row = Row(kind, text, nodes=[node], group=EqualEvents(kind, text), repeats=repeats)
        table.add_step(Step(node, 0, Cause.NOTE), [row])
    return "; ".join(f"{','.join(row.nodes)} {row.text}{'+' * (row.rounds - 1)}" for row in table.rows)


@pytest.mark.parametrize(
    ("steps", "rows"),
    [
        ("n1 starts; n2 starts", "n1,n2 starts"),
        ("n1 starts; n3 writes; n2 starts", "n1,n2 starts; n3 writes"),
        ("n1 starts; n2 writes; n2 starts", "n1 starts; n2 writes; n2 starts"),
        ("n1 starts; n3 crashes; n2 starts", "n1 starts; n3 crashes; n2 starts"),
        ("n1 writes; n1 writes", "n1 writes; n1 writes"),
        ("n1 asks; n2 asks; n1 asks; n2 asks", "n1,n2 asks+"),
        ("n1 asks; n2 writes; n1 asks", "n1 asks; n2 writes; n1 asks"),
        ("n1 asks-alone; n2 writes; n1 asks-alone", "n1 asks-alone+; n2 writes"),
        ("n1 asks-alone; n2 crashes; n1 asks-alone", "n1 asks-alone; n2 crashes; n1 asks-alone"),
    ],
)
def test_equal_rows_share_one_only_if_the_order_stays_true(steps, rows):
    assert merged(steps) == rows
