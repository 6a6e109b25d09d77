"""Applies the network faults between caller and target to every forwarded connection.

A caller is looked up only if a fault affects the target. The lookup can fail, usually because the caller has already
sent its data and closed. The fault is then applied anyway, so that no task's data can pass a cut.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager

import attrs
import trio

from swarmtui.host.network.callers import Caller, Callers
from swarmtui.host.network.relay import UNAFFECTED, Relay
from swarmtui.host.network.task_index import NoTask
from swarmtui.objects.records import Task
from swarmtui.objects.traffic import Conditions, Place, TrafficRule, conditions_between


@attrs.define(eq=False)
class Connection:
    """An accepted connection. `targets` holds the candidate tasks at first, and then only the chosen one."""

    relay: Relay
    is_from_container: bool
    caller: Caller | None = None  # None until it is looked up
    targets: Sequence[Task] = ()


class Proxy:
    """Applies network faults to connections. Call `accept`, dial a task from `filter_reachable`, then `forward`."""

    def __init__(self, callers: Callers, get_place: Callable[[Task], Place]) -> None:
        self._callers, self._get_place = callers, get_place
        self._rules: Sequence[TrafficRule] = ()
        self._connections: set[Connection] = set()
        self._unidentified: set[Connection] = set()  # waiting for the next caller lookup
        self._lookup = trio.Lock()
        self.changed = trio.Event()  # set when waiting connections should choose a target again

    # -------------------------------------------------------------------------------------------------------- faults

    def set_rules(self, rules: Sequence[TrafficRule]) -> None:
        """Apply the rules to the connections with known callers. `identify_open_connections` handles the others."""
        self._rules = rules
        for connection in self._connections:
            self._update_relay(connection)
        self.wake()

    async def identify_open_connections(self) -> None:
        """Look up the unknown callers of all connections whose target is affected by a fault."""
        unknown = [one for one in self._connections if one.caller in (None, NoTask.UNKNOWN) and self._is_affected(one)]
        if unknown:
            await self._identify_callers(unknown)
            self.wake()

    def count_blocked_connections(self, rule: TrafficRule) -> int:
        """Return the number of connections that this rule's cut is blocking."""
        held = Counter((one.caller, self._get_place(one.targets[0])) for one in self._connections if one.relay.is_cut)
        return sum(count for (caller, target), count in held.items() if _conditions([rule], caller, target).is_cut)

    def wake(self) -> None:
        self.changed.set()
        self.changed = trio.Event()

    # ---------------------------------------------------------------------------------------------------- forwarding

    @contextmanager
    def accept(self, client: trio.SocketStream, *, is_from_container: bool = False) -> Iterator[Connection]:
        connection = Connection(Relay(client), is_from_container)
        self._connections.add(connection)
        try:
            yield connection
        finally:
            self._connections.remove(connection)
            self._unidentified.discard(connection)

    async def filter_reachable(self, connection: Connection, tasks: Sequence[Task]) -> Sequence[Task]:
        """Return the tasks that the caller can reach. If it is cut off from all, `connection.relay.is_cut` is set.

        The flag stays set while `tasks` is empty, so that a connection also stays blocked while its target restarts.
        """
        await self._set_targets(connection, tasks or connection.targets)
        if not self._rules:
            return tasks
        return [task for task in tasks if not self._conditions(connection, task).is_cut]

    async def forward(self, connection: Connection, task: Task, backend: trio.SocketStream) -> None:
        """Relay between the caller and `backend`, a connection to `task`, until both sides are done."""
        await self._set_targets(connection, (task,))
        await connection.relay.run(backend)

    async def _set_targets(self, connection: Connection, targets: Sequence[Task]) -> None:
        connection.targets = targets
        if self._rules:
            if connection.caller is None and self._is_affected(connection):
                await self._identify_callers([connection])
            self._update_relay(connection)

    # ------------------------------------------------------------------------------------------------------- callers

    def _is_affected(self, connection: Connection) -> bool:
        places = [self._get_place(task) for task in connection.targets]
        return any(rule.side_index(place) is not None for rule in self._rules for place in places)

    async def _identify_callers(self, connections: Collection[Connection]) -> None:
        """Look up the callers of these connections. Concurrent requests share one lookup."""
        self._unidentified.update(connections)
        async with self._lookup:
            if self._unidentified.isdisjoint(connections):
                return
            batch = list(self._unidentified)
            found: dict[trio.SocketStream, Caller] = {}
            if streams := [one.relay.client for one in batch if not one.is_from_container]:
                found |= await self._callers.identify_processes(streams)
            if streams := [one.relay.client for one in batch if one.is_from_container]:
                found |= await self._callers.identify_containers(streams)
            for connection in batch:
                connection.caller = found.get(connection.relay.client, NoTask.UNKNOWN)
                self._update_relay(connection)
            self._unidentified.difference_update(batch)

    def _update_relay(self, connection: Connection) -> None:
        each = (self._conditions(connection, task) for task in connection.targets)
        connection.relay.set_conditions(min(each, key=lambda conditions: conditions.is_cut, default=UNAFFECTED))

    def _conditions(self, connection: Connection, target: Task) -> Conditions:
        return _conditions(self._rules, connection.caller, self._get_place(target))


def _conditions(rules: Sequence[TrafficRule], caller: Caller | None, target: Place) -> Conditions:
    if caller is None or caller is NoTask.OUTSIDER:
        return UNAFFECTED
    return conditions_between(rules, None if caller is NoTask.UNKNOWN else caller, target)
