"""Reads the fields of events. Events from older versions lack some, so `older_wording` reads their text."""

from __future__ import annotations

from swarmtui.objects import older_wording
from swarmtui.objects.events import Event


def event_subtype(event: Event) -> str:
    """Return the event's subtype, such as "snapshot taken", or "" if it has none."""
    if subtype := event.data.get("what") or event.data.get("milestone"):
        return str(subtype)
    return older_wording.event_subtype(event.kind, event.text)


def brief_text(event: Event) -> str:
    """Return the event's text for a narrow column."""
    return str(event.data.get("brief") or older_wording.abbreviate(event.text))


def new_availability(event: Event) -> str:
    """Return the availability that a node was given, or "" for any other event."""
    if event.kind != "node":
        return ""
    return str(event.data.get("availability") or older_wording.new_availability(event.text))


def partition_sides(partition: Event) -> list[set[str]]:
    """Return the names of the nodes on each side of a network partition."""
    if "sides" in partition.data:
        return [set(side) for side in partition.data["sides"]]
    return older_wording.partition_sides(partition.text)


def cut_directions(cut: Event) -> list[tuple[str, str]]:
    """Return each (source, target) between which a cut of two nodes drops messages."""
    if "blocks" in cut.data:
        return [(source, target) for source, target in cut.data["blocks"]]
    return older_wording.cut_directions(cut.text)
