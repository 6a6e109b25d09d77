"""The status objects and errors of the fake cluster."""

from __future__ import annotations

from typing import Any

import attrs

from swarmtui.client.errors import Conflict, Refused
from swarmtui.objects.manifest import NodeEntry
from swarmtui.objects.states import NodeRole
from swarmtui.util.errors import ExpectedError

NOW = 1_700_000_000.0


class FakeRefused(Refused):
    def __init__(self, text: str, rule: str = "") -> None:
        Refused.__init__(self, rule, text)


class FakeConflict(FakeRefused, Conflict):
    """A version conflict, as the client raises it."""


class FakeUnknown(ExpectedError):
    exit_code = 3


class FakeNoQuorum(ExpectedError):
    exit_code = 4


@attrs.define
class Quorum:
    voters: int = 3
    needed: int = 2
    reachable: int = 3
    held: bool = True
    known: bool = True


@attrs.define
class NodeRow:
    name: str
    id: str
    address: str
    pid: int | None
    role: str
    state: str
    term: int | None
    commit: int | None
    applied: int | None
    last: int | None
    availability: str
    status: str
    disk: str = ""
    why: str = ""


@attrs.define
class ServiceRow:
    name: str
    running: int
    wanted: int
    stopped: bool = False
    completed: int = 0
    job: str = ""


@attrs.define
class Status:
    cluster: str
    name: str
    term: int
    leader: str | None
    quorum: Quorum
    stale: bool
    nodes: list[NodeRow]
    services: list[ServiceRow]
    tasks: dict[str, int]
    faults: list[Any]
    ports: tuple[str, ...] = ()


def entry(number: int, role: NodeRole = NodeRole.MANAGER) -> NodeEntry:
    return NodeEntry(
        id=f"node{number}".ljust(25, "0"),
        name=f"n{number}",
        role=role,
        address=f"127.0.0.1:{7100 + number}",
        labels={"zone": "abc"[(number - 1) % 3]},
    )
