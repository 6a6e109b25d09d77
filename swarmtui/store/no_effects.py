"""Finds out why a transaction changed nothing, and remembers that for the newest log entries.

The text of a refusal is not kept: it can quote a variable's value, and the log's lines get into recordings.
"""

from swarmtui.objects.line_text import TRANSACTIONS_SHOWN, describe_value, printable_line
from swarmtui.objects.no_effect import NoEffect, NoEffectCause
from swarmtui.objects.operations import Operation, Put, Remove, Require, Result, Transaction, Verdict
from swarmtui.objects.records import KeyValue
from swarmtui.store.tables import Tables

ENTRIES_MAX = 1024


class NoEffects:
    """The reasons of the newest entries that have any. Like its line in the log, an entry has only the first few."""

    def __init__(self) -> None:
        self._by_index: dict[int, tuple[NoEffect, ...]] = {}  # oldest first

    def of_entry(self, index: int) -> tuple[NoEffect, ...]:
        return self._by_index.get(index, ())

    def add(self, index: int, reason: NoEffect) -> None:
        self._by_index[index] = (*self.of_entry(index), reason)[:TRANSACTIONS_SHOWN]
        if len(self._by_index) > ENTRIES_MAX:
            del self._by_index[next(iter(self._by_index))]


def why_not_run(result: Result) -> NoEffect:
    """Return the reason for a transaction that its client's session has answered with this result."""
    return NoEffect(NoEffectCause.REJECTED if result.verdict is Verdict.EXPIRED else NoEffectCause.DUPLICATE)


def why_no_change(transaction: Transaction, result: Result, tables: Tables) -> NoEffect:
    """Return the reason for a transaction that has just run, and has left the tables as they were."""
    if result.verdict is Verdict.DONE:
        return NoEffect(NoEffectCause.OUTDATED if result.skipped else NoEffectCause.NO_WRITE)
    for key, required in filter(None, map(_key_condition, transaction.operations)):
        stored = tables.kv.get(key)
        version = stored.version if stored else 0
        if version != required and version == (result.found or 0):
            value = describe_value(stored.value) if stored else ""
            return NoEffect(NoEffectCause.CONDITION, printable_line(key), version, value)
    return NoEffect(NoEffectCause.REJECTED)


def _key_condition(operation: Operation) -> tuple[str, int] | None:
    """Return the key on which the operation has a condition, and the version that it requires."""
    match operation:
        case Put(key=key, expected=int(version)):
            return key, version
        case Remove(table=KeyValue.TABLE, id=key, version=int(version)):
            return key, version
        case Require(table=KeyValue.TABLE, id=key, version=version):
            return key, version or 0
    return None
