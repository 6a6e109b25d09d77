"""Makes steps of the faults or repairs of one command, and of what they did to the managers."""

import math
from collections.abc import Collection, Iterable, Sequence

from swarmtui.console.model.exchange import Exchange
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.stories.story import Phase, Scene, Step
from swarmtui.explain.explanation import join_names
from swarmtui.explain.faults import is_fault_or_repair
from swarmtui.objects.events import YOU, Event
from swarmtui.objects.events.data import FaultAction, HostFault, PowerChange
from swarmtui.objects.faults.fault_kinds import traits_of
from swarmtui.wire.host_calls import Power

SAME_HEAL_S = 0.1  # the host reports the ends of one command's faults within this time


def ends_fault(event: Event) -> bool:
    fault = HostFault.from_event(event)
    return fault is not None and fault.action == FaultAction.END and traits_of(fault.kind).is_harmful


def exited_node(event: Event) -> str:
    """Return the node whose process has ended without a command, or ""."""
    change = PowerChange.from_event(event)
    return change.node if change is not None and change.power == Power.EXITED else ""


def ended_nodes(event: Event) -> list[str]:
    """Return the nodes whose processes the event ends, by a command or not, and with them their tasks."""
    if node := exited_node(event):
        return [node]
    fault = HostFault.from_event(event)
    is_end = fault is not None and fault.action == FaultAction.BEGIN and traits_of(fault.kind).ends_process
    return fault.nodes if fault is not None and is_end else []


def started_node(event: Event) -> str:
    """Return the node whose process has begun to run, or ""."""
    change = PowerChange.from_event(event)
    return change.node if change is not None and change.power == Power.RUNNING else ""


def same_command(fault: Event, events: Iterable[Event]) -> list[Event]:
    """Return the events of all faults that one command began or ended together with this one."""
    if ends_fault(fault):  # `heal` ends the faults of several commands, so only the time connects these events
        same = [event for event in events if abs(event.time - fault.time) < SAME_HEAL_S and ends_fault(event)]
    else:
        order = _order(fault)
        same = [event for event in events if _order(event) == order] if order else []
    return same or [fault]


def _replaces(beginning: Event, end: Event) -> bool:
    """Whether a fault has ended because another one of the same nodes began, as a pause does with a kill."""
    new = HostFault.from_event(beginning)
    old = HostFault.from_event(end)
    return new is not None and old is not None and new.id != old.id and new.nodes == old.nodes


def next_command_time(faults: Sequence[Event], events: Iterable[Event]) -> float:
    """Return the time of the first fault or repair after these."""
    later = (event for event in events if event.time > faults[0].time and event not in faults)
    return next((event.time for event in later if is_fault_or_repair(event)), math.inf)


def fault_step(faults: Sequence[Event], moment: float) -> Step:
    marks = tuple(map(_fault_mark, _without_replaced(faults)))
    conditions: dict[str, NodeCondition] = {}
    for event in faults:
        conditions |= _halted_nodes(event)
    why = "Nobody tells the other nodes. They have to find out." if conditions else ""
    return Step(Phase.FAULT, describe_faults(faults), moment, marks, why, Scene(conditions=conditions))


def describe_faults(faults: Sequence[Event]) -> str:
    """Say what the faults or repairs of one command did. The nodes that it started are named together."""
    told = _without_replaced(faults)
    parts = [_describe_fault(event) for event in told if not _restarted_nodes(event)]
    if restarted := {*_restarted_nodes(event) for event in told}:
        parts.append(_started_again(restarted))
    return ", ".join(parts)


def _without_replaced(faults: Sequence[Event]) -> list[Event]:
    """Leave out the end of a fault that another one has replaced, because that is no repair."""
    beginnings = [event for event in faults if not ends_fault(event)]
    replaced = [end for end in filter(ends_fault, faults) if any(_replaces(new, end) for new in beginnings)]
    return [event for event in faults if event not in replaced]


def _describe_fault(event: Event) -> str:
    if node := exited_node(event):
        return f"{node} exited unexpectedly"
    if restarted := _restarted_nodes(event):
        return _started_again(restarted)
    if fault := _healed_power_fault(event):
        return f"the {fault.kind} of {join_names(fault.nodes)} ended"
    return event.text


def _started_again(names: Collection[str]) -> str:
    return f"{join_names(names)} {'was' if len(names) == 1 else 'were'} started again"


def _restarted_nodes(event: Event) -> list[str]:
    if node := started_node(event):
        return [node]
    fault = _healed_power_fault(event)
    return fault.nodes if fault is not None and traits_of(fault.kind).ends_process else []


def _healed_power_fault(event: Event) -> HostFault | None:
    """Return the kill, stop or pause of a node that the user has ended. The host also ends that of a removed node."""
    fault = HostFault.from_event(event)
    if fault is None or not ends_fault(event) or event.node != YOU:
        return None
    return fault if fault.nodes and traits_of(fault.kind).is_power else None


def _fault_mark(event: Event) -> Exchange:
    """Return the row for a fault or a repair. It is on a lifeline only if it concerns a single node."""
    fault = HostFault.from_event(event)
    change = PowerChange.from_event(event)
    nodes = tuple(fault.nodes) if fault is not None else (change.node if change else event.node,)
    if len(nodes) > 1:
        nodes = ()
    if started_node(event) or (fault is not None and fault.action == FaultAction.END):
        return Exchange(_describe_fault(event), ink="good", nodes=nodes, glyph="✓")
    return Exchange(_describe_fault(event), ink="bad", nodes=nodes, glyph="✗")


def _halted_nodes(event: Event) -> dict[str, NodeCondition]:
    """Return the nodes that the event's fault halts without warning, each with its new condition."""
    if node := exited_node(event):
        return {node: NodeCondition.EXITED}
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
