"""Decides which transactions can share a log entry.

An object's version is the index of the entry that wrote it, so two transactions that write the same object need
separate entries. `Require` only reads, so it never forces a new entry.
"""

from collections.abc import Collection

from swarmtui.objects.operations import Advance, Create, Put, Remove, Transaction, Update
from swarmtui.objects.records import KeyValue, Task

KV = KeyValue.TABLE
TASK = Task.TABLE
ENTRY_TRANSACTIONS_MAX = 10_000


def written_objects(transaction: Transaction) -> list[tuple[str, str]]:
    """Return the (table, ID) of each object that the transaction may write."""
    objects: list[tuple[str, str]] = []
    for operation in transaction.operations:
        if isinstance(operation, Put):
            objects.append((KV, operation.key))
        elif isinstance(operation, Advance):
            objects.append((TASK, operation.task_id))
        elif isinstance(operation, Create | Update):
            objects.append((operation.record.TABLE, operation.record.id))
        elif isinstance(operation, Remove):
            objects.append((operation.table, operation.id))
    return objects


class Batcher:
    """Tracks the size and written objects of the entry that is being filled."""

    def __init__(self, bytes_max: int) -> None:
        self._bytes_max = bytes_max
        self._bytes = 0
        self._count = 0
        self._written: set[tuple[str, str]] = set()

    def add(self, encoded_bytes: int, objects: Collection[tuple[str, str]]) -> bool:
        """Add a transaction, or return False if it needs a new entry. An empty entry accepts any transaction."""
        is_full = self._bytes + encoded_bytes > self._bytes_max or self._count >= ENTRY_TRANSACTIONS_MAX
        if self._count and (is_full or not self._written.isdisjoint(objects)):
            return False
        self._bytes += encoded_bytes
        self._count += 1
        self._written.update(objects)
        return True
