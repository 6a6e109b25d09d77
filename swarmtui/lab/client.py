"""The lab's client: its requests and their outcomes."""

from __future__ import annotations

import enum

import attrs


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
    `floor`. `harm` is set by the judge if the outcome violates a guarantee.
    """

    node: str
    is_write: bool
    value: str = ""
    outcome: Outcome = Outcome.PENDING
    index: int = 0
    term: int = 0
    floor: int = 0
    harm: str = ""

    @property
    def action(self) -> str:
        return f"write x={self.value} to {self.node}" if self.is_write else f"read from {self.node}"

    @property
    def result(self) -> str:
        return f"x={self.value}" if self.outcome is Outcome.ANSWERED else self.outcome.value


class Client:
    """The list of requests. A request's ticket is its position in `requests`."""

    def __init__(self) -> None:
        self.requests: list[Request] = []
        self.last_acknowledged: Request | None = None
        self._writes = 0
        self._appended: dict[tuple[str, int], list[Request]] = {}  # by node and index

    def add(self, request: Request) -> int:
        self.requests.append(request)
        self._writes += request.is_write
        return len(self.requests) - 1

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
