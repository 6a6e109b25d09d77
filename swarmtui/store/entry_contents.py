"""Finds the keys that a log entry writes. As in `describe`, only its first few writes are decoded."""

from swarmtui.objects.encoding import codec
from swarmtui.objects.encoding.transactions import decode_transactions
from swarmtui.objects.entry_contents import EntryContents
from swarmtui.objects.line_text import TRANSACTIONS_SHOWN
from swarmtui.objects.operations import Operation, Remove, Require
from swarmtui.objects.records import KeyValue, Lease
from swarmtui.store.describe import OPERATIONS_SHOWN, describe_entry, key_change
from swarmtui.store.store import Store


def transaction_contents(data: bytes, store: Store | None = None, *, has_outcome: bool = False) -> EntryContents:
    """Return the contents of a TRANSACTIONS entry. `has_outcome` means that its line says what changed nothing."""
    try:
        _, encoded = decode_transactions(data)
        decoded = [codec.decode_first_writes(part, OPERATIONS_SHOWN) for part in encoded[:TRANSACTIONS_SHOWN]]
    except codec.MalformedObject:
        return EntryContents()
    operations = [*transaction.operations for transaction, _ in decoded]
    changes = tuple(filter(None, map(key_change, operations)))
    is_decoded = len(decoded) == len(encoded) and not any(omitted_count for _, omitted_count in decoded)
    has_own_condition = any(change.expected is not None for change in changes)
    return EntryContents(
        changes,
        is_complete=is_decoded and not any(map(_removes_lease, operations)),
        is_only_keys=is_decoded and 0 < len(changes) == len(operations),
        has_condition=has_own_condition or any(map(_requires_key, operations)),
        proposed=describe_entry(data, store, as_proposed=True) if has_own_condition or has_outcome else "",
    )


def _removes_lease(operation: Operation) -> bool:
    """Whether the operation removes a lease, whose keys go with it."""
    return isinstance(operation, Remove) and operation.table == Lease.TABLE


def _requires_key(operation: Operation) -> bool:
    return isinstance(operation, Require) and operation.table == KeyValue.TABLE
