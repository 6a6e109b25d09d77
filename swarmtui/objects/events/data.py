"""Declares the data of each event, for the code that emits it and the code that reads it.

An emitter passes one of these classes, as in `data=TaskSignal(signal="kill", task="web.1")`. A reader gets it back with
`TaskSignal.from_event(event)`. Journals and recordings store the names, so they never change.

A field that holds a value of an enum is a `str`, because a newer version may send a value that this one does not know.

To add an event:

1. Declare its data as a subclass of `EventData`. If code will read it, set `KEY` to a field that identifies it.
   A field that is added later needs a default, because older events lack it.
2. Emit it, as in `events.emit(EventKind.HOST, text, data=PortNotice(port=80))`. A control loop returns a `Narration`.
3. Read it with the class's `from_event`. Never read `Event.data` by key.

The layers keep `raft/` and `objects/` apart, so the Raft core declares its events in `raft/notes.py`, and they are
declared here again. If you add a field to `NoteOperands`, add it to `RaftNote` too. If code outside `raft/` looks for a
note, add it to `EventName`. mypy and `tests/objects/test_event_data.py` check that both sides agree.
"""

import enum
from typing import Any, ClassVar, Protocol, Self

import msgspec
from msgspec import UNSET, Struct, UnsetType

from swarmtui.objects.entry_contents import EntryContents
from swarmtui.objects.events.event import Event, EventKind


class EventData(Struct, omit_defaults=True, kw_only=True):
    """The typed form of `Event.data`, which has only the fields that differ from their defaults.

    A class that is read says how to recognize its events: they have the field `KEY`, and the kind `KIND` if it is set.
    """

    KEY: ClassVar[str]
    KIND: ClassVar[EventKind | None] = None

    derived: bool = False  # whether the event was found by comparing two polls of a Docker swarm

    @classmethod
    def from_event(cls, event: Event) -> Self | None:
        """Return the event's data, or None if it is of another class or malformed. Unknown fields are ignored."""
        if cls.KEY not in event.data or cls.KIND not in (None, event.kind):
            return None
        try:
            return msgspec.convert(event.data, cls)
        except msgspec.ValidationError:
            return None

    def as_dict(self) -> dict[str, Any]:
        fields: dict[str, Any] = msgspec.to_builtins(self)
        return fields

    def is_all_of(self, event: Event) -> bool:
        """Whether the event has no data but this."""
        return self.as_dict() == event.data


class Narrate(Protocol):
    """A callback that emits an event: its kind, its text, the ID of the object concerned, and structured data."""

    def __call__(
        self,
        kind: EventKind,
        text: str,
        *,
        object: str = "",  # noqa: A002  # the field's name in an event
        data: EventData | None = None,
    ) -> None: ...


# ---- names ----


class EventName(enum.StrEnum):
    """The values of `what` and `milestone`, which tell the events of one kind apart."""

    # The notes of `raft.notes` that a reader asks for. The layers forbid importing them, so a test compares the two.
    PRE_VOTE_ASKED_AGAIN = "pre-vote asked again"
    PRE_VOTE_GRANTED = "pre-vote granted"
    PRE_VOTE_REFUSED = "pre-vote refused"
    VOTE_GRANTED = "vote granted"
    VOTE_REFUSED = "vote refused"
    APPEND_REFUSED = "append refused"
    HEARS_NO_MAJORITY = "hears no majority"
    HEARS_A_MAJORITY_AGAIN = "hears a majority again"
    SNAPSHOT_BEGUN = "snapshot begun"
    SNAPSHOT_RECEIVED = "snapshot received"
    SNAPSHOT_REFUSED = "snapshot refused"
    TRANSFER_BEGUN = "transfer begun"
    TRANSFER_GIVEN_UP = "transfer given up"
    MEMBERS = "members"
    PROMOTED = "promoted"
    GAP = "gap"

    # From the node and the host.
    SNAPSHOT_TAKEN = "snapshot taken"
    SNAPSHOT_INSTALLED = "snapshot installed"
    LEADING = "leading"
    WRITE_REFUSED = "write"
    READ_REFUSED = "read"
    TRANSFER_REFUSED = "transfer"
    SHUTDOWN = "shutdown"


