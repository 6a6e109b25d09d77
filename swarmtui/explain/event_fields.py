"""Reads the typed fields of events that version 0.6.0 did not send.

Its clusters and recordings have these facts only in the text for people. This is the one module that matches such text.
"""

from __future__ import annotations

import re

from swarmtui.objects.events import Event

OLD_BEGINNINGS = {
    ("host", "shutting down"): "shutdown",
    ("raft", "members"): "members",
    ("raft", "snapshot"): "snapshot taken",
}


def what_of(event: Event) -> str:
    """Returns the name of what happened, or "" if it has none."""
    if what := event.data.get("what") or event.data.get("milestone"):
        return str(what)
    old = (what for (kind, text), what in OLD_BEGINNINGS.items() if event.kind == kind and event.text.startswith(text))
    return next(old, "")


def availability_of(event: Event) -> str:
    """Returns the availability that a node was given, or "" for any other event."""
    if event.kind != "node":
        return ""
    old = event.text.rpartition("→ ")[2] if " availability " in event.text else ""
    return str(event.data.get("availability", old))


def sides_of(partition: Event) -> list[set[str]]:
    if "sides" in partition.data:
        return [set(side) for side in partition.data["sides"]]
    return [set(side.split()) for side in partition.text.partition(",")[0].split("/")]


def reason_in(event: Event) -> str:
    """Returns the reason in the sender's own words."""
    return event.text.partition(": ")[2] or event.text


def pace_in(fault_text: str) -> float:
    return float(fault_text.removeprefix("pace "))


def changed_nothing(entry_text: str) -> bool:
    """Log lines are stored as text, in every version."""
    return entry_text.startswith("no change: ")


def without_condition(entry_text: str) -> str:
    """Returns `put a = 1` for the compare-and-swap `put a = 1 if version 7`."""
    return re.sub(r" if version \d+(?=[,;]|$)", "", entry_text)
