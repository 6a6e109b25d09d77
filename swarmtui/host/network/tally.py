"""Counts what each active fault has done to the forwarded connections. Does no I/O."""

import enum
from collections import Counter
from collections.abc import Iterable


class FaultEffect(enum.IntEnum):
    """What a fault has done to one connection. A greater value replaces a smaller one."""

    UNIDENTIFIED = enum.auto()  # The caller may or may not be across the fault.
    OVERRIDDEN = enum.auto()  # A later delay replaced its delay, or a cut hid its refusal.
    IDLE = enum.auto()  # A cut held it, but it had no data to send.
    APPLIED = enum.auto()


class FaultTally:
    """The number of connections with each effect, by the ID of the fault."""

    def __init__(self) -> None:
        self._counts: dict[int, Counter[FaultEffect]] = {}

    def keep_only(self, fault_ids: Iterable[int]) -> None:
        self._counts = {id: self._counts.get(id, Counter()) for id in fault_ids}

    def record(self, effects: dict[int, FaultEffect], fault_id: int, effect: FaultEffect) -> None:
        """Count a connection once for each fault. `effects` is the connection's own record, and is updated."""
        earlier = effects.get(fault_id)
        if fault_id in self._counts and (earlier is None or earlier < effect):
            effects[fault_id] = effect
            self._counts[fault_id][effect] += 1
            if earlier is not None:
                self._counts[fault_id][earlier] -= 1

    def get(self, fault_id: int) -> Counter[FaultEffect]:
        return Counter(self._counts.get(fault_id))