class RaftRole(enum.StrEnum):
    """The roles of `raft.effects`."""

    FOLLOWER = "follower"
    PRE_CANDIDATE = "pre-candidate"
    CANDIDATE = "candidate"
    LEADER = "leader"
    LEARNER = "learner"


class ReasonCode(enum.StrEnum):
    """The rules of `raft.reasons` that a reader asks for."""

    GENESIS = "genesis"
    ONLY_VOTER = "only-voter"
    TIMER = "timer"
    DIAL_REFUSED = "dial-refused"
    TRANSFER_ASKED = "transfer-asked"
    LEADER_HEARD = "leader-heard"
    NEWER_TERM = "newer-term"
    CONTACT_LOST = "contact-lost"
    LIVING_LEADER = "living-leader"
    OLD_TERM = "old-term"
    LOG_BEHIND = "log-behind"
    CONFLICT = "conflict"


# ---- Raft ----


class Reason(EventData, kw_only=True):
    """The fields of an event that give one of the reasons in `raft.reasons`."""

    KEY = "rule"

    rule: str = ""
    operands: dict[str, Any] | None = None  # durations end in `_ms`, and are measured at normal speed
    pace: float | None = None  # the factor of slow motion


class Operands(Struct, frozen=True):
    """The operands of a reason that a reader asks for."""

    timer_ms: float = 0
    forced: bool = False  # whether the timeout command expired the timer
    leader: str | None = None
    of: str = ""  # the node from which a newer term was learned
    asked: int = 0  # the term of the refused request
    vote: str = ""  # the node that already has this node's vote
    here: int | None = None  # the term of this node's conflicting entry, or 0 if it has none
    my_term: int = 0  # of the voter's last entry
    its_term: int = 0  # of the candidate's last entry


class RoleChange(Reason):
    """A manager's role, term or leader changed."""

    KEY = "role"
    KIND = EventKind.ELECTION

    role: str  # a RaftRole
    leader: str | None = None  # its ID, or "" if it is unknown
    cause: str = ""  # the reason as text


class Win(RoleChange, kw_only=True):
    """A manager became the leader. Older versions report only a `RoleChange`."""

    KEY = "votes"

    votes: list[str]
    voters: list[str] = []


class RaftNote(Reason):
    """A note of the Raft core, such as a vote. `raft.notes` lists the notes and explains their fields."""

    KEY = "what"

    what: str
    to: str = ""
    by: str = ""
    asked: int | None = None
    index: int | None = None
    needs: int | None = None
    size_bytes: int | None = None
    kept: int | None = None
    after: int | None = None
    last: int | None = None
    who: str = ""
    of: str = ""
    target: str = ""
    configuration: str | None = None
    since: int | None = None
    kind: str = ""
    source: str = ""
    dropped: bool = False  # set by the console, on an answer that a fault dropped


class Truncation(EventData):
    """A follower discarded its entries from `after` + 1 to `last`."""

    KEY = "after"

    what: str
    after: int
    last: int
    entries: list[tuple[int, int, str]] = []  # the index, term and text of the first few
    contents: list[EntryContents] = []  # of the same entries; empty before 0.20


class NewSnapshot(EventData):
    KEY = "first"

    what: str
    bytes: int | None = None
    first: int | None = None  # the first index that stays in the log


class Milestone(EventData):
    milestone: EventName


class Named(EventData):
    """An event that has only a name."""

    what: EventName


class RaftRefusal(Reason):
    what: str  # the request, or the message and its sender
    untold: int  # how many more were refused for this reason since the last event


# ---- the leader ----


class RecordChange(EventData):
    """A node, service, task, secret or config changed."""

    KEY = "name"

    name: str
    availability: str = ""  # a node's, if it changed
    recorded: str = ""  # a task's state
    update: str = ""  # the UpdateState of a service, if only its update's status changed
    brief: str = ""  # the event's text for a narrow column, if it differs
    changes: list[str] = []  # what a service's tasks get anew, in words, as from `objects.comparing.release_changes`


