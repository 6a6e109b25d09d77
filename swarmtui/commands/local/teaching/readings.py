"""Reads a lesson's variables from its cluster. This needs no quorum."""

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress

import trio

from swarmtui.client import Cluster
from swarmtui.client.errors import ClientError
from swarmtui.lessons.variables import ALIVE, CHANGED_ZONES, DISCARDED, NONE, Variables, collect_variables, zone_of
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import RaftRole, ReasonCode, Truncation, new_role, reason_code
from swarmtui.objects.faults.fault_kinds import FaultKind
from swarmtui.objects.records import AnyRecord, Node
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.wire.host_calls import FaultReport, NodePower, Power
from swarmtui.wire.node_calls import Consistency, ListRecords, NodeReport, Observe, Records
from swarmtui.wire.rpc import CallFailed

REPORT_TIMEOUT_S = 1.0
HOST_TIMEOUT_S = 10.0  # a missed answer ends the lesson, and a class may share one busy machine
EVERYTHING = ListRecords(("node", "service", "task", "kv"), Consistency.STALE)


class Readings:
    """Reads the cluster's state, and counts what has happened since `forget_history`."""

    def __init__(self) -> None:
        self.faults: Sequence[FaultReport] = ()
        self._voters: set[str] = set()  # the names in the configuration of the last leader that was seen
        self._records: Records | None = None
        self._last_events: dict[tuple[str, float], int] = {}  # by the node's name and the start of its process
        self._counted_at: dict[str, object] = {}  # each node's state when its events were last counted
        self.forget_history()

    def forget_history(self) -> None:
        self._discarded = 0
        self._transfers: Counter[str] = Counter()
        self._first_zones: dict[str, str] = {}  # by the node's ID

    async def read(self, cluster: Cluster) -> Variables:
        host = await cluster.host.report(HOST_TIMEOUT_S)
        self.faults = host.faults
        reports = await self._manager_reports(cluster)
        records = await self._newest_records(cluster, reports)
        return {
            **collect_variables(reports, records, self.faults),
            **{f"{node.name}.transfers": str(self._transfers[node.name]) for node in cluster.manifest.nodes},
            ALIVE: str(self._count_living_voters(reports, host.nodes)),
            DISCARDED: str(self._discarded),
            CHANGED_ZONES: str(self._count_changed_zones(records)),
        }

    def _count_living_voters(self, reports: Sequence[NodeReport], nodes: Sequence[NodePower]) -> int:
        """Count by the host's processes, so that neither an election nor a slow response lowers the number."""
        leaders = [report for report in reports if report.holds_quorum]
        if leaders:
            newest = max(leaders, key=lambda report: report.term)
            self._voters = {name for _, name in newest.voters}
        return sum(node.name in self._voters and node.power == Power.RUNNING for node in nodes)

    async def _newest_records(self, cluster: Cluster, reports: Sequence[NodeReport]) -> Sequence[AnyRecord]:
        newest = max(reports, key=lambda report: report.applied, default=None)
        if newest is None:
            return ()
        if self._records is None or self._records.index != newest.applied:
            self._records = await cluster.read_one(newest.name, EVERYTHING)
        return () if self._records is None else self._records.records

    async def _manager_reports(self, cluster: Cluster) -> list[NodeReport]:
        """Return the reports of the managers that respond. A paused one is not asked, as every page would wait."""
        paused = {*fault.nodes for fault in self.faults if fault.kind == FaultKind.PAUSE}
        reports = []

        async def ask(name: str) -> None:
            with suppress(ClientError, CallFailed, trio.TooSlowError):
                report = await cluster.report(name, REPORT_TIMEOUT_S)
                if report is not None:
                    # The events come second, so that a goal is never seen before the broken rule that led to it.
                    await self._count_events(cluster, report)
                    reports.append(report)

        async with open_unwrapping_nursery() as nursery:
            for manager in cluster.manifest.managers:
                if manager.name not in paused:
                    nursery.start_soon(ask, manager.name)
        return reports

    async def _count_events(self, cluster: Cluster, report: NodeReport) -> None:
        state = (report.started_at, report.raft_role, report.term, report.last, report.commit)
        if self._counted_at.get(report.name) == state:
            return
        process = (report.name, report.started_at)
        call = Observe(self._last_events.get(process, -1), marks=False, follow=False)
        with trio.fail_after(REPORT_TIMEOUT_S):
            async for event in cluster.stream(report.name, call):
                self._last_events[process] = event.seq
                self._count(event)
        self._counted_at[report.name] = state

    def _count(self, event: Event) -> None:
        if truncation := Truncation.from_event(event):
            self._discarded += truncation.last - truncation.after
        elif new_role(event) == RaftRole.CANDIDATE and reason_code(event) == ReasonCode.TRANSFER_ASKED:
            self._transfers[event.node] += 1

    def _count_changed_zones(self, records: Sequence[AnyRecord]) -> int:
        """Count the nodes that have left their zone. Giving a new node its first zone is no change."""
        zones = {record.id: zone_of(record) for record in records if isinstance(record, Node)}
        for node_id, zone in zones.items():
            if zone != NONE:
                self._first_zones.setdefault(node_id, zone)
        return sum(self._first_zones.get(node_id, zone) != zone for node_id, zone in zones.items())
