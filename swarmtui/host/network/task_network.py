"""Applies the fault table to the traffic between tasks, and reports what each fault affects and misses."""

import math
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

import attrs
import trio

from swarmtui.engine.hosts_file import read_bridges
from swarmtui.host.events import EventRing
from swarmtui.host.faults import Fault, InvalidFault
from swarmtui.host.feed import ManagerView
from swarmtui.host.network.between_containers.faults import ContainerFaults
from swarmtui.host.network.between_containers.seen import Count
from swarmtui.host.network.bypasses import DirectConnection, SocketScan, scan_task_sockets
from swarmtui.host.network.callers import Callers
from swarmtui.host.network.containers import Container, ContainersUnknown, running_containers
from swarmtui.host.network.coverage import Coverage
from swarmtui.host.network.proxy import FaultProxy
from swarmtui.host.network.tally import FaultEffect
from swarmtui.host.network.task_index import TaskIndex, get_place
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import FaultWarning
from swarmtui.objects.faults.traffic import OUTSIDE_PLACE, TrafficRule
from swarmtui.objects.stacks import stack_of
from swarmtui.platforms.connections import Ends
from swarmtui.util.threads import run_in_thread
from swarmtui.wire.host_calls import FaultReport

SURVEY_INTERVAL_S = 2.0  # between surveys, which are searches for traffic that the active faults miss
# swarmtui's client probes whether a task listens by connecting to it directly. A probe lasts less than this.
PROBE_MAX_S = 1.5
SETTLE_TIMEOUT_S = 30.0  # a fault command returns after this even if an engine has not responded
BYPASSES_MAX = 100  # the most direct connections recorded per fault
LOSS_NOT_APPLIED = "loss affects only the nodes' own traffic, not that of their tasks"
UNIDENTIFIED = "a caller could not be identified, so a fault that may not be meant for it can hold or delay its data"


@attrs.frozen
class _AppliedFault:
    """An active network fault, and the traffic that was found to bypass it.

    `began` is on trio's clock. It is None for a fault of the host's previous run, whose count is lost.
    """

    rule: TrafficRule
    has_loss: bool
    began: float | None
    direct: tuple[DirectConnection, ...] = ()  # the connections across the fault that bypass the proxy
    gaps: tuple[str, ...] = ()  # warnings about other traffic that the fault misses
    affects_containers: bool = False
    # A warning that the fault seems meant for callers outside the cluster. It is dropped once the fault has an effect.
    outside_warning: str = ""
    # Whether the fault was applied to a connection whose caller is unknown. That gets an event but no warning.
    has_unidentified: bool = False

    @property
    def warnings(self) -> list[str]:
        return [
            *(connection.bypass.text for connection in self.direct),
            *self.gaps,
            *filter(None, [self.outside_warning]),
        ]


