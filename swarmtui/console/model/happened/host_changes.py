"""Turns what the host says into a sequence of changes, each reported once and with the time at which it happened.

The changes come from the host's events. Its reports are only snapshots: they miss a short fault, and do not say when or
why one ended. They are used only until the first event arrives, because a recording may begin without events.
"""

from collections.abc import Iterator

import attrs

from swarmtui.explain.event_fields import partition_sides
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import FaultAction, HostFault, PowerChange
from swarmtui.objects.faults.fault_kinds import FaultKind, traits_of
from swarmtui.wire.host_calls import FaultReport, HostReport, Power

HEARD_LATE_S = 1.0  # nodes may react to a fault or its healing this long before the host reports it
POWER_BY_NAME = {power.value: power for power in Power}


@attrs.frozen
class FaultChange:
    """A fault began, changed or ended. `nodes` is empty for a fault between services, and `sides` may be unknown."""

    time: float
    id: int
    kind: str
    text: str
    nodes: tuple[str, ...]
    sides: tuple[frozenset[str], ...] = ()
    order: str = ""  # shared by the faults of one command

    @property
    def is_between_nodes(self) -> bool:
        return bool(self.nodes) and traits_of(self.kind).is_network


class FaultBegan(FaultChange):
    pass


class FaultChanged(FaultChange):
    pass


class FaultEnded(FaultChange):
    pass


@attrs.frozen
class NodeReturned:
    """A node's process runs again: it was resumed if it `was_paused`, and otherwise started."""

    time: float
    node: str
    was_paused: bool


@attrs.frozen
class NodeFailed:
    """A node exited by itself or, if `is_refused`, could not be started."""

    time: float
    node: str
    is_refused: bool


HostChange = FaultChange | NodeReturned | NodeFailed


class HostChanges:
    """Remembers what the host has said, so that no change is reported twice. `in_force` has the faults by ID."""

    def __init__(self) -> None:
        self.in_force: dict[int, FaultChange] = {}
        self._last_event: tuple[int, float] | None = None  # its number and time
        # The (class, fault ID) of each change that was taken from a report. Its event is skipped when it arrives.
        self._changes_awaiting_event: set[tuple[type, int]] = set()
        self._powers: dict[str, Power] = {}  # the last known state of each node's process, by name
        self._reported_power_since: dict[str, float] = {}  # when each power that was taken from a report began

    def from_event(self, event: Event) -> list[HostChange]:
        """Return the changes that the event reports and that were not reported before."""
        fault = HostFault.from_event(event)
        process = PowerChange.from_event(event)
        power = POWER_BY_NAME.get(process.power) if process else None
        if not (fault or power) or self._is_repeated(event):
            return []
        self._last_event = event.seq, event.time
        if process and power:
            node = process.node
            if event.time < self._reported_power_since.get(node, 0.0):
                return []  # a report has already shown this change, or a later one
            self._reported_power_since.pop(node, None)
            return list(self._change_power(node, power, event.time))
        assert fault is not None
        change = _fault_of_event(event, fault)
        if (type(change), change.id) in self._changes_awaiting_event:
            self._changes_awaiting_event.remove((type(change), change.id))
            return []
        return [self._change_fault(change)]

    def _is_repeated(self, event: Event) -> bool:
        """Whether the host sent this event again on a new connection.

        A restarted host reuses the sequence numbers, so the times are compared too.
        """
        return self._last_event is not None and event.seq <= self._last_event[0] and event.time <= self._last_event[1]

    def from_report(self, report: HostReport, now: float) -> list[HostChange]:
        """Return the changes since the last report, oldest first, or none once events have begun to arrive."""
        faulted = {*fault.nodes for fault in report.faults if traits_of(fault.kind).is_power}
        for node in report.nodes:
            awaits_first_start = node.power is Power.STOPPED and node.name not in faulted
            if node.name not in self._powers and not awaits_first_start:
                self._powers[node.name] = node.power
                self._reported_power_since[node.name] = node.since
        if self._last_event is not None:
            return []
        listed = {fault.id for fault in report.faults}
        ended = [_ended_fault(fault, now) for fault in self.in_force.values() if fault.id not in listed]
        begun = [_fault_of_report(fault) for fault in report.faults if fault.id not in self.in_force]
        self._changes_awaiting_event.update((type(change), change.id) for change in (*ended, *begun))
        changes: list[HostChange] = [self._change_fault(change) for change in (*ended, *begun)]
        for node in report.nodes:
            if node.name in self._powers:
                self._reported_power_since[node.name] = node.since
                changes += self._change_power(node.name, node.power, node.since or now)
        return sorted(changes, key=lambda change: change.time)

    def _change_fault(self, change: FaultChange) -> FaultChange:
        if isinstance(change, FaultEnded):
            self.in_force.pop(change.id, None)
        else:
            self.in_force[change.id] = change
        return change

    def _change_power(self, node: str, power: Power, time: float) -> Iterator[HostChange]:
        """Record the new state of a node's process, and yield the failure or return that it means, if any."""
        before = self._powers.get(node)
        if power is before:
            return
        self._powers[node] = power
        if power in (Power.EXITED, Power.REFUSED):
            yield NodeFailed(time, node, is_refused=power is Power.REFUSED)
        elif power is Power.RUNNING and before is not None and not self._wakes_only_to_stop(node, before):
            yield NodeReturned(time, node, was_paused=before is Power.PAUSED)

    def _wakes_only_to_stop(self, node: str, before: Power) -> bool:
        """Whether a paused node was resumed only so that it can be stopped."""
        stops = (fault for fault in self.in_force.values() if fault.kind == FaultKind.STOP)
        return before is Power.PAUSED and any(node in fault.nodes for fault in stops)


def _fault_of_event(event: Event, fault: HostFault) -> FaultChange:
    nodes = tuple(fault.nodes)
    sides = partition_sides(fault, event.text) if nodes and traits_of(fault.kind).cuts_off_groups else []
    classes: dict[str, type[FaultChange]] = {FaultAction.BEGIN: FaultBegan, FaultAction.END: FaultEnded}
    change_class = classes.get(fault.action, FaultChanged)
    named_sides = tuple(frozenset(side.intersection(nodes)) for side in sides)
    return change_class(event.time, fault.id, fault.kind, event.text, nodes, named_sides, fault.order)


def _fault_of_report(fault: FaultReport) -> FaultChange:
    return FaultBegan(fault.since, fault.id, fault.kind, fault.text, fault.nodes, order=fault.order)


def _ended_fault(fault: FaultChange, now: float) -> FaultChange:
    return FaultEnded(now, fault.id, fault.kind, f"healed {fault.text}", fault.nodes)
