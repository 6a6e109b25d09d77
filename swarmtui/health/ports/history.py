"""What the kernel has said about a task's TCP ports over time. `verdict` evaluates it.

A task's *declared* ports are the targets of its `ports`, and a Procfile's `PORT`. Its *main* port is the first of them
that it has ever opened. If a Procfile's line has opened none of them, its main ports are those that it chose itself.
A container's port that has listened only on its loopback address gives way to one that callers could reach.
Times are monotonic seconds.
"""

import ipaddress
import math
from collections.abc import Mapping

from msgspec import Struct, field

from swarmtui.health.ports.troubles import (
    LISTEN_TIMEOUT_S,
    declared_ports,
    is_published,
    must_listen,
    must_listen_somewhere,
)
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState

# A port that a program chose itself is a main port if it opened this soon after the start, and stayed open this long.
OWN_PORT_OPENS_WITHIN_S = 60.0
OWN_PORT_STAYS_S = 10.0
EPHEMERAL_PORT_MIN = 32768  # the kernel chooses a port from here on, if a program asks for any

Caller = tuple[str, int]  # the remote address and port of a connection


class Ipv6Listener(Struct, frozen=True):
    """A container's listener on `::`, with none for IPv4 beside it. /proc does not show whether it accepts IPv4 too."""

    inode: int
    passive_opens: int  # how many callers the whole container has let in so far
    sent_resets: int

    def has_only_refused_since(self, earlier: Ipv6Listener) -> bool:
        return self.sent_resets > earlier.sent_resets and self.passive_opens == earlier.passive_opens


class PortFacts(Struct, frozen=True):
    """One port of a task at one moment."""

    address: str = ""  # where it listens, or ""
    is_reachable: bool = False  # whether it listens, and its callers can reach that address
    connections: int = 0  # how many of those that it has accepted are still open
    waiting_callers: frozenset[Caller] = frozenset()  # those that it has not accepted
    holder: str = ""  # describes another program that listens there instead
    ipv6_listener: Ipv6Listener | None = None


class TaskFacts(Struct, frozen=True):
    """A task at one moment. `ports` may leave out the closed ones."""

    ports: Mapping[int, PortFacts] = {}
    may_listen_unseen: bool = False  # for example on a Unix socket
    has_other_listener: bool = False  # on a TCP port that is not declared; a container's loopback does not count


class InheritedAlarm(Struct, frozen=True):
    """What a task must do because its predecessor did not answer."""

    port: int = 0  # the declared port that it must open, or 0 for any
    own_port: int = 0  # the port that its line had chosen. Any TCP port may take its place.


class PortHistory(Struct):
    """One port of a task, up to the last poll."""

    number: int
    facts: PortFacts = PortFacts()
    opened_at: float = math.inf  # when it first listened, at any address
    was_reachable: bool = False
    is_temporary: bool = False  # whether it listened on an ephemeral port of the loopback, as a headless browser does
    listening_since: float = math.inf  # without a break
    listener_lost_at: float = math.inf  # since when it no longer listens, if it was once open
    closed_at: float = math.inf  # since when it is no longer open, if it once was
    is_lasting: bool = False  # whether it has become a main port, although it is not declared
    replies_without_listener: bool = False  # as when a container forwards it by NAT
    has_served: bool = False  # whether its present `ipv6_listener` is known to have had a caller
    is_ipv6_only: bool = False  # whether that listener has refused the engine instead
    turned_away_at: float = -math.inf  # when it last turned a caller away; forgotten once it works
    waiting_since: dict[Caller, float] = field(default_factory=dict)
    stalled_at: float = math.inf  # since when callers have waited, and none has been accepted

    @property
    def has_opened(self) -> bool:
        return self.opened_at < math.inf

    @property
    def is_listening(self) -> bool:
        return self.may_accept and not self.is_ipv6_only

    @property
    def may_accept(self) -> bool:
        """Whether it is sent callers. One that seems to accept only IPv6 is, so that a reply can disprove that."""
        return self.facts.is_reachable or self.replies_without_listener

    @property
    def is_open(self) -> bool:
        """A debugger closes its listener during a session, so an accepted connection counts too."""
        return self.is_listening or bool(self.facts.connections)

    def note_served(self) -> None:
        self.has_served = True
        self.is_ipv6_only = False

    def observe(self, facts: PortFacts, now: float) -> None:
        self._observe_ipv6_listener(facts)
        self.facts = facts
        if facts.address and self.number >= EPHEMERAL_PORT_MIN:
            self.is_temporary = ipaddress.ip_address(facts.address).is_loopback
        if facts.is_reachable or facts.connections:
            self.was_reachable = True
            self.replies_without_listener = False
        if self.is_open or facts.address:
            self.opened_at = min(self.opened_at, now)
        if self.is_open:
            self.closed_at = math.inf
        elif self.was_reachable:
            self.closed_at = min(self.closed_at, now)
        if self.is_listening:
            self.listening_since = min(self.listening_since, now)
            self.listener_lost_at = math.inf
        elif self.was_reachable:
            self.listening_since = math.inf
            self.listener_lost_at = min(self.listener_lost_at, now)
        self._observe_callers(facts.waiting_callers, now)

    def _observe_ipv6_listener(self, facts: PortFacts) -> None:
        before = self.facts.ipv6_listener
        after = facts.ipv6_listener
        if before is None or after is None or before.inode != after.inode:
            self.has_served = False
            self.is_ipv6_only = False
        elif self.facts.connections or self.facts.waiting_callers:
            self.note_served()
        elif self.turned_away_at > -math.inf and not self.has_served and after.has_only_refused_since(before):
            self.is_ipv6_only = True

    def _observe_callers(self, callers: frozenset[Caller], now: float) -> None:
        has_accepted = not callers.issuperset(self.waiting_since)
        if not callers:
            self.stalled_at = math.inf
        elif has_accepted or not self.waiting_since:
            self.stalled_at = now
        self.waiting_since = {caller: self.waiting_since.get(caller, now) for caller in callers}