class TaskNetwork:
    """Applies network faults to the traffic between tasks while `run` runs. Call `on_change` when `view` changes."""

    def __init__(
        self,
        directory: Path,
        cluster_id: str,
        view: Callable[[], ManagerView],
        node_pids: Callable[[], Collection[int]],
        events: EventRing,
    ) -> None:
        self._directory = directory
        self._cluster_id = cluster_id
        self._view = view
        self._node_pids = node_pids
        self._events = events
        self.proxy = FaultProxy(
            Callers(self._build_task_index, self._list_containers), lambda task: get_place(task, view())
        )
        self._containers = ContainerFaults(
            cluster_id,
            lambda: self._list_containers(self._build_task_index(), with_others=True),
            lambda task: get_place(task, view()),
            lambda text: events.emit(EventKind.HOST, text),
        )
        self._faults: dict[int, _AppliedFault] = {}  # by ID, oldest first
        self._is_released = False
        self._changed = trio.Event()
        self._survey_at = math.inf
        self._outside_since: dict[Ends, float] = {}  # when each direct connection from outside was first seen
        self._unsettled: list[trio.Event] = []  # one event per change of the faults that `run` is still applying

    # -------------------------------------------------------------------------------------------------------- faults

    def services(self) -> set[str]:
        return {service.name for service in self._view().services.values()}

    async def prepare(self, rule: TrafficRule) -> None:
        """Check a new fault's rule before the fault is recorded. Raises InvalidFault if it cannot be applied.

        Applying a rule between containers can fail, so that part is put into force here. The rest follows in
        `set_faults`, which must be called next.
        """
        await trio.lowlevel.checkpoint()
        coverage = self._build_coverage(self._build_task_index())
        if refusal := coverage.why_refused(rule):
            raise InvalidFault(refusal)
        if coverage.affects_containers(rule):
            await self._containers.prepare(rule)

    def set_faults(self, faults: Sequence[Fault], *, are_restored: bool = False) -> None:
        """Apply the network faults among `faults`. `are_restored` says that they began before this host started."""
        applied: dict[int, _AppliedFault] = {}
        for fault in faults:
            rule = fault.traffic
            if not rule or self._is_released:
                continue
            if fault.id in self._faults:
                applied[fault.id] = attrs.evolve(self._faults[fault.id], rule=rule)
            else:
                began = None if are_restored else trio.current_time()
                applied[fault.id] = _AppliedFault(rule, any(wire.loss for wire in fault.wires), began)
        if applied != self._faults:
            self._faults = applied
            self.proxy.set_rules({id: fault.rule for id, fault in applied.items()})
            self._containers.set_rules(fault.rule for fault in applied.values())
            self._request_survey()

    def _request_survey(self) -> None:
        self._survey_at = -math.inf
        self._unsettled.append(trio.Event())
        self._changed.set()

    async def survey(self) -> None:
        """Search for traffic that bypasses the active faults now, instead of at the next interval."""
        if self._faults:
            self._request_survey()
            await self._containers.update_counts()
        await self.wait_settled()

    def release(self) -> None:
        """Lift all faults between tasks permanently, so that tasks can reach each other during the shutdown."""
        self._is_released = True
        self.set_faults(())

    async def wait_settled(self) -> None:
        """Wait until the latest faults are applied to all open connections, and the search for bypasses is done."""
        with trio.move_on_after(SETTLE_TIMEOUT_S):
            if self._unsettled:
                await self._unsettled[-1].wait()
            await self._containers.wait_settled()
        await self.proxy.arrivals.wait_routed()

    def with_traffic_findings(self, report: FaultReport) -> FaultReport:
        """Return the report with the connections that its fault has affected, and the traffic that it misses."""
        fault = self._faults.get(report.id)
        if fault is None:
            return report
        bypasses = tuple(dict.fromkeys(connection.bypass for connection in fault.direct))
        missed = self._containers.gaps(fault.rule) if fault.affects_containers else []
        count = self._count_affected(report.id)
        effects = self.proxy.count_effects(report.id)
        gaps = [*fault.gaps, *missed]
        if fault.outside_warning and not (count and count.connections):
            gaps.append(fault.outside_warning)
        return attrs.evolve(
            report,
            held=self.proxy.count_blocked_connections(fault.rule),
            connections=None if count is None else count.connections,
            idle=0 if count is None else count.idle,
            unidentified=effects[FaultEffect.UNIDENTIFIED],
            overridden=effects[FaultEffect.OVERRIDDEN],
            bypasses=bypasses,
            gaps=tuple(gaps),
        )

    def _count_affected(self, id: int) -> Count | None:
        """Count the connections that the fault has affected. Return None if they may all have gone unnoticed.

        The count is incomplete if a container's sockets cannot be read, or if the fault began before this host did. It
        is then returned only if it shows an effect on a connection that had data to send.
        """
        fault = self._faults[id]
        between_containers = self._containers.count_affected(fault.rule, fault.began or -math.inf)
        is_complete = between_containers is not None and fault.began is not None
        between_containers = between_containers or Count()
        effects = self.proxy.count_effects(id)
        idle = effects[FaultEffect.IDLE]
        count = Count(
            effects[FaultEffect.APPLIED] + idle + between_containers.connections, idle + between_containers.idle
        )
        return count if is_complete or count.connections > count.idle else None

    # -------------------------------------------------------------------------------------------------- background work

    def on_change(self) -> None:
        if self._faults:
            self._changed.set()
            self._containers.on_change()

    async def run(self) -> None:
        """Apply the faults until cancelled. Can be restarted after an error."""
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._containers.run)  # separately, so that a slow engine does not delay the proxy
            await self._follow_faults()

    async def _follow_faults(self) -> None:
        while True:
            self._changed = trio.Event()
            settling = list(self._unsettled)
            await self.proxy.identify_open_connections()
            if trio.current_time() >= self._survey_at:
                self._survey_at = trio.current_time() + SURVEY_INTERVAL_S if self._faults else math.inf
                await self._find_unaffected_traffic()
            for event in settling:
                self._unsettled.remove(event)
                event.set()
            with trio.move_on_at(self._survey_at):
                await self._changed.wait()

    async def _find_unaffected_traffic(self) -> None:
        """Update each fault's record of the traffic that it misses, and emit an event for each new warning."""
        index = self._build_task_index()
        places = [index.places[id] for id in index.live]
        separating = set()  # the IDs of the faults that have live tasks on at least two sides
        for id, fault in self._faults.items():
            sides = set(map(fault.rule.side_index, places)) - {None}
            if len(sides) > 1:
                separating.add(id)
        with_outside = any(fault.rule.names_outside for fault in self._faults.values())
        scan = SocketScan()
        if separating or with_outside:
            scan = await self._scan_sockets(index, with_outside)
        scanned = (*scan.direct, *self._lasting_connections(scan.from_outside))
        coverage = self._build_coverage(index)
        listening = {place.service for place in scan.listening}
        for id, fault in self._faults.items():
            rule = fault.rule
            direct = [
                connection
                for connection in (*fault.direct, *scanned)
                if rule.separates(connection.caller, connection.target)
            ]
            gaps = list(coverage.gap_warnings(rule, [*places, OUTSIDE_PLACE], listening))
            if fault.has_loss and id in separating:
                gaps.append(LOSS_NOT_APPLIED)
            gaps += sorted(
                f"{place} has a process that this user cannot inspect, so this fault may miss its connections"
                for place in scan.hidden
                if rule.side_index(place) is not None
            )
            count = self._count_affected(id) or Count()
            self._faults[id] = attrs.evolve(
                fault,
                direct=tuple(dict.fromkeys(direct))[:BYPASSES_MAX],
                gaps=tuple(gaps),
                affects_containers=coverage.affects_containers(rule, places),
                outside_warning="" if count.connections else coverage.outside_warning(rule),
                has_unidentified=fault.has_unidentified or self.proxy.count_effects(id)[FaultEffect.UNIDENTIFIED] > 0,
            )
            if self._faults[id].has_unidentified and not fault.has_unidentified:
                self._events.emit(EventKind.HOST, UNIDENTIFIED, data=FaultWarning(fault=id))
            for warning in self._faults[id].warnings:
                if warning not in fault.warnings:
                    self._events.emit(EventKind.HOST, f"warning: {warning}", data=FaultWarning(fault=id))

    def _lasting_connections(self, connections: Mapping[Ends, DirectConnection]) -> list[DirectConnection]:
        """Return those of the open connections from outside that are too old to be probes."""
        now = trio.current_time()
        self._outside_since = {ends: self._outside_since.get(ends, now) for ends in connections}
        return [connections[ends] for ends, since in self._outside_since.items() if now - since >= PROBE_MAX_S]

    async def _scan_sockets(self, index: TaskIndex, with_outside: bool) -> SocketScan:
        if not with_outside and all(task.spec.is_container for task in index.live.values()):
            return SocketScan()
        containers: list[Container] = []
        with suppress(ContainersUnknown):  # the nodes already report an unreachable engine
            containers = await self._list_containers(index)
        return await run_in_thread(partial(scan_task_sockets, index, containers, with_outside=with_outside))

    # ---------------------------------------------------------------------------------------------------------- queries

    def _build_task_index(self) -> TaskIndex:
        return TaskIndex(self._view(), self._cluster_id, self._node_pids())

    async def _list_containers(self, index: TaskIndex, *, with_others: bool = False) -> list[Container]:
        if not any(service.spec.task_template.is_container for service in index.services.values()):
            return []
        return await running_containers(self._directory, self._cluster_id, index.live.values(), with_others=with_others)

    def _build_coverage(self, index: TaskIndex) -> Coverage:
        stacks = {stack_of(service.spec.task_template.container_spec.labels) for service in index.services.values()}
        return Coverage(index.services, {stack for stack in stacks if read_bridges(self._directory, stack)})
