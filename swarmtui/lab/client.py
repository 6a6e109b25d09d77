"""The lab's client: its requests and their outcomes."""

import enum
import math

import attrs

from swarmtui.lab.node import INITIAL_VALUE
from swarmtui.sim.checkers.history import Operation, OperationEnding, OperationKind
from swarmtui.sim.checkers.linearizability import LinearizabilityVerdict, check_key_history


class RequestOutcome(enum.StrEnum):
    PENDING = "pending"
    ACKNOWLEDGED = "acknowledged"
    ANSWERED = "answered"
    REFUSED = "refused"
    UNKNOWN = "outcome unknown"


@attrs.define
class LabRequest:
    """A client's write or read, and its outcome.

    For a write, `index` and `term` identify its log entry. For a read, `floor` is the index of the last write that was
    acknowledged before it began, so it is stale if it returns an earlier write. If the outcome violates a guarantee,
    the judge sets `harm` to the words that the screen adds to it. `began` and `ended` are readings of a counter that
    orders all requests and responses.
    """

    node: str
    is_write: bool
    value: str = ""
    outcome: RequestOutcome = RequestOutcome.PENDING
    index: int = 0
    term: int = 0
    floor: int = 0
    harm: str = ""
    began: float = 0
    ended: float = math.inf

    @property
    def action(self) -> str:
        return f"write x={self.value} to {self.node}" if self.is_write else f"read from {self.node}"

    @property
    def result(self) -> str:
        return f"x={self.value}" if self.outcome is RequestOutcome.ANSWERED else self.outcome.value

    @property
    def operation(self) -> Operation:
        """The request in the form that the linearizability checker takes."""
        return Operation(
            client=self.node,
            key="x",
            kind=OperationKind.PUT if self.is_write else OperationKind.GET,
            began=self.began,
            ended=self.ended,
            ending=OperationEnding.UNKNOWN if self.ended == math.inf else OperationEnding.DONE,
            value=self.value.encode(),
        )


class LabClient:
    """The list of requests. A request's ticket is its position in `requests`."""

    def __init__(self) -> None:
        self.requests: list[LabRequest] = []
        self.last_acknowledged: LabRequest | None = None
        self._writes = self._clock = 0
        self._appended: dict[tuple[str, int], list[LabRequest]] = {}  # by node and index

    def add(self, request: LabRequest) -> int:
        """Record a new request and return its ticket."""
        self._clock += 1
        request.began = self._clock
        self.requests.append(request)
        if request.is_write:
            self._writes += 1
        return len(self.requests) - 1

    def record_response(self, request: LabRequest, outcome: RequestOutcome) -> None:
        self._clock += 1
        request.outcome = outcome
        request.ended = self._clock

    def saw_impossible_values(self) -> bool:
        """Whether no order of the requests explains the values that were read: the history is not linearizable."""
        initial = LabRequest("", True, INITIAL_VALUE, RequestOutcome.ACKNOWLEDGED, began=-1, ended=0)
        history = [
            request.operation for request in (initial, *self.requests) if request.outcome is not RequestOutcome.REFUSED
        ]
        return check_key_history(history).verdict is LinearizabilityVerdict.VIOLATED

    def next_value(self) -> str:
        """Return the value for a write whose move names none: 1 for the first write, 2 for the second, and so on."""
        return str(1 + self._writes)

    def record_log_entry(self, ticket: int, index: int, term: int) -> None:
        write = self.requests[ticket]
        write.index = index
        write.term = term
        self._appended.setdefault((write.node, index), []).append(write)

    def pop_pending_writes(self, node: str, index: int) -> list[LabRequest]:
        """Remove and return the pending writes that `node` appended at `index`."""
        return [write for write in self._appended.pop((node, index), ()) if write.outcome is RequestOutcome.PENDING]

    def requests_with_outcome(self, outcome: RequestOutcome) -> list[LabRequest]:
        return [request for request in self.requests if request.outcome is outcome]

    def pending_requests(self, node: str) -> list[LabRequest]:
        return [request for request in self.requests_with_outcome(RequestOutcome.PENDING) if request.node == node]
