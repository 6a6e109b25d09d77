"""A store that tests feed with transactions directly."""

from swarmtui.objects.encoding import codec
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.operations import Operation, Result, Transaction
from swarmtui.store import Store


class Log:
    """Applies one entry per call to a store, with timestamps a second apart, and keeps the entries."""

    def __init__(self) -> None:
        self.store = Store()
        self.time = 1_000.0
        self.entries: list[bytes] = []

    def entry(self, *transactions: Transaction) -> list[Result]:
        self.time += 1
        return self.raw(encode_transactions([codec.encode(each) for each in transactions], self.time))

    def raw(self, data: bytes) -> list[Result]:
        self.entries.append(data)
        return self.store.apply(self.store.index + 1, 1, data)

    def do(self, *operations: Operation) -> Result:
        """Apply these operations as one transaction in its own entry."""
        (result,) = self.entry(Transaction(operations))
        return result
