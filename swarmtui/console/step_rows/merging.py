"""Lets equal rows share one. A row is merged into the last row of its group in one of two ways, or else appended.

It **joins** that row if it has other parties, so that a broadcast is one row:

    n1 -> n2   AppendEntries        becomes    n1 -> n2, n3   AppendEntries
    n1 -> n3   AppendEntries

It **repeats** that row if a party comes again and its `Repeats` allows that, so that pre-votes do not fill the screen:

    n1         starts a pre-vote    becomes    n1             starts a pre-vote, 2 times
    n1 -> n2   PreVote                         n1 -> n2       PreVote, 2 times
    n1         starts a pre-vote
    n1 -> n2   PreVote

Rounds may differ: if only the second one reaches n3, that arrow joins the first round's row. So a row that may repeat
ignores the order of steps. Any other row that joins moves up, but never above a row that it has to follow.

A `number` counts rows from the top.
"""

from collections.abc import Iterable

import attrs

from swarmtui.console.step_rows.row import Group, Repeats, Row, RowKind
from swarmtui.steps.step import Step


@attrs.define
class MergedRows:
    """The rows so far."""

    rows: list[Row] = attrs.field(factory=list)
    _last_of_group: dict[Group, int] = attrs.field(factory=dict)
    # The numbers of the rows that later steps have to follow.
    _last_fault: int = 0
    _last_of_node: dict[str, int] = attrs.field(factory=dict)
    _sending_of_message: dict[tuple[str, int], int] = attrs.field(factory=dict)

    def copy(self) -> MergedRows:
        return MergedRows(
            rows=[row.copy() for row in self.rows],
            last_of_group=dict(self._last_of_group),
            last_fault=self._last_fault,
            last_of_node=dict(self._last_of_node),
            sending_of_message=dict(self._sending_of_message),
        )

    def add_step(self, step: Step, rows: Iterable[Row]) -> None:
        """Add the rows in their order, and note the last one, which the steps that depend on this one follow."""
        last_row = self._row_before(step)
        for row in rows:
            number = self._add(row, earliest=last_row)
            last_row = max(last_row, number)
            if row.kind in (RowKind.FAULT, RowKind.HEAL):
                self._last_fault = last_row
        self._last_of_node[step.node] = last_row
        for message in step.sent:
            if not message.is_lost:
                self._sending_of_message[message.key] = last_row

    def _row_before(self, step: Step) -> int:
        """A step follows the last fault, its node's last step, and the step that sent its message."""
        sending = self._sending_of_message.pop(step.received.key, 0) if step.received is not None else 0
        return max(self._last_fault, self._last_of_node.get(step.node, 0), sending)

    def _add(self, row: Row, earliest: int) -> int:
        """Merge or append a row, and return the number of the row that shows it."""
        number = self._last_of_group.get(row.group)
        if number is None:
            return self._append(row)
        earlier = self.rows[number]
        has_other_parties = set(row.parties).isdisjoint(earlier.parties)
        may_repeat = self._may_repeat(row, number)
        if has_other_parties and (number >= earliest or may_repeat):
            _join(earlier, row)
        elif may_repeat:
            _repeat(earlier, row)
        else:
            return self._append(row)
        earlier.add_steps_of(row)
        return number

    def _append(self, row: Row) -> int:
        number = len(self.rows)
        self.rows.append(row)
        self._last_of_group[row.group] = number
        return number

    def _may_repeat(self, row: Row, number: int) -> bool:
        match row.repeats:
            case Repeats.NEVER:
                return False
            case Repeats.UNTIL_OTHER_ROW:
                return all(other.repeats is not Repeats.NEVER for other in self.rows[number:])
            case Repeats.UNTIL_FAULT:
                return number >= self._last_fault


def _join(earlier: Row, row: Row) -> None:
    earlier.arrows += row.arrows
    earlier.nodes += row.nodes


def _repeat(earlier: Row, row: Row) -> None:
    """Count each round once: when the row's first party comes again."""
    if row.parties[0] == earlier.parties[0]:
        earlier.rounds += 1
