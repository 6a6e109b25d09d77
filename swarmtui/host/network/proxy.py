"""Applies the network faults between caller and target to every forwarded connection, and counts those it affects.

A caller is looked up only if a fault affects the target. The lookup can fail, usually because the caller has already
sent its data and closed. Any fault that might lie between it and the target then holds or delays the connection, so
that no task's data can pass a cut. Such a connection is counted separately, because it does not prove that the fault
affected the traffic that it was meant for.

The kernel accepts a connection before its caller is known. A refusal is therefore a reset, and `connect` succeeds
during a cut. As on a real network, the target never sees a connection that its caller gave up during the cut.
The data of an unidentified caller is kept instead, unless every possible caller was cut off. Likewise it is refused or
reset only if every possible caller would be. Otherwise a refusal holds it, and a reset leaves it alone.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager

import attrs
import trio
from msgspec.structs import replace

from swarmtui.host.network.arrivals import Arrivals
from swarmtui.host.network.callers import Caller, Callers, Candidates
from swarmtui.host.network.copier import Copier
from swarmtui.host.network.relay import UNAFFECTED, ByteRelay
from swarmtui.host.network.tally import FaultEffect, FaultTally
from swarmtui.objects.faults.traffic import Conditions, TaskPlace, TrafficRule, conditions_between
from swarmtui.objects.records import Task
from swarmtui.platforms.silence import has_peer_closed
from swarmtui.util.notifier import Notifier

_NO_OBSTACLES = (False, False)  # the result of `_obstacles` for a target that is neither cut off nor refuses


@attrs.define(eq=False)
class ProxiedConnection:
    """An accepted connection. `targets` holds the candidate tasks at first, and then only the chosen one."""

    relay: ByteRelay
    is_from_container: bool
    scope: trio.CancelScope = attrs.field(factory=trio.CancelScope)
    is_looked_up: bool = False  # whether a lookup of its caller has been made, even one that failed
    caller: Caller = None
    candidates: Candidates = Candidates()  # who the caller may be, if the lookup has failed
    was_closed: bool = False  # whether the last lookup found that the caller had closed its socket
    was_cut_off: bool = False  # whether a cut certainly came between its caller and all targets before it reached one
    targets: Sequence[Task] = ()
    due_resets: set[int] = attrs.field(factory=set)  # the IDs of the resetting faults that began while it was open
    effects: dict[int, FaultEffect] = attrs.field(factory=dict)  # by the ID of the fault

    def reset(self) -> None:
        self.relay.reset_on_close()
        self.scope.cancel()


class FaultProxy:
    """Applies network faults to connections. Call `accept`, dial a task from `filter_reachable`, then `forward`."""

    def __init__(self, callers: Callers, get_place: Callable[[Task], TaskPlace]) -> None:
        self._callers = callers
        self._get_place = get_place
        self._rules: Mapping[int, TrafficRule] = {}  # by the ID of the fault, oldest first
        self._connections: set[ProxiedConnection] = set()
        self._unidentified: set[ProxiedConnection] = set()  # waiting for the next caller lookup
        self._lookup = trio.Lock()
        self._tally = FaultTally()
        self.copier = Copier()
        self.arrivals = Arrivals()
        self.changed = Notifier()  # notified when waiting connections should choose a target again

    # -------------------------------------------------------------------------------------------------------- faults

    def set_rules(self, rules: Mapping[int, TrafficRule]) -> None:
        """Apply the rules to the connections with known callers. `identify_open_connections` handles the others."""
        resets = {id for id, rule in rules.items() if rule.resets and id not in self._rules}
        self._rules = rules
        self._tally.keep_only(rules)
        for connection in self._connections:
            connection.due_resets |= resets
            self._apply_rules(connection)
        self.wake()

    async def identify_open_connections(self) -> None:
        """Look up the unknown callers of all connections whose target is affected by a fault."""
        unknown = [
            connection
            for connection in self._connections
            if connection.caller is None and self._is_affected(connection)
        ]
        if unknown:
            await self._identify_callers(unknown)
            self.wake()

    def count_blocked_connections(self, rule: TrafficRule) -> int:
        """Return the number of connections that this rule's cut is blocking."""
        held = (connection for connection in self._connections if connection.relay.is_cut and rule.is_cut)
        return sum(_may_be_across(connection, rule, self._get_place(connection.targets[0])) for connection in held)

    def count_effects(self, fault_id: int) -> Counter[FaultEffect]:
        """Return the number of connections on which an active fault has had each effect so far."""
        for connection in self._connections:
            self._count_held_data(connection)
        return self._tally.get(fault_id)

    def reset_held_connections(self) -> None:
        """Reset the connections that cuts hold. Spare a closed, unidentified caller that may not have been cut off."""
        for connection in self._connections:
            is_in_doubt = connection.caller is None and connection.was_closed and not connection.was_cut_off
            if connection.relay.holds_anything() and not is_in_doubt:
                self._count_held_data(connection)
                connection.reset()

    def may_be_cut_off(self, task: Task) -> bool:
        """Whether a cut lies between this task and some callers."""
        return conditions_between(self._rules.values(), None, self._get_place(task)).is_cut

    def wake(self) -> None:
        self.changed.notify()

    # ---------------------------------------------------------------------------------------------------- forwarding

    @contextmanager
    def accept(self, client: trio.SocketStream, *, is_from_container: bool = False) -> Iterator[ProxiedConnection]:
        """Track a connection. The block is cancelled when the connection is reset."""
        relay = ByteRelay(
            client,
            self.copier,
            lambda is_outbound: self._count_delay(connection, is_outbound),
            watches_client=is_from_container,
        )
        connection: ProxiedConnection = ProxiedConnection(relay, is_from_container)
        self._connections.add(connection)
        try:
            with connection.scope:
                yield connection
        finally:
            if not connection.scope.cancel_called:  # its closed sockets would seem to hold data
                self._count_held_data(connection)
            self._connections.remove(connection)
            self._unidentified.discard(connection)

    async def filter_reachable(self, connection: ProxiedConnection, tasks: Sequence[Task]) -> Sequence[Task]:
        """Return the tasks that the caller can reach. If it is cut off from all, `connection.relay.is_cut` is set.

        The flag stays set while `tasks` is empty, so that a connection also stays blocked while its target restarts.
        A connection is reset if all tasks refuse it, or if its caller has closed it during a cut.
        """
        await self._set_targets(connection, tasks or connection.targets)
        if connection.relay.is_cut:
            connection.was_cut_off = connection.was_cut_off or self._is_certainly_cut_off(connection)
        elif connection.was_cut_off and await self.is_abandoned(connection):
            connection.reset()
        await trio.lowlevel.checkpoint_if_cancelled()
        self._count_refusals(connection)
        if connection.relay.is_refused:
            connection.reset()
        await trio.lowlevel.checkpoint_if_cancelled()
        if connection.relay.is_cut:
            self.arrivals.mark_routed(connection.relay.client)
        if not self._rules:
            return tasks
        return [task for task in tasks if _obstacles(self._conditions(connection, task)) == _NO_OBSTACLES]

    async def forward(self, connection: ProxiedConnection, task: Task, backend: trio.SocketStream) -> None:
        """Relay between the caller and `backend`, a connection to `task`, until both sides are done."""
        await self._set_targets(connection, (task,))
        self.arrivals.mark_routed(connection.relay.client)
        await connection.relay.run(backend)

    async def _set_targets(self, connection: ProxiedConnection, targets: Sequence[Task]) -> None:
        connection.targets = targets
        if self._rules:
            if not connection.is_looked_up and self._is_affected(connection):
                await self._identify_callers([connection])
            self._apply_rules(connection)

    def _is_certainly_cut_off(self, connection: ProxiedConnection) -> bool:
        cuts = [rule for rule in self._rules.values() if rule.is_cut]
        return _is_certainly_across(connection, cuts, self._get_place(connection.targets[0]))

    async def is_abandoned(self, connection: ProxiedConnection) -> bool:
        """Whether the caller has closed the connection.

        A caller that has only finished sending also sends an end-of-file. For a process, the two cases differ in
        whether it still owns its socket. For a container they cannot be told apart, so both count as closed.
        """
        connection.was_cut_off = False
        if connection.is_from_container:
            return has_peer_closed(connection.relay.client.socket)
        await self._identify_callers([connection])
        return connection.was_closed

    # ------------------------------------------------------------------------------------------------------- callers

    async def identify_caller(self, connection: ProxiedConnection) -> Caller:
        if not connection.is_looked_up:
            await self._identify_callers([connection])
        return connection.caller

    def _is_affected(self, connection: ProxiedConnection) -> bool:
        """Whether a fault has one of the connection's targets on a side, so that it matters who the caller is."""
        places = [self._get_place(task) for task in connection.targets]
        return any(rule.side_index(place) is not None for rule in self._rules.values() for place in places)

    async def _identify_callers(self, connections: Collection[ProxiedConnection]) -> None:
        """Look up the callers of these connections. Concurrent requests share one lookup."""
        self._unidentified.update(connections)
        async with self._lookup:
            if self._unidentified.isdisjoint(connections):
                return
            batch = list(self._unidentified)
            callers: dict[trio.SocketStream, Caller] = {}
            if streams := [connection.relay.client for connection in batch if not connection.is_from_container]:
                callers |= await self._callers.identify_processes(streams)
            if streams := [connection.relay.client for connection in batch if connection.is_from_container]:
                callers |= await self._callers.identify_containers(streams)
            unidentified = (
                connection for connection in batch if not (connection.caller or callers.get(connection.relay.client))
            )
            origins = {connection.is_from_container for connection in unidentified}
            candidates = {origin: self._callers.find_candidates(is_from_container=origin) for origin in origins}
            for connection in batch:
                connection.candidates = candidates.get(connection.is_from_container, connection.candidates)
                connection.is_looked_up = True
                connection.was_closed = connection.relay.client not in callers
                connection.caller = callers.get(connection.relay.client) or connection.caller
                self._apply_rules(connection)
            self._unidentified.difference_update(batch)

    # --------------------------------------------------------------------------------------------------------- rules

    def _apply_rules(self, connection: ProxiedConnection) -> None:
        """Set the connection's conditions to those of its most reachable target, and count and apply the resets."""
        self._count_held_data(connection)  # before the cut may end
        conditions = (self._conditions(connection, task) for task in connection.targets)
        was_held = connection.relay.is_cut and not connection.relay.has_backend
        connection.relay.set_conditions(min(conditions, key=_obstacles, default=UNAFFECTED))
        if was_held and not connection.relay.is_cut:
            self.arrivals.mark_unrouted(connection.relay.client)
        for target in map(self._get_place, connection.targets):
            for id, rule in self._rules_across(connection, target).items():
                if rule.is_cut:
                    effect = FaultEffect.IDLE if connection.relay.has_backend else FaultEffect.APPLIED
                    self._count(connection, id, effect)
                if id in connection.due_resets and rule.covers_direction_to(target):
                    self._count(connection, id, FaultEffect.APPLIED)
                    if _is_certainly_across(connection, [rule], target):
                        self._count_held_data(connection)
                        connection.reset()

    def _rules_across(self, connection: ProxiedConnection, target: TaskPlace) -> dict[int, TrafficRule]:
        """Return the faults that may lie between the caller and this target, oldest first."""
        rules = self._rules if connection.is_looked_up else {}
        return {id: rule for id, rule in rules.items() if _may_be_across(connection, rule, target)}

    def _conditions(self, connection: ProxiedConnection, task: Task) -> Conditions:
        """Return what the faults do to the connection if it goes to this task."""
        target = self._get_place(task)
        rules = self._rules_across(connection, target).values()
        conditions = conditions_between(rules, connection.caller, target)
        refusals = [rule for rule in rules if rule.refuses_calls_to(target)]
        # A refusal cannot be taken back, so a caller that may not be across the fault is held as by a cut instead.
        if refusals and not connection.relay.has_backend and not _is_certainly_across(connection, refusals, target):
            return replace(conditions, is_cut=True)
        return conditions

    # ------------------------------------------------------------------------------------------------------ counting

    def _count_held_data(self, connection: ProxiedConnection) -> None:
        """Count the cuts that found the connection idle as applied, if it has data to send by now."""
        cuts = [id for id, effect in connection.effects.items() if effect is FaultEffect.IDLE]
        if cuts and connection.relay.holds_data():
            for id in cuts:
                self._count(connection, id, FaultEffect.APPLIED)

    def _count_refusals(self, connection: ProxiedConnection) -> None:
        if not self._rules:
            return
        for target in map(self._get_place, connection.targets):
            rules = self._rules_across(connection, target)
            effect = FaultEffect.OVERRIDDEN if any(rule.is_cut for rule in rules.values()) else FaultEffect.APPLIED
            for id, rule in rules.items():
                if rule.refuses_calls_to(target):
                    self._count(connection, id, effect)

    def _count_delay(self, connection: ProxiedConnection, is_outbound: bool) -> None:
        """Count a delay of the connection's data. Of several faults that delay it, only the latest applies."""
        for target in map(self._get_place, connection.targets):
            rules = self._rules_across(connection, target)
            ids = [id for id, rule in rules.items() if rule.delay_for(target, is_outbound=is_outbound)]
            for id in ids:
                self._count(connection, id, FaultEffect.APPLIED if id == ids[-1] else FaultEffect.OVERRIDDEN)

    def _count(self, connection: ProxiedConnection, fault_id: int, effect: FaultEffect) -> None:
        self._tally.record(connection.effects, fault_id, effect if connection.caller else FaultEffect.UNIDENTIFIED)


def _may_be_across(connection: ProxiedConnection, rule: TrafficRule, target: TaskPlace) -> bool:
    if connection.caller is None:
        return connection.candidates.may_be_across(rule, target)
    return rule.separates(connection.caller, target)


def _is_certainly_across(connection: ProxiedConnection, rules: Collection[TrafficRule], target: TaskPlace) -> bool:
    """Whether one of the rules lies between the target and each possible caller other than the target itself."""
    callers = [connection.caller] if connection.caller else connection.candidates.running
    return all(caller == target or any(rule.separates(caller, target) for rule in rules) for caller in callers)


def _obstacles(conditions: Conditions) -> tuple[bool, bool]:
    """Return whether a target is cut off, and whether it refuses the connection.

    As a sort key, this puts reachable targets first, then those that refuse, and then those that are cut off.
    """
    return conditions.is_cut, conditions.is_refused
