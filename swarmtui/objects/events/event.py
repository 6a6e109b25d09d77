"""Defines the event record shared by logs, the console and `swarmtui events`."""

import enum
from collections.abc import Mapping
from typing import Any

import attrs

KEPT_S = 600.0  # a journal keeps events for at least this long, unless it is full
YOU = "you"  # the source of events that the user caused, such as faults


class EventKind(enum.StrEnum):
    ELECTION = "election"  # timeouts, campaigns, votes, wins, losses and step-downs, each with its cause
    RAFT = "raft"  # compaction, snapshots and leadership transfer
    NODE = "node"  # registration, and changes of state or availability
    SERVICE = "service"  # created, updated, removed, scaled
    TASK = "task"  # every state change
    LOCK = "lock"  # expired leases, whose keys were deleted
    FAULT = "fault"  # faults that the user injected or healed
    REFUSED = "refused"  # rejected connections, input and requests, with the reason
    GAP = "gap"  # the machine was suspended, or an observer missed events
    HOST = "host"  # the host process started a node or saw it exit
    SECRET = "secret"  # created, updated, removed
    CONFIG = "config"


EVENT_KINDS = tuple(kind.value for kind in EventKind)
"""The kinds of events, by which they can be filtered."""


@attrs.frozen
class Event:
    """An event, exactly as `swarmtui events --format json` prints it. `text` is the human-readable line.

    Each node numbers its events (`seq`) from startup. An event of kind `gap` reports any that were dropped.
    `events.data` declares what `data` holds.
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
