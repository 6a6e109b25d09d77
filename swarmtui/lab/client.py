"""The lab's client: the requests it has made and what it has been told."""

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
    """A write or a read. `index` and `term` identify a write's entry; a read must see the write at index `floor`."""

    node: str
    is_write: bool
    value: str = ""
    outcome: Outcome = Outcome.PENDING
    index: int = 0
    term: int = 0
    floor: int = 0

    def __str__(self) -> str:
        action = f"write x={self.value} to" if self.is_write else "read from"
        result = f"x={self.value}" if self.outcome is Outcome.ANSWERED else self.outcome
        return f"{action} {self.node}: {result}"


class Client:
    """A request's ticket is its position in `requests`."""

    def __init__(self) -> None:
        self.requests: list[Request] = []

    def add(self, request: Request) -> int:
        self.requests.append(request)
        return len(self.requests) - 1

    def next_value(self) -> str:
        return str(1 + sum(request.is_write for request in self.requests))

    def with_outcome(self, outcome: Outcome) -> list[Request]:
        return [request for request in self.requests if request.outcome is outcome]

    def waiting_for(self, node: str) -> list[Request]:
        return [request for request in self.with_outcome(Outcome.PENDING) if request.node == node]
