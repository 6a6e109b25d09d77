"""What the kernel has said about a task's TCP ports over time. `port_verdict` judges it.

A task's *declared* ports are the targets of its `ports`, and a Procfile's `PORT`. Its *main* port is the first of them
that it has ever opened. If a Procfile's line has opened none of them, its main ports are those that it chose itself.
Times are monotonic seconds.
"""

from __future__ import annotations

import math
from collections.abc import Mapping

from msgspec import Struct, field

from swarmtui.health.ports import LISTEN_TIMEOUT_S, declared_ports, is_published, must_listen_somewhere
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState

# A port that a program chose itself is a main port if it opened this soon after the start, and stayed open this long.
OWN_PORT_OPENS_WITHIN_S = 60.0
OWN_PORT_STAYS_S = 10.0

Caller = tuple[str, int]  # the remote address and port of a connection


class PortFacts(Struct, frozen=True):
    """One port of a task at one moment."""

    address: str = ""  # where it listens, or ""
    is_reachable: bool = False  # whether it listens, and its callers can reach that address
    has_connection: bool = False  # whether a connection that it has accepted is still open
    waiting_callers: frozenset[Caller] = frozenset()  # those that it has not accepted
    holder: str = ""  # describes another program that listens there instead


class TaskFacts(Struct, frozen=True):
    """A task at one moment. `ports` may leave out the closed ones."""

    ports: Mapping[int, PortFacts] = {}
    may_listen_unseen: bool = False  # for example on a Unix socket


class PortHistory(Struct):
    """One port of a task, up to the last look."""

    number: int
    facts: PortFacts = PortFacts()
    opened_at: float = math.inf  # when it first listened, at any address
    was_reachable: bool = False
    closed_at: float = math.inf  # since when it is no longer open, if it once was
    is_lasting: bool = False  # whether it has become a main port, although it is not declared
    replies_without_listener: bool = False  # as when a container forwards it by NAT
    turned_away_at: float = -math.inf  # when it last turned a caller away; forgotten once it is open
    waiting_since: dict[Caller, float] = field(default_factory=dict)
    stalled_at: float = math.inf  # since when callers have waited, and none has been accepted

    @property
    def has_opened(self) -> bool:
        return self.opened_at < math.inf

    @property
    def is_listening(self) -> bool:
        return self.facts.is_reachable or self.replies_without_listener

    @property
    def is_open(self) -> bool:
        """A debugger closes its listener during a session, so an accepted connection counts too."""
        return self.is_listening or self.facts.has_connection

    def observe(self, facts: PortFacts, now: float) -> None:
        self.facts = facts
        if facts.is_reachable or facts.has_connection:
            self.was_reachable = True
            self.replies_without_listener = False
        if self.is_open or facts.address:
            self.opened_at = min(self.opened_at, now)
        if self.is_open:
            self.closed_at = math.inf
            self.turned_away_at = -math.inf
        elif self.was_reachable:
            self.closed_at = min(self.closed_at, now)
        self._observe_callers(facts.waiting_callers, now)

    def _observe_callers(self, callers: frozenset[Caller], now: float) -> None:
        has_accepted = not callers.issuperset(self.waiting_since)
        if not callers:
            self.stalled_at = math.inf
        elif has_accepted or not self.waiting_since:
            self.stalled_at = now
        self.waiting_since = {caller: self.waiting_since.get(caller, now) for caller in callers}


class TaskHistory:
    """The ports of one task, up to the look at `looked_at`."""

    def __init__(self, task: Task, now: float) -> None:
        self.task = task
        self.declared = [PortHistory(number) for number in declared_ports(task)]
        self.ports = {port.number: port for port in self.declared}
        self.running_at = math.inf  # when it was first known to run; with a health check, once that had passed
        self.looked_at = -math.inf
        self.is_unknown = False  # whether the last look could not read its sockets
        self.may_listen_unseen = False
        self.follows_silent_task = False  # its predecessor did not answer, so neither does its service until it listens
        self.inherited_port = 0  # the `port_for_successor` of that predecessor
        self.program_has_listened = False  # a task with the same command and ports has opened a declared port
        self.update(task, now)

    def update(self, task: Task, now: float) -> None:
        self.task = task
        if task.status.state is TaskState.RUNNING:
            self.running_at = min(self.running_at, now)

    @property
    def is_new(self) -> bool:
        """Whether it still had time to open a port at the last look."""
        return self.has_time_at(self.looked_at)

    def has_time_at(self, now: float) -> bool:
        return now < self.running_at + LISTEN_TIMEOUT_S

    @property
    def has_open_port(self) -> bool:
        return any(port.is_open for port in self.ports.values())

    @property
    def own_ports(self) -> list[PortHistory]:
        """The ports that it chose itself, in order of number."""
        numbers = self.ports.keys() - {port.number for port in self.declared}
        return [self.ports[number] for number in sorted(numbers)]

    @property
    def main_ports(self) -> list[PortHistory]:
        """The ports that it is judged by. It is enough that one of them is open."""
        for port in self.declared:
            if port.has_opened or port.number == self.inherited_port:
                return [port]
        if lasting := [port for port in self.own_ports if port.is_lasting]:
            return lasting
        if must_listen_somewhere(self.task) and not self.may_listen_unseen:
            return self.own_ports
        return []

    @property
    def port_for_successor(self) -> int:
        """Its main port, if that is a fixed target and did not open late, as that of a breakpoint does. Else 0."""
        for port in self.main_ports:
            if is_published(self.task, port.number) and self.has_time_at(port.opened_at):
                return port.number
        return self.inherited_port

    def observe(self, facts: TaskFacts | None, now: float) -> None:
        """Record a look. `facts` is None if the task's sockets could not be read."""
        self.looked_at = now
        self.is_unknown = facts is None
        if facts is None:
            return
        self.may_listen_unseen = facts.may_listen_unseen
        for number in facts.ports.keys() - self.ports.keys():
            self.ports[number] = PortHistory(number)
        for number, port in self.ports.items():
            port.observe(facts.ports.get(number, PortFacts()), now)
        self._update_own_ports(now)

    def _update_own_ports(self, now: float) -> None:
        own_ports = self.own_ports
        lasting = [port for port in own_ports if port.is_lasting]
        all_closed_at = max((port.closed_at for port in lasting), default=math.inf)
        for port in own_ports:
            is_early = port.opened_at <= self.running_at + OWN_PORT_OPENS_WITHIN_S
            has_stayed = now >= port.opened_at + OWN_PORT_STAYS_S
            is_replacement = port.opened_at >= all_closed_at  # the program was reloaded with another port
            if port.is_open and (is_replacement or (is_early and has_stayed)):
                port.is_lasting = True
        if self.has_open_port:  # a program may open any number of ports in its life, so forget those that say nothing
            for port in own_ports:
                if not (port.is_open or port.is_lasting):
                    del self.ports[port.number]
