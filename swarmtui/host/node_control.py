"""Controls all local nodes and keeps their supervisors consistent with the fault table.

   a call --> the fault table --> faults.json and an event --> the node's supervisor, or the nodes' link faults

The table is the source of truth for link faults. A node receives its link faults at startup, before it opens its port,
and each change is resent until the node confirms it. Consensus and the dispatcher are never told of faults.
"""

import math
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from time import monotonic
from time import time as wall_time
from typing import Protocol

import attrs
import trio

from swarmtui.host.events import HOST_NAME, EventRing
from swarmtui.host.fault_events import fault_events
from swarmtui.host.faults import FAULTS_MAX, Fault, FaultTable, InvalidFault
from swarmtui.host.network.task_network import TaskNetwork
from swarmtui.host.pacing import Pacing
from swarmtui.host.supervisor import STOP_GRACE_S, NodeCallFailed, NodeSupervisor, PowerRefused
from swarmtui.objects.events import YOU, EventKind
from swarmtui.objects.faults.fault_kinds import FaultKind, traits_of
from swarmtui.objects.faults.slow_motion import PACE_LIMIT_S, step_pace
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.stopping import TRANSFER_TIMEOUTS
from swarmtui.util.notifier import Notifier
from swarmtui.wire import host_calls
from swarmtui.wire.node_calls import Done, LinkFault, SetLinkFaults

PUSH_TIMEOUT_S = 1.0  # a link command returns after this even if a node has not confirmed the change
PUSH_RETRY_S = 0.1
ENDED_FAULTS_MAX = 2 * FAULTS_MAX  # how many ended network faults are remembered; one `heal` may end FAULTS_MAX

STOP_MARGIN_S = 2.0  # for the node's own shutdown, added to its tasks' longest grace period

FAULT_KINDS_BY_ACTION = {kind.value: kind for kind in FaultKind if traits_of(kind).is_power}
DOWN_WITHOUT_FAULT = (host_calls.Power.EXITED, host_calls.Power.REFUSED)
"""The power states of a node that exited or failed to start without an injected fault. `heal` starts these too."""
CLOCK_JUMP_S = 0.5  # a wall clock jump larger than this means that the clock was set


class LinkCalls(Protocol):
    async def set_link_faults(self, node: NodeEntry, call: SetLinkFaults) -> None:
        """Send the link faults and wait until the node enforces them. Raises NodeCallFailed."""


