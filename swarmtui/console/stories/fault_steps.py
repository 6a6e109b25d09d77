"""Makes a step of the faults or repairs of one command."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from swarmtui.console.model.exchange import Exchange
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.stories.story import Phase, Scene, Step
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import FaultAction, HostFault
from swarmtui.objects.fault_kinds import traits_of


def ends_fault(event: Event) -> bool:
    fault = HostFault.from_event(event)
    return fault is not None and fault.action == FaultAction.END and traits_of(fault.kind).is_harmful


def same_command(fault: Event, events: Iterable[Event]) -> list[Event]:
    """Return the events of all faults that one command began or ended together with this one."""
    order = _order(fault)
    same = [event for event in events if _order(event) == order] if order else []
    return same or [fault]


def fault_step(faults: Sequence[Event], moment: float) -> Step:
    text = ", ".join(fault.text for fault in faults)
    marks = tuple(map(_fault_mark, faults))
    conditions: dict[str, NodeCondition] = {}
    for event in faults:
        conditions |= _halted_nodes(event)
    why = "Nobody tells the other nodes. They have to find out." if conditions else ""
    return Step(Phase.FAULT, text, moment, marks, why, Scene(conditions=conditions))


def _fault_mark(event: Event) -> Exchange:
    """Return the row for a fault or a repair. It is on a lifeline only if it concerns a single node."""
    fault = HostFault.from_event(event)
    nodes = tuple(fault.nodes) if fault is not None else (event.node,)
    if len(nodes) > 1:
        nodes = ()
    if fault is not None and fault.action == FaultAction.END:
        return Exchange(event.text, ink="good", nodes=nodes, glyph="✓")
    return Exchange(event.text, ink="bad", nodes=nodes, glyph="✗")


def _halted_nodes(event: Event) -> dict[str, NodeCondition]:
    """Return the nodes that the event's fault halts without warning, each with its new condition."""
    fault = HostFault.from_event(event)
    if fault is None or fault.action != FaultAction.BEGIN:
        return {}
    traits = traits_of(fault.kind)
    if not traits.halts_at_once:
        return {}
    condition = NodeCondition.KILLED if traits.ends_process else NodeCondition.PAUSED
    return dict.fromkeys(fault.nodes, condition)


def _order(event: Event) -> tuple[str, str] | None:
    """Return a value that the faults of one command share, or None."""
    fault = HostFault.from_event(event)
    return (fault.order, fault.action) if fault and fault.order else None
