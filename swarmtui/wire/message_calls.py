"""The call with which the console watches a manager's Raft messages, and its answers."""

import enum

import attrs
from msgspec import Struct

from swarmtui.objects.entry_contents import KeyChange


class WatchMessages(Struct, frozen=True):
    """Request a stream of MessageReports from a manager. They are no events, and enter no journal."""


class MessageKind(enum.StrEnum):
    PRE_VOTE = "pre-vote"
    PRE_VOTE_REPLY = "pre-vote-reply"
    VOTE = "vote"
    VOTE_REPLY = "vote-reply"
    APPEND = "append"
    APPEND_REPLY = "append-reply"
    SNAPSHOT = "snapshot"
    SNAPSHOT_REPLY = "snapshot-reply"  # only the one that says that the snapshot is installed
    TIMEOUT_NOW = "timeout-now"


@attrs.frozen
class CarriedEntry:
    """An entry in an AppendEntries that writes to keys, or begins a term."""

    index: int
    changes: tuple[KeyChange, ...] = ()
    begins_term: bool = False


@attrs.frozen
class MessageReport:
    """A message that the reporting manager has sent to the node with the ID `peer` or, with `is_arrival`, got from it.

    The sender's and the receiver's reports have the same `serial`, which is 0 if the sender does not report it.
    An AppendEntries has the entries `first` to `last`. In a reply or a snapshot, `last` is the last index stored.
    """

    time: float
    peer: str
    kind: str  # a MessageKind, or one that a newer version has added
    term: int
    serial: int = 0
    is_arrival: bool = False
    is_dropped: bool = False  # by a fault, or for lack of a connection
    delay_s: float = 0.0  # the longest time for which the sender holds it back, in real seconds
    is_refusal: bool = False
    first: int = 0
    last: int = 0
    commit: int = 0
    entries: tuple[CarriedEntry, ...] = ()  # among its last few


@attrs.frozen
class MessageReports:
    """The latest reports, and the manager's state after them. `omitted` counts further messages up to `time`.

    `voters` and `outgoing` are the names in the two halves of its configuration. The latter is empty unless that is
    joint.
    """

    time: float
    reports: tuple[MessageReport, ...]
    term: int
    commit: int
    voters: tuple[str, ...]
    outgoing: tuple[str, ...] = ()
    omitted: int = 0
