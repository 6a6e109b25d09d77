"""The lab's client: its requests and their outcomes."""

from __future__ import annotations

import enum
import math

import attrs

from swarmtui.lab.node import INITIAL_VALUE
from swarmtui.sim.checkers.history import Ending, Kind, Operation
from swarmtui.sim.checkers.linearizability import Verdict, check_key_history


class Outcome(enum.StrEnum):
    PENDING = "pending"
    ACKNOWLEDGED = "acknowledged"
    ANSWERED = "answered"
    REFUSED = "refused"
    UNKNOWN = "outcome unknown"


@attrs.define
class Request:
    """A client's write or read, and its outcome.

    For a write, `index` and `term` identify its log entry. A read is stale if it returns a write from before index
    `floor`. `harm` is set by the judge if the outcome violates a guarantee. `began` and `ended` give the order of
    all requests and responses.
    """

    node: str
    is_write: bool
    value: str = ""
    outcome: Outcome = Outcome.PENDING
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
        return f"x={self.value}" if self.outcome is Outcome.ANSWERED else self.outcome.value

    @property
    def operation(self) -> Operation:
        return Operation(
            client=self.node,
            key="x",
            kind=Kind.PUT if self.is_write else Kind.GET,
            began=self.began,
            ended=self.ended,
            ending=Ending.UNKNOWN if self.ended == math.inf else Ending.DONE,
            value=self.value.encode(),
        )


class Client:
    """The list of requests. A request's ticket is its position in `requests`."""

    def __init__(self) -> None:
        self.requests: list[Request] = []
        self.last_acknowledged: Request | None = None
        self._writes = self._clock = 0
        self._appended: dict[tuple[str, int], list[Request]] = {}  # by node and index

    def add(self, request: Request) -> int:
        self._clock += 1
        request.began = self._clock
        self.requests.append(request)
        self._writes += request.is_write
        return len(self.requests) - 1

    def record_response(self, request: Request, outcome: Outcome) -> None:
        self._clock += 1
        request.outcome, request.ended = outcome, self._clock

    def saw_impossible_values(self) -> bool:
        """Whether no order of the requests explains the values that were read: the history is not linearizable."""
        initial = Request("", True, INITIAL_VALUE, Outcome.ACKNOWLEDGED, began=-1, ended=0)
        history = [request.operation for request in (initial, *self.requests) if request.outcome is not Outcome.REFUSED]
        return check_key_history(history).verdict is Verdict.VIOLATED

    def next_value(self) -> str:
        return str(1 + self._writes)

    def record_log_entry(self, ticket: int, index: int, term: int) -> None:
        write = self.requests[ticket]
        write.index, write.term = index, term
        self._appended.setdefault((write.node, index), []).append(write)

    def pop_pending_writes(self, node: str, index: int) -> list[Request]:
        """Remove and return the pending writes that `node` appended at `index`."""
        return [write for write in self._appended.pop((node, index), ()) if write.outcome is Outcome.PENDING]

    def requests_with_outcome(self, outcome: Outcome) -> list[Request]:
        return [request for request in self.requests if request.outcome is outcome]

    def pending_requests(self, node: str) -> list[Request]:
        return [request for request in self.requests_with_outcome(Outcome.PENDING) if request.node == node]