class NodeControl:
    """Handles the power and fault calls. `run` sends link faults to the nodes and expires faults.

    `save` stores the table. `grace_s` returns the longest time that a task of a node may take to stop, given the node's
    ID. `wall` and `elapsed` are the system clock and a monotonic one.
    """

    def __init__(
        self,
        manifest: Manifest,
        table: FaultTable,
        *,
        make_supervisor: Callable[[NodeEntry, Callable[[str], SetLinkFaults]], NodeSupervisor],
        calls: LinkCalls,
        tasks: TaskNetwork,
        events: EventRing,
        save: Callable[[FaultTable], None],
        grace_s: Callable[[str], float] = lambda node_id: STOP_GRACE_S,
        wall: Callable[[], float] = wall_time,
        elapsed: Callable[[], float] = monotonic,
    ) -> None:
        self._ids = {node.name: node.id for node in manifest.nodes}
        self._names = {node.id: node.name for node in manifest.nodes}
        self._table = table
        self._make_supervisor = make_supervisor
        self._nursery: trio.Nursery | None = None
        self._scopes: dict[str, trio.CancelScope] = {}  # the cancel scope of each `_push_link_faults`, by node name
        self._calls = calls
        self._tasks = tasks
        tasks.set_faults(table.faults, are_restored=True)
        self._ended_reports: deque[host_calls.FaultReport] = deque(maxlen=ENDED_FAULTS_MAX)
        self._events = events
        self._save = save
        self._grace_s = grace_s
        self._transfer_s = TRANSFER_TIMEOUTS * manifest.raft.election_timeout_s  # for a leader to hand over leadership
        self._wall = wall
        self._elapsed = elapsed
        self._clock_offset_s = wall() - elapsed()  # changes only if the system clock is set
        self._changed = Notifier()
        # The link faults and slow motion that each node is known to have, by node ID.
        self._confirmed = dict.fromkeys(self._ids.values(), SetLinkFaults(()))
        self._pacing = Pacing(self._push_pace)
        self._pace_holder: object | None = None  # the client whose disconnection ends slow motion
        self.supervisors = {node.name: make_supervisor(node, self.startup_faults) for node in manifest.nodes}

    # ---------------------------------------------------------------------------------------------------------- queries

    def stop_limit_s(self, node_id: str = "") -> float:
        """Return how long this node, or any node, may take to stop before it is killed."""
        return self._transfer_s + self._grace_s(node_id) + STOP_MARGIN_S

    def faults(self) -> tuple[host_calls.FaultReport, ...]:
        self._now()
        return tuple(map(self._tasks.with_traffic_findings, self._table.reports()))

    async def find_faults(self, call: host_calls.GetFaults) -> host_calls.FaultReports:
        """Return the reports of the active or ended faults with these IDs, after a search for bypasses if asked."""
        if call.scan:
            await self._tasks.survey()
        ids = set(call.ids)
        return host_calls.FaultReports(
            tuple(report for report in (*self._ended_reports, *self.faults()) if report.id in ids)
        )

    def _now(self) -> float:
        """Return the wall time. If the clock was set, shift the faults' start times so that their durations hold."""
        now = self._wall()
        jump_s = now - self._elapsed() - self._clock_offset_s
        if abs(jump_s) > CLOCK_JUMP_S:
            self._clock_offset_s += jump_s
            self._table = self._table.shift_times(jump_s)
            self._save(self._table)
            self.wake_waiters()  # sends the new deadlines to the nodes
        return now

    def link_faults_by_node(self) -> dict[str, tuple[LinkFault, ...]]:
        return self._table.link_faults_by_node(self._ids)

    def startup_faults(self, node_id: str) -> SetLinkFaults:
        """Return the link faults and the slow-motion setting for a starting node, and record them as sent."""
        state = self._wanted_link_faults()[node_id]
        self._confirmed[node_id] = state
        return state

    def _wanted_link_faults(self) -> dict[str, SetLinkFaults]:
        return {id: SetLinkFaults(links, self._pacing.stretch) for id, links in self.link_faults_by_node().items()}

    def power_state(self, node_id: str) -> host_calls.Power | None:
        """Return a node's power state, or None if it is not on this machine."""
        name = self._names.get(node_id)
        return None if name is None else self.supervisors[name].power

    def started_at(self, node_id: str) -> float:
        """Return when a node's process began, on trio's clock, or minus infinity if it has none on this machine."""
        name = self._names.get(node_id)
        return -math.inf if name is None else self.supervisors[name].started_at

    # ---------------------------------------------------------------------------------------- adding and removing nodes

    def add(self, node: NodeEntry) -> NodeSupervisor:
        """Add a local node and return its supervisor, which the caller must run."""
        self._ids[node.name] = node.id
        self._names[node.id] = node.name
        self._confirmed[node.id] = SetLinkFaults(())
        self._set_table(self._table.with_nodes(self._ids))
        supervisor = self._make_supervisor(node, self.startup_faults)
        self.supervisors[node.name] = supervisor
        if self._nursery is not None:
            self._nursery.start_soon(self._push_link_faults, supervisor)
        return supervisor

    def remove_node(self, node: NodeEntry) -> None:
        """Remove a stopped node that has left the cluster, along with its faults."""
        scope = self._scopes.pop(node.name, None)
        if scope is not None:
            scope.cancel()
        del self.supervisors[node.name], self._ids[node.name], self._names[node.id], self._confirmed[node.id]
        self._set_table(self._table.with_nodes(self._ids), "the node was removed")
        self.wake_waiters()

    # --------------------------------------------------------------------------------------------------------- commands

    async def set_power(self, call: host_calls.PowerNode) -> str:
        """Kill, stop, start, restart, pause or resume a node; return a message. Raises PowerRefused, InvalidFault."""
        supervisor = self._find_supervisor(call.node)
        name = supervisor.node.name
        if call.for_s is not None and call.action not in FAULT_KINDS_BY_ACTION:
            raise InvalidFault(f"{call.action} does not accept a time limit")
        kind = FAULT_KINDS_BY_ACTION.get(call.action)
        if kind is not None:
            if supervisor.power not in (host_calls.Power.RUNNING, host_calls.Power.PAUSED):
                if not traits_of(kind).ends_process:
                    raise PowerRefused(f"{name} is {supervisor.power.value}; start it first")
                if call.for_s is None:
                    return f"{name} is already {supervisor.power.value}"
            # The table is updated first, so that the fault's event precedes the events that it causes.
            now = self._now()
            self._set_table(self._table.add_power_fault(kind, name, now, call.for_s, call.order))
        stop_limit_s = host_calls.CONNECTION_DRAIN_S + host_calls.LEAVE_LIMIT_S + self.stop_limit_s(supervisor.node.id)
        match call.action:
            case "kill":
                await supervisor.kill()
            case "stop":
                await supervisor.stop(stop_limit_s)
            case "pause":
                await supervisor.pause()
            case "resume":
                await supervisor.resume()
                self._set_table(self._table.without_power_fault(name))
            case "start":
                await supervisor.start()
                self._set_table(self._table.without_power_fault(name))
            case "restart":
                await supervisor.restart(stop_limit_s)
                self._set_table(self._table.without_power_fault(name))
            case _:
                raise InvalidFault(
                    f"unknown action '{call.action}': expected kill, stop, start, restart, pause or resume"
                )
        return f"{name} is {supervisor.power.value}"

    async def cut(self, call: host_calls.CutLinks) -> Done:
        """Partition the nodes. Raises InvalidFault."""
        await self._tasks.proxy.arrivals.wait_routed()
        now = self._now()
        return await self._begin_fault(self._table.partition(call.groups, now, call.for_s))

    async def set_link(self, call: host_calls.SetLink) -> Done:
        """Cut one link, or add delay or loss to it. Raises InvalidFault."""
        await self._tasks.proxy.arrivals.wait_routed()
        now = self._now()
        if call.cut:
            table = self._table.cut(call.source, call.target, now, one_way=call.one_way, for_s=call.for_s)
        else:
            table = self._table.add_delay_and_loss(
                call.source,
                call.target,
                now,
                one_way=call.one_way,
                delay_ms=call.delay_ms,
                jitter_ms=call.jitter_ms,
                loss=call.loss,
                for_s=call.for_s,
            )
        return await self._begin_fault(table)

    async def set_traffic(self, call: host_calls.SetTraffic) -> Done:
        """Add a partition, cut or link fault between services. Raises InvalidFault."""
        # Validate the rule before anything is applied; the resulting table is discarded.
        self._table.add_traffic_fault(call.rule, self._now(), call.for_s)
        await self._tasks.prepare(call.rule)
        await self._tasks.proxy.arrivals.wait_routed()
        done = await self._begin_fault(self._table.add_traffic_fault(call.rule, self._now(), call.for_s))
        if call.rule.is_momentary:
            self._set_table(self._table.without(done.fault_id), "a reset happens only once")
        return done

    async def set_pace(self, call: host_calls.SetPace, client: object) -> str:
        """Start, change or end slow motion. `client` stands for the call's connection. Raises InvalidFault."""
        pace = step_pace(self._table.pace if call.factor is None else call.factor, call.steps)
        for_s = call.for_s
        # Slow motion that would not end with its connection gets a default time limit, unless it stops the timers.
        if for_s is None and not (call.hold or call.stop):
            for_s = PACE_LIMIT_S
        now = self._now()
        self._set_table(self._table.with_pace(pace, now, for_s, stop=call.stop))
        self._pace_holder = client if call.hold else None
        await self._pacing.wait_for_target_pace()
        if pace == 1:
            return "pace 1: full speed"
        limit = "" if for_s is None else f" for {for_s:g} s"
        if call.stop:
            return f"pace stop: timers stand still{limit}, and messages still arrive; pace 1 ends it"
        return f"pace {pace:g}: timers and delays take {pace:g} times as long{limit}; pace 1 ends it"

    def release_pace(self, client: object) -> None:
        """End the slow motion that this client holds, unless another has set the pace since."""
        if client is self._pace_holder:
            self._pace_holder = None
            self.end_slow_motion("the client that set it has disconnected")

    def end_slow_motion(self, why: str) -> None:
        self._set_table(self._table.without_slow_motion(), why)

    async def heal(self, call: host_calls.Heal) -> Done:
        """End all faults, or those of the named nodes, services and slots. Also start nodes that exited unasked."""
        await self._tasks.survey()
        if call.drops_held:
            self._tasks.proxy.reset_held_connections()
        is_all = not (call.nodes or call.services)
        names = list(self.supervisors) if is_all else [self._find_supervisor(name).node.name for name in call.nodes]
        down = [name for name in names if self.supervisors[name].power in DOWN_WITHOUT_FAULT]
        if is_all:
            healed = self._table.with_only_slow_motion() if call.keeps_pace else self._table.heal()
        elif names:
            healed = self._table.heal(names)
        else:
            healed = self._table
        healed = healed.heal_services(call.services, self._tasks.services())
        target_names = " ".join([*names, *map(str, call.services)])
        changed = {fault.id for fault in self._table.changed_faults(healed)}
        partly_healed = [f"{target_names} of {fault.text}" for fault in self._table.faults if fault.id in changed]
        ended, refused = await self._end_faults(healed)
        start_errors = await self._power_on(down)
        started = [f"start {name}" for name in down if name not in start_errors]
        outcomes = [*ended, *partly_healed, *started]
        refusals = [*refused, *start_errors.values()]
        if target_names and self._table.faults and not (outcomes or refusals):
            active = ", ".join(fault.text for fault in self._table.faults)
            return Done(f"nothing to heal for {target_names} (still active: {active})")
        return _format_result("healed", outcomes, refusals)

    async def undo(self) -> Done:
        await self._tasks.survey()
        return _format_result("undone", *await self._end_faults(self._table.undo()))

    def clear_faults(self) -> None:
        """Clear all faults during `down`, so that the next `up` starts without any."""
        self._set_table(self._table.heal(), "shut down")

    # -------------------------------------------------------------------------------------------------- background work

    async def run(self) -> None:
        """Expire faults and send each node its link faults, until cancelled."""
        async with trio.open_nursery() as nursery:
            self._nursery = nursery
            nursery.start_soon(self._pacing.run)
            for supervisor in self.supervisors.values():
                nursery.start_soon(self._push_link_faults, supervisor)
            while True:
                changed = self._changed.upcoming
                now = self._now()
                deadline = self._table.next_expiry
                remaining_s = float("inf") if deadline is None else max(0.0, deadline - now)
                with trio.move_on_after(remaining_s):
                    # If anything changes before the next fault expires, compute the deadline again.
                    await changed.wait()
                    continue
                await self._tasks.proxy.arrivals.wait_routed()
                now = self._now()
                ended = self._set_table(self._table.expire(now), "time is up")
                nursery.start_soon(self._undo_effects, ended)

    def wake_waiters(self) -> None:
        """Wake all tasks that wait for a change of the faults or of a node's power state."""
        self._changed.notify()

    async def _push_pace(self) -> None:
        self.wake_waiters()
        await self._wait_until_nodes_confirm()

    async def _push_link_faults(self, supervisor: NodeSupervisor) -> None:
        """Send one node each change of its link faults or of slow motion, retrying until it confirms the change."""
        node = supervisor.node
        with trio.CancelScope() as self._scopes[node.name]:
            while True:
                changed = self._changed.upcoming
                link_faults = SetLinkFaults(self.link_faults_by_node()[node.id], self._pacing.stretch)
                if supervisor.power is not host_calls.Power.RUNNING or self._confirmed[node.id] == link_faults:
                    await changed.wait()
                    continue
                try:
                    await self._calls.set_link_faults(supervisor.node, link_faults)
                except NodeCallFailed:
                    await trio.sleep(PUSH_RETRY_S)
                    continue
                self._confirmed[node.id] = link_faults
                self.wake_waiters()

    # ------------------------------------------------------------------------------------------------------- changes

    def _set_table(self, table: FaultTable, why: str = "") -> list[Fault]:
        """Install and save a new table, and emit an event for each change. Return the faults that ended.

        `why` is the reason for a change that the host makes by itself. Without it, the events name the user as their
        source.
        """
        before = self._table
        self._table = table
        if table == before:
            return []
        self._remember_ended(before, table)
        self._save(table)
        self._pacing.set_target(table.pace, stop=table.stops_timers)
        self._tasks.set_faults(table.faults)
        for text, data in fault_events(before, table, why):
            self._events.emit(EventKind.FAULT, text, by=HOST_NAME if why else YOU, data=data)
        self.wake_waiters()
        return before.ended_faults(table)

    def _remember_ended(self, before: FaultTable, after: FaultTable) -> None:
        ids = {fault.id for fault in before.ended_faults(after) if fault.traffic}
        reports = (self._tasks.with_traffic_findings(report) for report in before.reports() if report.id in ids)
        self._ended_reports.extend(attrs.evolve(report, held=0, ended=self._wall()) for report in reports)

    async def _begin_fault(self, table: FaultTable) -> Done:
        """Install a table whose last fault is new, and wait until that fault applies to the nodes and tasks."""
        self._set_table(table)
        await self._wait_until_nodes_confirm()
        await self._tasks.wait_settled()
        return Done(table.faults[-1].text, fault_id=table.faults[-1].id)

    async def _end_faults(self, table: FaultTable) -> tuple[list[str], list[str]]:
        """Install a table with fewer faults. Return descriptions of the ended faults, and any node start errors."""
        ended = self._set_table(table)
        refused = await self._undo_effects(ended)
        return [fault.text for fault in ended], refused

    async def _undo_effects(self, ended: list[Fault]) -> list[str]:
        """Undo the effects of ended faults: start nodes and update links. Return the errors of failed starts."""
        powered = {*fault.nodes for fault in ended if traits_of(fault.kind).is_power}
        refused = await self._power_on(name for name in self.supervisors if name in powered)
        await self._pacing.wait_for_target_pace()
        await self._wait_until_nodes_confirm()
        await self._tasks.wait_settled()
        return list(refused.values())

    async def _power_on(self, names: Iterable[str]) -> dict[str, str]:
        """Start these nodes concurrently, and return the errors by node name."""
        refused: dict[str, str] = {}

        async def start(name: str) -> None:
            if error := await self.supervisors[name].try_start():
                refused[name] = error

        async with trio.open_nursery() as nursery:
            for name in names:
                nursery.start_soon(start, name)
        return refused

    async def _wait_until_nodes_confirm(self) -> None:
        """Wait until every running node has confirmed its link faults and slow motion, up to PUSH_TIMEOUT_S."""
        with trio.move_on_after(PUSH_TIMEOUT_S):
            while True:
                changed = self._changed.upcoming
                links = self._wanted_link_faults()
                running = [
                    supervisor.node.id
                    for supervisor in self.supervisors.values()
                    if supervisor.power is host_calls.Power.RUNNING
                ]
                if all(self._confirmed[id] == links[id] for id in running):
                    return
                await changed.wait()

    def _find_supervisor(self, name: str) -> NodeSupervisor:
        """Return the supervisor of the node with this name or ID. Raises InvalidFault."""
        supervisor = self.supervisors.get(self._names.get(name, name))
        if supervisor is None:
            raise InvalidFault(f"no such node: {name}; the nodes are {' '.join(self.supervisors)}")
        return supervisor


def _format_result(verb: str, ended: Sequence[str], refused: Sequence[str]) -> Done:
    """Format the response to `heal` or `undo`: the faults that ended, and the nodes that failed to start."""
    if not (ended or refused):
        return Done(f"nothing to be {verb}")
    summary = f"{verb}: {', '.join(ended)}" if ended else f"nothing was {verb}"
    failures = tuple(sorted(refused))
    return Done("; ".join([summary, *failures]), summary=summary, failures=failures)
