"""Defines the event record shared by logs, the console and `swarmtui events`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Protocol

import attrs

KEPT_S = 600.0  # a journal keeps events for at least this long, unless it is full

EVENT_KINDS = (
    "election",  # timeouts, campaigns, votes, wins, losses and step-downs, each with its cause
    "raft",  # compaction, snapshots and leadership transfer
    "node",  # registration, and changes of state or availability
    "service",  # created, updated, removed, scaled
    "task",  # every state change
    "lock",  # expired leases, whose keys were deleted
    "fault",  # faults that the user injected or healed
    "refused",  # rejected connections, input and requests, with the reason
    "gap",  # the machine was suspended, or an observer missed events
    "host",  # the host process started a node or saw it exit
)
"""The kinds of events, by which they can be filtered."""


@attrs.frozen
class Event:
    """An event, exactly as `swarmtui events --format json` prints it. `text` is the human-readable line.

    Each node numbers its events (`seq`) from startup. An event of kind `gap` reports any that were dropped.
    """

    time: float
    node: str
    seq: int
    kind: str
    text: str
    term: int = 0
    index: int = 0
    object: str = ""
    data: Mapping[str, Any] = attrs.field(factory=dict)


class Narrate(Protocol):
    """A callback that emits an event: its kind, its text, the ID of the object concerned, and structured data."""

    def __call__(
        self,
        kind: str,
        text: str,
        *,
        object: str = "",  # noqa: A002  # the field's name in an event
        data: Mapping[str, Any] | None = None,
    ) -> None: ...
