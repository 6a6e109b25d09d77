"""Describes a change of the fault table as events. The console's history is written from their fields."""

from collections.abc import Iterator

from swarmtui.host.faults import Fault, FaultTable
from swarmtui.objects.events.data import FaultAction, HostFault
from swarmtui.objects.faults.fault_kinds import FaultKind


def fault_events(before: FaultTable, after: FaultTable, why: str = "") -> Iterator[tuple[str, HostFault]]:
    """Yield the text and data of an event for each fault that began, changed or ended.

    `why` is added to the text of the faults that ended, as in "time is up".
    """
    for fault in before.begun_faults(after):
        yield fault.text, _event_data(FaultAction.BEGIN, fault)
    for fault in before.changed_faults(after):
        yield fault.text, _event_data(FaultAction.CHANGE, fault)
    for fault in before.ended_faults(after):
        is_replaced = fault.kind is FaultKind.PACE and after.pace > 1
        text = f"{fault.text} ended, because another pace was set" if is_replaced else f"healed {fault.text}"
        if why:
            text += f": {why}"
        yield text, _event_data(FaultAction.END, fault)


def _event_data(action: FaultAction, fault: Fault) -> HostFault:
    data = HostFault(
        action=action, id=fault.id, kind=fault.kind, nodes=list(fault.nodes), until=fault.until, order=fault.order
    )
    if fault.groups:
        data.sides = [list(group) for group in fault.groups]
    elif blocks := [(wire.source, wire.target) for wire in fault.wires if wire.cut_out]:
        data.blocks = blocks
    if rule := fault.between_services:
        data.services = [list(map(str, side)) for side in rule.sides]
    return data