class Assignment(EventData):
    """The scheduler assigned tasks of the service `name` to nodes."""

    KEY = "had"

    name: str
    tasks: list[str]
    had: list[int]  # two numbers for each task: its node's tasks of this service, and all its node's tasks


class Replacement(EventData):
    """The leader decided whether to replace the task `name`, or ended the rebalance of the service `name`."""

    KEY = "cause"

    name: str
    service: str | None = None
    node: str | None = None
    cause: str = ""  # the value of a ReplacementCause, or "rebalanced"


class TaskUpdate(EventData):
    """An update created the event's task in the slot `name`."""

    KEY = "replaces"

    name: str
    service: str
    replaces: str  # the old task's ID


class Eviction(EventData):
    name: str
    node: str


class MemberChange(EventData):
    """A step in a node's promotion or demotion."""

    KEY = "member"
    KIND = EventKind.NODE

    address: str | None = None
    member: str | None = None
    role: str | None = None
    rule: str | None = None
    reason: str | None = None


class SessionRefusal(EventData):
    via: str


# ---- every node ----


class TaskReport(EventData):
    """A task's own node, or a Docker swarm, reports its state. Older nodes send nothing after `exit_code`."""

    KEY = "state"
    KIND = EventKind.TASK

    state: str
    pid: int | UnsetType | None = UNSET
    exit_code: int | UnsetType | None = UNSET
    error: str | None = None
    end_cause: str | None = None
    detail: str | None = None
    by_user: bool | None = None


class TaskSignal(EventData):
    """The user killed, stopped, paused or resumed one task."""

    KEY = "task"
    KIND = EventKind.FAULT

    signal: str = ""
    task: str = ""


class StrayProcesses(EventData):
    pids: list[int]


class InputRefusal(EventData):
    rule: str
    address: str | None = None


class Suspension(EventData):
    seconds: float


class MissedEvents(EventData):
    missed: int


# ---- the host ----


class FaultAction(enum.StrEnum):
    BEGIN = "begin"
    CHANGE = "change"
    END = "end"


class HostFault(EventData):
    """A fault began, changed or ended. Older versions give `sides` and `blocks` only in the event's text."""

    KEY = "id"
    KIND = EventKind.FAULT

    action: str  # a FaultAction
    id: int
    kind: str  # a FaultKind
    nodes: list[str]
    until: float | UnsetType | None = UNSET
    order: str = ""  # shared by the faults of one command
    sides: list[list[str]] | None = None  # of a partition
    blocks: list[tuple[str, str]] | None = None  # each (source, target) between which a cut drops messages
    services: list[list[str]] | None = None  # the sides of a fault between services


class FaultWarning(EventData):
    fault: int


class PowerChange(EventData):
    """A node's process started, ended, paused or resumed."""

    KEY = "power"
    KIND = EventKind.HOST

    node: str
    power: str  # a Power
    pid: int | None = None
    status: int | UnsetType | None = UNSET


class NodeRemoval(EventData):
    node: str


class NodeRoleChange(EventData):
    role: str
    member: str


class PortNotice(EventData):
    port: int


class HostStart(EventData):
    pid: int


# ---- single fields ----
# The console reads these of thousands of events for a frame, so they build no class.


def event_name(event: Event) -> str:
    """Return the event's `EventName`, or "" if it has none."""
    return str(event.data.get("what") or event.data.get("milestone") or "")


def new_role(event: Event) -> str:
    """Return the `RaftRole` that the node entered, or "" if the event is not a role change."""
    return str(event.data["role"]) if "role" in event.data and event.kind == EventKind.ELECTION else ""


def reason_code(event: Event) -> str:
    """Return the event's `ReasonCode`, or "" if it gives no reason."""
    return str(event.data.get("rule") or "")


def reported_state(event: Event) -> str:
    """Return the state in a `TaskReport`, or ""."""
    return str(event.data.get("state") or "")


def recorded_state(event: Event) -> str:
    """Return the task's state in a `RecordChange`, or ""."""
    return str(event.data.get("recorded") or "")


def recorded_brief(event: Event) -> str:
    """Return the brief text in a `RecordChange`, or ""."""
    return str(event.data.get("brief") or "")


def is_derived(event: Event) -> bool:
    return bool(event.data.get("derived"))
