"""Packs transactions into entries with a `Batcher`, as a leader does."""

from collections.abc import Sequence

from swarmtui.objects.operations import Transaction
from swarmtui.store.batching import Batcher, written_objects


def split(transactions: Sequence[tuple[bytes, Transaction]], bytes_max: int) -> list[list[tuple[bytes, Transaction]]]:
    """Split transactions into entries, in order. An entry exceeds `bytes_max` only if it holds a single transaction."""
    entries: list[list[tuple[bytes, Transaction]]] = []
    batcher: Batcher | None = None
    for encoded, transaction in transactions:
        objects = written_objects(transaction)
        if batcher is None or not batcher.add(len(encoded), objects):
            batcher = Batcher(bytes_max)
            batcher.add(len(encoded), objects)
            entries.append([])
        entries[-1].append((encoded, transaction))
    return entries
