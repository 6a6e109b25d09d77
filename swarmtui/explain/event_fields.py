"""Reads the fields of events. Events from older versions lack some fields, so their text is parsed instead.

This is the only module that matches such text.
"""

from __future__ import annotations

import re

from swarmtui.objects.events import Event

OLD_PREFIXES = {
    ("host", "shutting down"): "shutdown",
    ("raft", "members"): "members",
    ("raft", "snapshot"): "snapshot taken",
}


def event_subtype(event: Event) -> str:
    """Return the event's subtype, such as "snapshot taken", or "" if it has none."""
    if what := event.data.get("what") or event.data.get("milestone"):
        return str(what)
    old = (what for (kind, text), what in OLD_PREFIXES.items() if event.kind == kind and event.text.startswith(text))
    return next(old, "")


def new_availability(event: Event) -> str:
    """Return the availability that a node was given, or "" for any other event."""
    if event.kind != "node":
        return ""
    old = event.text.rpartition("→ ")[2] if " availability " in event.text else ""
    return str(event.data.get("availability", old))


def partition_sides(partition: Event) -> list[set[str]]:
    if "sides" in partition.data:
        return [set(side) for side in partition.data["sides"]]
    return [set(side.split()) for side in partition.text.partition(",")[0].split("/")]


def cut_directions(cut: Event) -> list[tuple[str, str]]:
    """Return each (source, target) between which a cut of two nodes drops messages."""
    if "blocks" in cut.data:
        return [(source, target) for source, target in cut.data["blocks"]]
    _, source, target, *options = cut.text.split()
    return [(source, target)] if options else [(source, target), (target, source)]


def reason_text(event: Event) -> str:
    return event.text.partition(": ")[2] or event.text


def parse_slow_motion_factor(fault_text: str) -> float:
    return float(fault_text.removeprefix("pace "))


def changed_nothing(entry_text: str) -> bool:
    """Whether a log entry had no effect. Every version reports this only in the entry's text."""
    return entry_text.startswith("no change: ")


def without_condition(entry_text: str) -> str:
    """Strip the condition from a compare-and-swap: `put a = 1 if version 7` becomes `put a = 1`."""
    return re.sub(r" if version \d+(?=[,;]|$)", "", entry_text)
