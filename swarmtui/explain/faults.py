"""Finds the fault that made a node unreachable, from the host's events."""

from __future__ import annotations

from collections.abc import Sequence

from swarmtui.explain.event_fields import cut_directions, partition_sides
from swarmtui.objects.events import Event

REPORT_DELAY_S = 0.3  # nodes may notice a fault this long before the host reports it
# The kinds of fault that affect a node's process and not its network, each with the word for the node's state.
POWER_STATES = {"kill": "killed", "stop": "stopped", "pause": "paused"}


def is_fault_or_repair(event: Event) -> bool:
    """Whether the event begins or ends a fault that can have consequences. A change of slow motion's pace has none."""
    return event.kind == "fault" and event.data.get("kind") != "pace"


def fault_between(node: str, peer: str, moment: float, events: Sequence[Event]) -> Event | None:
    """Return the fault that kept `node` from answering `peer` at `moment`. Process faults take precedence."""
    node_faults = [fault for fault in _faults_in_force(events, moment, REPORT_DELAY_S) if node in fault.data["nodes"]]
    process_fault = next((fault for fault in node_faults if fault.data["kind"] in POWER_STATES), None)
    return process_fault or next((fault for fault in node_faults if _fault_separates(fault, node, peer)), None)


def is_dropped(source: str, target: str, moment: float, events: Sequence[Event]) -> bool:
    """Whether a cut or a partition dropped the messages that `source` sent to `target` at `moment`."""
    for fault in _faults_in_force(events, moment, 0.0):
        if source not in fault.data["nodes"] or not _fault_separates(fault, source, target):
            continue
        if fault.data["kind"] != "cut" or (source, target) in cut_directions(fault):
            return True
    return False


def _faults_in_force(events: Sequence[Event], moment: float, report_delay_s: float) -> list[Event]:
    """Return the faults that had begun and not ended at `moment`. A start may be reported `report_delay_s` late."""
    in_force: dict[int, Event] = {}
    for event in events:
        if event.kind != "fault" or "id" not in event.data:
            continue
        action = event.data["action"]
        fault_id = event.data["id"]
        latest_time = moment + report_delay_s if action == "begin" else moment
        if event.time > latest_time:
            continue
        if action == "end":
            in_force.pop(fault_id, None)
        else:
            in_force[fault_id] = event
    return list(in_force.values())


def _fault_separates(fault: Event, node: str, peer: str) -> bool:
    """Whether the fault is a partition or a cut that lies between `node`, which it must affect, and `peer`."""
    if peer == node or peer not in fault.data["nodes"]:
        return False
    if fault.data["kind"] == "partition":
        return not any({node, peer} <= side for side in partition_sides(fault))
    return bool(fault.data["kind"] == "cut")


def why_unreachable(node: str, peer: str, moment: float, events: Sequence[Event]) -> str:
    """Return why `node` was unreachable (`killed`, `cut off from n3`), or "" if no fault is known."""
    fault = fault_between(node, peer, moment, events)
    return "" if fault is None else POWER_STATES.get(fault.data["kind"], f"cut off from {peer}")
