"""Finds the ports of a task that have closed, or that listen only where their callers cannot reach them.

One rule serves all tasks, whatever their names and the order of their ports. It covers the declared ports, and those
that a Procfile's line chose itself and kept. A port in the ephemeral range may be the kernel's choice, so it counts
only if the line has its number. `notes` words the result for users.
"""

import re
from collections.abc import Iterator

from msgspec import Struct

from swarmtui.health.ports.history import EPHEMERAL_PORT_MIN, OWN_PORT_STAYS_S, PortHistory, TaskHistory
from swarmtui.health.ports.troubles import RELOAD_S
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.wire.host_calls import PortNote


class _Outage(Struct, frozen=True):
    since: float  # in monotonic seconds
    since_epoch: float
    unreachable_address: str = ""  # "" if there is no listener


class PortOutages:
    """The ports that have had a listener, in the task of `history` or an earlier one.

    Each `now` is in monotonic seconds, and each `wall` is the same moment in seconds since the epoch.
    """

    def __init__(self, history: TaskHistory) -> None:
        self._history = history
        self._declared = {port.number for port in history.declared}
        self._numbers_in_line = set(re.findall("[0-9]+", " ".join(history.task.spec.container_spec.args)))
        self._by_port: dict[int, _Outage | None] = {}  # None while it listens

    def inherit(self, earlier: PortOutages, now: float, wall: float) -> None:
        """Take over the ports that are still declared, and those that the line chose in the same slot."""
        is_same_slot = earlier._history.task.name == self._history.task.name
        for number, outage in earlier._by_port.items():
            if number in self._declared or (is_same_slot and number not in earlier._declared):
                self._by_port[number] = outage
        self.close_all(now, wall)

    def close_all(self, now: float, wall: float) -> None:
        for number in self._by_port:
            self._record_outage(number, _Outage(now, wall))

    def has_listened_on(self, number: int) -> bool:
        return number in self._by_port

    @property
    def has_outage(self) -> bool:
        return any(self._by_port.values())

    def update(self, wall: float) -> None:
        """Record the history's last poll."""
        history = self._history
        for port in history.declared:
            if port.facts.address or port.facts.connections:
                self._by_port.setdefault(port.number, None)
        for port in self._new_own_ports():
            if history.polled_at >= port.listening_since + OWN_PORT_STAYS_S:
                for number in self._replaced_by(port):
                    del self._by_port[number]
                self._by_port[port.number] = None
        for port in map(self._port, self._by_port):
            if port.is_listening:
                self._by_port[port.number] = None
            else:
                self._record_outage(port.number, _Outage(history.polled_at, wall, port.facts.address))

    def notes(self) -> Iterator[PortNote]:
        history = self._history
        task = history.task
        if history.is_new or history.is_unknown or task.job_iteration or not is_running(task):
            return
        replaced = {*self._replaced_by(port) for port in self._new_own_ports()}
        for number, outage in self._by_port.items():
            if outage and number not in replaced and history.polled_at >= outage.since + RELOAD_S:
                connections = self._port(number).facts.connections
                yield PortNote(task.service_name, number, outage.since_epoch, outage.unreachable_address, connections)

    def _port(self, number: int) -> PortHistory:
        return self._history.ports.get(number) or PortHistory(number)

    def _record_outage(self, number: int, outage: _Outage) -> None:
        current = self._by_port[number]
        if current is None or current.unreachable_address != outage.unreachable_address:
            self._by_port[number] = outage

    def _new_own_ports(self) -> list[PortHistory]:
        listening = (port for port in self._history.own_ports if port.is_listening)
        return [port for port in listening if self._is_chosen(port.number) and port.number not in self._by_port]

    def _is_chosen(self, number: int) -> bool:
        return number < EPHEMERAL_PORT_MIN or str(number) in self._numbers_in_line

    def _replaced_by(self, new_port: PortHistory) -> list[int]:
        """Return the line's own ports that were closed when it opened the new one, to which it has probably moved."""
        closed = (
            number for number, outage in self._by_port.items() if outage and outage.since <= new_port.listening_since
        )
        return [number for number in closed if number not in self._declared]