class TaskHistory:
    """The ports of one task, up to the poll at `polled_at`."""

    def __init__(self, task: Task, now: float) -> None:
        self.task = task
        self.declared = [PortHistory(number) for number in declared_ports(task)]
        self.ports = {port.number: port for port in self.declared}
        self.running_at = math.inf  # when it was first known to run; with a health check, once that had passed
        self.polled_at = -math.inf
        self.is_unknown = False  # whether the last poll could not read its sockets
        self.may_listen_unseen = False
        self.has_other_listener = False
        # What `memory` knows of the earlier tasks with the same settings:
        self.inherited_alarm: InheritedAlarm | None = None
        self.has_opened_before = False  # whether one of them, or this one, has opened a declared port
        self.update(task, now)

    def update(self, task: Task, now: float) -> None:
        self.task = task
        if task.status.state is TaskState.RUNNING:
            self.running_at = min(self.running_at, now)

    @property
    def is_new(self) -> bool:
        """Whether it still had time to open a port at the last poll."""
        return self.has_time_at(self.polled_at)

    def has_time_at(self, now: float) -> bool:
        return now < self.running_at + LISTEN_TIMEOUT_S

    @property
    def has_open_port(self) -> bool:
        return any(port.is_open for port in self.ports.values())

    @property
    def inherited_port(self) -> int:
        return self.inherited_alarm.port if self.inherited_alarm else 0

    @property
    def inherited_own_port(self) -> int:
        return self.inherited_alarm.own_port if self.inherited_alarm else 0

    @property
    def own_ports(self) -> list[PortHistory]:
        """The ports that it chose itself, in order of number."""
        numbers = self.ports.keys() - {port.number for port in self.declared}
        return [self.ports[number] for number in sorted(numbers)]

    @property
    def main_ports(self) -> list[PortHistory]:
        """The ports that decide its verdict. It is enough that one of them is open."""
        skips_loopback = self.task.spec.is_container and any(port.was_reachable for port in self.declared)
        for port in self.declared:
            has_opened = port.was_reachable if skips_loopback else port.has_opened
            if has_opened or port.number == self.inherited_port:
                return [port]
        if lasting := [port for port in self.own_ports if port.is_lasting]:
            return lasting
        if must_listen_somewhere(self.task) and not self.may_listen_unseen:
            return self.own_ports
        return []

    @property
    def early_main_ports(self) -> list[PortHistory]:
        """The main ports that did not open late, as that of a breakpoint does."""
        return [port for port in self.main_ports if self.has_time_at(port.opened_at)]

    @property
    def alarm_for_successor(self) -> InheritedAlarm:
        for port in self.early_main_ports:
            if is_published(self.task, port.number):
                return InheritedAlarm(port=port.number)
            if port.is_lasting:
                return InheritedAlarm(own_port=port.number)
        return self.inherited_alarm or InheritedAlarm()

    def needs_listener(self, port: PortHistory) -> bool:
        """Whether it is a server's main port, which an open connection does not excuse for turning callers away."""
        return must_listen(self.task) and port in self.main_ports

    def observe(self, facts: TaskFacts | None, now: float) -> None:
        """Record a poll. `facts` is None if the task's sockets could not be read."""
        self.polled_at = now
        self.is_unknown = facts is None
        if facts is None:
            return
        self.may_listen_unseen = facts.may_listen_unseen
        self.has_other_listener = facts.has_other_listener
        for number in facts.ports.keys() - self.ports.keys():
            self.ports[number] = PortHistory(number)
        for number, port in self.ports.items():
            port.observe(facts.ports.get(number, PortFacts()), now)
        self._update_own_ports(now)
        for port in self.declared:
            if port.is_listening or (port.is_open and not self.needs_listener(port)):
                port.turned_away_at = -math.inf
        if self.inherited_own_port and self.has_open_port:
            self.inherited_alarm = InheritedAlarm()

    def _update_own_ports(self, now: float) -> None:
        own_ports = self.own_ports
        lasting = [port for port in own_ports if port.is_lasting]
        all_closed_at = max((port.closed_at for port in lasting), default=math.inf)
        for port in own_ports:
            is_early = port.opened_at <= self.running_at + OWN_PORT_OPENS_WITHIN_S
            has_stayed = now >= port.opened_at + OWN_PORT_STAYS_S
            is_replacement = port.opened_at >= all_closed_at  # the program was reloaded with another port
            if port.is_open and not port.is_temporary and (is_replacement or (is_early and has_stayed)):
                port.is_lasting = True
        if self.has_open_port:  # a program may open any number of ports in its life, so forget those that say nothing
            for port in own_ports:
                if not (port.is_open or port.is_lasting):
                    del self.ports[port.number]
