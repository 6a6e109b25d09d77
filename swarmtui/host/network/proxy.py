"""Applies the network faults between caller and target to every forwarded connection, and counts those it affects.

A caller is looked up only if a fault affects the target. The lookup can fail, usually because the caller has already
sent its data and closed. The fault is then applied anyway, so that no task's data can pass a cut.

The kernel accepts a connection before its caller is known. A refusal is therefore a reset, and `connect` succeeds
during a cut. As on a real network, the target never sees a connection that its caller gave up during the cut.
The data of an unidentified caller is kept instead, unless every possible caller was cut off.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager

import attrs
import trio

from swarmtui.host.network.callers import Caller, Callers
from swarmtui.host.network.relay import UNAFFECTED, Relay
from swarmtui.objects.records import Task
from swarmtui.objects.traffic import Conditions, Place, TrafficRule, conditions_between
from swarmtui.platforms.silence import has_peer_closed


@attrs.define(eq=False)
class Connection:
    """An accepted connection. `targets` holds the candidate tasks at first, and then only the chosen one."""

    relay: Relay
    is_from_container: bool
    scope: trio.CancelScope = attrs.field(factory=trio.CancelScope)
    is_looked_up: bool = False
    caller: Caller = None
    was_closed: bool = False  # whether the last lookup found that the caller had closed its socket
    was_cut_off: bool = False  # whether a cut certainly came between its caller and all targets before it reached one
    targets: Sequence[Task] = ()
    due_resets: set[int] = attrs.field(factory=set)  # the IDs of the resetting faults that began while it was open
    counted_by: set[int] = attrs.field(factory=set)  # the IDs of the faults that have affected it

    def reset(self) -> None:
        self.relay.reset_on_close()
        self.scope.cancel()


class Proxy:
    """Applies network faults to connections. Call `accept`, dial a task from `filter_reachable`, then `forward`."""

    def __init__(self, callers: Callers, get_place: Callable[[Task], Place]) -> None:
        self._callers, self._get_place = callers, get_place
        self._rules: Mapping[int, TrafficRule] = {}  # by the ID of the fault, oldest first
        self._connections: set[Connection] = set()
        self._unidentified: set[Connection] = set()  # waiting for the next caller lookup
        self._lookup = trio.Lock()
        self.affected = Counter[int]()  # the number of connections that each active fault has affected, by its ID
        self.changed = trio.Event()  # set when waiting connections should choose a target again

    # -------------------------------------------------------------------------------------------------------- faults

    def set_rules(self, rules: Mapping[int, TrafficRule]) -> None:
        """Apply the rules to the connections with known callers. `identify_open_connections` handles the others."""
        resets = {id for id, rule in rules.items() if rule.resets and id not in self._rules}
        self._rules = rules
        self.affected = Counter({id: self.affected[id] for id in rules})
        for connection in self._connections:
            connection.due_resets |= resets
            self._apply_rules(connection)
        self.wake()

    async def identify_open_connections(self) -> None:
        """Look up the unknown callers of all connections whose target is affected by a fault."""
        unknown = [one for one in self._connections if one.caller is None and self._is_affected(one)]
        if unknown:
            await self._identify_callers(unknown)
            self.wake()

    def count_blocked_connections(self, rule: TrafficRule) -> int:
        """Return the number of connections that this rule's cut is blocking."""
        held = Counter((one.caller, self._get_place(one.targets[0])) for one in self._connections if one.relay.is_cut)
        return sum(count for (caller, target), count in held.items() if rule.is_cut and rule.applies_to(caller, target))

    def count_idle_connections(self, fault_id: int) -> int:
        """Return how many of the connections that a cut affects have had nothing to send so far."""
        return sum(fault_id in one.counted_by and one.relay.is_idle() for one in self._connections)

    def reset_held_connections(self) -> None:
        for connection in self._connections:
            if connection.relay.is_cut and not connection.relay.is_idle():
                connection.reset()

    def may_be_cut_off(self, task: Task) -> bool:
        """Whether a cut lies between this task and some callers."""
        return conditions_between(self._rules.values(), None, self._get_place(task)).is_cut

    def wake(self) -> None:
        self.changed.set()
        self.changed = trio.Event()

    # ---------------------------------------------------------------------------------------------------- forwarding

    @contextmanager
    def accept(self, client: trio.SocketStream, *, is_from_container: bool = False) -> Iterator[Connection]:
        """Track a connection. The block is cancelled when the connection is reset."""
        relay = Relay(client, lambda: self._count_delay(connection), watches_client=is_from_container)
        connection: Connection = Connection(relay, is_from_container)
        self._connections.add(connection)
        try:
            with connection.scope:
                yield connection
        finally:
            self._connections.remove(connection)
            self._unidentified.discard(connection)

    async def filter_reachable(self, connection: Connection, tasks: Sequence[Task]) -> Sequence[Task]:
        """Return the tasks that the caller can reach. If it is cut off from all, `connection.relay.is_cut` is set.

        The flag stays set while `tasks` is empty, so that a connection also stays blocked while its target restarts.
        A connection is reset if all tasks refuse it, or if its caller has closed it during a cut.
        """
        await self._set_targets(connection, tasks or connection.targets)
        if connection.relay.is_cut:
            connection.was_cut_off = connection.was_cut_off or self._is_certainly_cut_off(connection)
        elif connection.relay.is_refused or (connection.was_cut_off and await self._is_abandoned(connection)):
            connection.reset()
        await trio.lowlevel.checkpoint_if_cancelled()
        if not self._rules:
            return tasks
        return [task for task in tasks if _obstacles(self._conditions(connection, task)) == (False, False)]

    async def forward(self, connection: Connection, task: Task, backend: trio.SocketStream) -> None:
        """Relay between the caller and `backend`, a connection to `task`, until both sides are done."""
        await self._set_targets(connection, (task,))
        await connection.relay.run(backend)

    async def _set_targets(self, connection: Connection, targets: Sequence[Task]) -> None:
        connection.targets = targets
        if self._rules:
            if not connection.is_looked_up and self._is_affected(connection):
                await self._identify_callers([connection])
            self._apply_rules(connection)

    def _is_certainly_cut_off(self, connection: Connection) -> bool:
        target = self._get_place(connection.targets[0])
        callers = [connection.caller] if connection.caller else self._callers.list_possible()
        return all(one == target or conditions_between(self._rules.values(), one, target).is_cut for one in callers)

    async def _is_abandoned(self, connection: Connection) -> bool:
        """Whether the caller has closed the connection. Only a process's half-close can be told apart from that."""
        connection.was_cut_off = False
        if connection.is_from_container:
            return has_peer_closed(connection.relay.client.socket)
        await self._identify_callers([connection])
        return connection.was_closed

    # ------------------------------------------------------------------------------------------------------- callers

    def _is_affected(self, connection: Connection) -> bool:
        places = [self._get_place(task) for task in connection.targets]
        return any(rule.side_index(place) is not None for rule in self._rules.values() for place in places)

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
                connection.is_looked_up, connection.was_closed = True, connection.relay.client not in found
                connection.caller = found.get(connection.relay.client) or connection.caller
                self._apply_rules(connection)
            self._unidentified.difference_update(batch)

    # --------------------------------------------------------------------------------------------------------- rules

    def _apply_rules(self, connection: Connection) -> None:
        each = (self._conditions(connection, task) for task in connection.targets)
        connection.relay.set_conditions(min(each, key=_obstacles, default=UNAFFECTED))
        for id, rule, target in self._rules_across(connection):
            is_reset = id in connection.due_resets and rule.covers_direction_to(target)
            is_refused = rule.refuses and rule.covers_direction_to(target) and not connection.relay.has_backend
            if rule.is_cut or is_refused or is_reset:
                self._count(connection, id)
            if is_reset:
                connection.reset()

    def _count_delay(self, connection: Connection) -> None:
        for id, rule, _ in self._rules_across(connection):
            if rule.delay is not None:
                self._count(connection, id)

    def _count(self, connection: Connection, fault_id: int) -> None:
        if fault_id not in connection.counted_by:
            connection.counted_by.add(fault_id)
            self.affected[fault_id] += 1

    def _rules_across(self, connection: Connection) -> Iterable[tuple[int, TrafficRule, Place]]:
        """Return each fault that lies between the caller and one of its targets, with that target."""
        places = map(self._get_place, connection.targets if connection.is_looked_up else ())
        pairs = ((id, rule, place) for place in places for id, rule in self._rules.items())
        return ((id, rule, place) for id, rule, place in pairs if rule.applies_to(connection.caller, place))

    def _conditions(self, connection: Connection, target: Task) -> Conditions:
        if not connection.is_looked_up:
            return UNAFFECTED
        return conditions_between(self._rules.values(), connection.caller, self._get_place(target))


def _obstacles(conditions: Conditions) -> tuple[bool, bool]:
    """Order the targets of a new connection: reachable ones first, then those that refuse it, then those cut off."""
    return conditions.is_cut, conditions.is_refused
