"""Runs one control loop: merges its decisions into transactions and reports their outcomes back to it.

Decisions are independent, so they can share a transaction: the fifty services of a dead node take one consensus round.
If a shared transaction fails, each of its keys is reconciled again in a transaction of its own, so that one failing
decision cannot block the others.
"""

from collections.abc import Iterator

import attrs

from swarmtui.manager.reconciler import ControlLoop, Decision, Moment, Narration
from swarmtui.manager.sizes import ESTIMATED_BYTES_MAX, estimate_bytes
from swarmtui.objects.operations import OPERATIONS_MAX, Operation, Require, Transaction, Verdict

IN_FLIGHT_MAX = 16
"""The maximum number of pending transactions per loop. At the limit, new work waits and forms larger batches."""


@attrs.frozen(eq=False)
class Batch:
    """A proposed transaction and the decisions that it contains."""

    driver: Driver
    decisions: tuple[Decision, ...]
    transaction: Transaction


class Driver:
    """Turns the decisions of one control loop into batches, and limits how many are in flight."""

    def __init__(self, reconciler: ControlLoop) -> None:
        self.reconciler = reconciler
        self.tables = reconciler.tables
        self._in_flight_count = 0
        self._unbatched_keys: set[str] = set()  # keys whose shared transaction failed, which are retried separately

    @property
    def deadline(self) -> float | None:
        """When `step` must run next. None while no batch may be proposed, because an outcome must come first."""
        return self.reconciler.deadline if self._in_flight_count < IN_FLIGHT_MAX else None

    def step(self, moment: Moment) -> Iterator[Batch | None]:
        """Yield the batches to propose now, and None wherever the caller may pause."""
        if self._in_flight_count >= IN_FLIGHT_MAX:
            return  # No work is lost: `step` is called again as soon as a batch finishes.
        decisions: list[Decision] = []
        for decision in self.reconciler.step(moment):
            if decision is None:
                yield None
            else:
                decisions.append(decision)
        for group in self._group_decisions(decisions):
            self._in_flight_count += 1
            yield Batch(self, tuple(group), Transaction(operations=_merge_operations(group)))

    def on_outcome(self, batch: Batch, verdict: Verdict | None, moment: Moment) -> list[Narration]:
        """Pass a batch's outcome to `ControlLoop.on_outcome`, and return the events to log."""
        self._in_flight_count -= 1
        is_done = verdict is Verdict.DONE
        narrations: list[Narration] = []
        for decision in batch.decisions:
            self._unbatched_keys.difference_update(decision.keys)
            if is_done:
                narrations.extend(decision.narrations)
            elif len(batch.decisions) > 1:
                self._unbatched_keys.update(decision.keys)
            self.reconciler.on_outcome(decision, verdict, moment)
        return narrations

    def _group_decisions(self, decisions: list[Decision]) -> list[list[Decision]]:
        """Split the decisions into groups that each fit into one transaction."""
        groups: list[list[Decision]] = []
        open_group: list[Decision] = []
        group_operations = group_bytes = 0
        for decision in decisions:
            if decision.alone or not self._unbatched_keys.isdisjoint(decision.keys):
                groups.append([decision])
                continue
            decision_bytes = sum(map(estimate_bytes, decision.operations))
            decision_operations = len(decision.operations)
            has_too_many = group_operations + decision_operations > OPERATIONS_MAX
            is_too_large = group_bytes + decision_bytes > ESTIMATED_BYTES_MAX
            if open_group and (has_too_many or is_too_large):
                groups.append(open_group)
                open_group = []
                group_operations = 0
                group_bytes = 0
            open_group.append(decision)
            group_operations += decision_operations
            group_bytes += decision_bytes
        if open_group:
            groups.append(open_group)
        return groups


def _merge_operations(decisions: list[Decision]) -> tuple[Operation, ...]:
    """Concatenate the decisions' operations, dropping duplicate `Require` conditions."""
    guards: set[Require] = set()
    operations: list[Operation] = []
    for decision in decisions:
        for operation in decision.operations:
            if isinstance(operation, Require):
                if operation in guards:
                    continue
                guards.add(operation)
            operations.append(operation)
    return tuple(operations)
