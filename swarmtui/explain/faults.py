"""Finds the fault that made a node unreachable, from the host's events."""

from collections.abc import Sequence

from msgspec import Struct

from swarmtui.explain.event_fields import cut_directions, partition_sides
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import FaultAction, HostFault
from swarmtui.objects.faults.fault_kinds import FaultTarget, FaultTraits, traits_of

REPORT_DELAY_S = 0.3  # nodes may notice a fault this long before the host reports it


class FaultInForce(Struct):
    event: Event  # with which it began or last changed
    details: HostFault

    @property
    def traits(self) -> FaultTraits:
        return traits_of(self.details.kind)


def is_fault_or_repair(event: Event) -> bool:
    """Whether the event begins or ends a fault that can have consequences. A change of slow motion's pace has none."""
    if fault := HostFault.from_event(event):
        return traits_of(fault.kind).is_harmful
    return event.kind == EventKind.FAULT


def fault_between(node: str, peer: str, moment: float, events: Sequence[Event]) -> FaultInForce | None:
    """Return the fault that kept `node` from answering `peer` at `moment`. Process faults take precedence."""
    node_faults = [fault for fault in _faults_in_force(events, moment, REPORT_DELAY_S) if node in fault.details.nodes]
    process_fault = next((fault for fault in node_faults if fault.traits.is_power), None)
    return process_fault or next((fault for fault in node_faults if _fault_separates(fault, node, peer)), None)


def is_dropped(source: str, target: str, moment: float, events: Sequence[Event]) -> bool:
    """Whether a cut or a partition dropped the messages that `source` sent to `target` at `moment`."""
    return any(_drops(fault, source, target) for fault in _faults_in_force(events, moment, 0.0))


def is_halted(node: str, moment: float, events: Sequence[Event]) -> bool:
    """Whether a fault had paused or killed the node at `moment`."""
    faults = _faults_in_force(events, moment, 0.0)
    return any(fault.traits.halts_at_once and node in fault.details.nodes for fault in faults)


def _faults_in_force(events: Sequence[Event], moment: float, report_delay_s: float) -> list[FaultInForce]:
    """Return the faults that had begun and not ended at `moment`. A start may be reported `report_delay_s` late."""
    in_force: dict[int, FaultInForce] = {}
    for event in events:
        fault = HostFault.from_event(event)
        if fault is None:
            continue
        latest_time = moment + report_delay_s if fault.action == FaultAction.BEGIN else moment
        if event.time > latest_time:
            continue
        if fault.action == FaultAction.END:
            in_force.pop(fault.id, None)
        else:
            in_force[fault.id] = FaultInForce(event, fault)
    return list(in_force.values())


def _fault_separates(fault: FaultInForce, node: str, peer: str) -> bool:
    return _drops(fault, node, peer) or _drops(fault, peer, node)


def _drops(fault: FaultInForce, source: str, target: str) -> bool:
    """Whether the fault drops all messages from `source` to `target`."""
    if not fault.traits.drops_all_messages or source == target or not {source, target} <= set(fault.details.nodes):
        return False
    if fault.traits.target is FaultTarget.NETWORK:
        return not any({source, target} <= side for side in partition_sides(fault.details, fault.event.text))
    return (source, target) in cut_directions(fault.details, fault.event.text)


def why_unreachable(node: str, peer: str, moment: float, events: Sequence[Event]) -> str:
    """Return why `node` was unreachable (`killed`, `cut off from n3`), or "" if no fault is known."""
    fault = fault_between(node, peer, moment, events)
    if fault is None:
        return ""
    return fault.traits.power_state or f"cut off from {peer}"
