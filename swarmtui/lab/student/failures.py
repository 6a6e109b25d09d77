"""The ways in which a student's code can fail."""

import enum
from typing import NamedTuple


class FailureKind(enum.StrEnum):
    ELECTION_SAFETY = "Election Safety"
    LEADER_APPEND_ONLY = "Leader Append-Only"
    LOG_MATCHING = "Log Matching"
    LEADER_COMPLETENESS = "Leader Completeness"
    STATE_MACHINE_SAFETY = "State Machine Safety"
    EXACTLY_ONCE = "Exactly Once"
    LINEARIZABILITY = "Linearizability"
    WRONG_SNAPSHOT = "Wrong snapshot"
    NO_PROGRESS = "No progress"
    EXCEPTION = "Exception"
    NOT_WRITTEN = "Not written yet"
    WRONG_TYPE = "Wrong type"
    ENDLESS_LOOP = "Endless loop"
    FLOOD = "Too many messages"
    SHARED_STATE = "Shared state"
    NOT_REPEATABLE = "Runs do not repeat"
    NO_RESULT = "No result"
    DOES_NOT_LOAD = "Does not load"


PROPERTIES = {
    FailureKind.ELECTION_SAFETY: "At most one leader can be elected in a term.",
    FailureKind.LEADER_APPEND_ONLY: "A leader never overwrites or deletes entries in its log.",
    FailureKind.LOG_MATCHING: "If two logs have an entry with the same index and term, they are equal up to there.",
    FailureKind.LEADER_COMPLETENESS: "A committed entry is in the logs of the leaders of all later terms.",
    FailureKind.STATE_MACHINE_SAFETY: "All nodes apply the same commands in the same order.",
}
"""What each property of the paper's Figure 3 requires."""

CLIENT_PROPERTIES = {
    FailureKind.EXACTLY_ONCE: "A request takes effect once, however often it is sent.",
    FailureKind.LINEARIZABILITY: "Each request takes effect at one moment between its sending and its answer.",
}
"""What section 8 requires."""

FOUND_AFTER_HANDLER = frozenset({*PROPERTIES, *CLIENT_PROPERTIES, FailureKind.WRONG_SNAPSHOT})
"""The failures that do not stop a handler halfway."""


class CodeLine(NamedTuple):
    """A line of the student's file."""

    number: int
    function: str
    text: str


class Failure(NamedTuple):
    """What has gone wrong. `traceback` has only lines of the student's file, the innermost last."""

    kind: FailureKind
    detail: str
    traceback: tuple[CodeLine, ...] = ()


class Failed(Exception):
    """Ends a run, or the loading of a file."""

    def __init__(self, kind: FailureKind, detail: str, traceback: tuple[CodeLine, ...] = ()) -> None:
        super().__init__(f"{kind}: {detail}")
        self.failure = Failure(kind, detail, traceback)


class Interruption(BaseException):
    """Stops the student's code from inside. It is no `Exception`, so that their `except Exception` lets it pass.

    `predicate` is a sentence without its subject, which is the node.
    """

    def __init__(self, kind: FailureKind, predicate: str) -> None:
        super().__init__(predicate)
        self.kind = kind
        self.predicate = predicate
