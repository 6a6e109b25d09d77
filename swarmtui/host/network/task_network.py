"""Keeps the traffic between tasks consistent with the fault table, and reports what each fault holds and misses."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import trio

from swarmtui.host.faults import Fault, InvalidFault
from swarmtui.host.feed import View
from swarmtui.objects.traffic import TrafficRule
from swarmtui.wire.host_calls import FaultReport


class TaskNetwork:
    def __init__(self, view: Callable[[], View]) -> None:
        self._view = view
        self._rules: dict[int, TrafficRule] = {}  # by fault ID, oldest first

    def services(self) -> set[str]:
        return {service.name for service in self._view().services.values()}

    async def prepare(self, rule: TrafficRule) -> None:
        """Raises InvalidFault if this fault between services cannot be applied."""
        await trio.lowlevel.checkpoint()
        raise InvalidFault("faults between services are not applied yet")

    def set_faults(self, faults: Sequence[Fault]) -> None:
        self._rules = {fault.id: rule for fault in faults if (rule := fault.traffic)}

    async def settled(self) -> None:
        """Returns when all traffic obeys the faults that were last set."""
        await trio.lowlevel.checkpoint()

    def with_findings(self, report: FaultReport) -> FaultReport:
        return report
