"""Adds up what each fault, drain or update in "What happened" has cost the users of published ports.

The cost of a row is the connections that were made, delayed or lost because of it. Counting begins with the host's
report that covers the row's time. It continues while the row is in progress, and then until the connections have had no
trouble for CALM_S. Once a row is over, the next row ends its counting, so that it is not blamed for later trouble.
"""

import math
from collections.abc import Iterable, Sequence

import attrs

from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.model.connection_history import ConnectionHistory, ConnectionTotals
from swarmtui.console.model.happened.incident_tracker import IncidentTracker
from swarmtui.console.model.happened.recovery import Recovery
from swarmtui.objects.records import Service
from swarmtui.objects.states import UpdateState
from swarmtui.util.durations import format_duration
from swarmtui.wire.host_calls import HostReport

CALM_S = 2.0  # how long counting continues after a row is over, or after the last trouble
SERVICES_MAX = 3  # how many services a row names; those with trouble come first
STEPS_BEFORE_COST = 2  # the later steps of a row are the first to be left out for lack of room


@attrs.define
class Cost:
    """The connections of one row, by service, from the reports up to `counted_until`. Reports after `ends` are ignored.

    The services in `ignored_services` are not counted: their ports were closed before the row or by a `stop`, or a
    later row counts them.
    """

    counted_until: float
    ends: float
    ignored_services: frozenset[str]
    services: dict[str, ConnectionTotals] = attrs.field(factory=dict)

    def count(self, connections: ConnectionHistory, next_row_at: float) -> None:
        """Add the reports that have not been counted yet.

        Trouble after `next_row_at` belongs to the next row. From then on, a service is counted only as long as its port
        stays closed.
        """
        for second, report in connections.reports.items():
            if not self.counted_until < report.time <= self.ends:
                continue
            self.counted_until = report.time
            by_service = connections.seconds[second]
            if report.time > next_row_at:
                self.ignored_services |= {name for name in by_service if not self._is_closed(name)}
            reported = {name: totals for name, totals in by_service.items() if name not in self.ignored_services}
            for name in self.ignored_services & self.services.keys():
                self.services[name] = attrs.evolve(self.services[name], is_closed=False)  # its time no longer grows
            for name in (self.services.keys() | reported.keys()) - self.ignored_services:
                so_far = self.services.get(name, ConnectionTotals())
                self.services[name] = so_far.followed_by(reported.get(name, ConnectionTotals()))
            if any(totals.has_trouble for totals in reported.values()):
                self.ends = max(self.ends, report.time + CALM_S)

    def _is_closed(self, service: str) -> bool:
        return service in self.services and self.services[service].is_closed

    def steps(self) -> dict[str, ConnectionTotals]:
        """Describe the cost of each service as a step of a banner, the worst first. Each step maps to its numbers."""

        def rank(name: str) -> tuple[bool, bool, str]:
            return self.services[name].are_all_served, not self.services[name].has_trouble, name

        names = sorted(self.services, key=rank)[:SERVICES_MAX]
        return {f"{name}: {describe_cost(self.services[name])}": self.services[name] for name in names}


class Costs:
    """The costs of the rows, which are identified by their time."""

    def __init__(self) -> None:
        self._costs: dict[float, Cost] = {}

    def update(
        self,
        incident_tracker: IncidentTracker,
        host: HostReport | None,
        services: Sequence[Service],
        connections: ConnectionHistory,
        now: float,
    ) -> None:
        """Bring the costs up to date. Call this right after the rows in progress were written again."""
        rows = incident_tracker.banners.rows
        in_progress = incident_tracker.banners.take_in_progress()
        in_progress |= _network_fault_times(rows, host)
        in_progress |= _paused_update_times(rows, services)
        in_progress |= _rollback_times(services)
        if isinstance(incident_tracker.current, Recovery):  # the end of an outage belongs to the cost of its fault
            in_progress.discard(incident_tracker.current.began)
        costs = {}
        for row in rows:
            if row.since in self._costs:
                costs[row.since] = self._costs[row.since]
            elif row.faults or row.task or row.since in in_progress:
                costs[row.since] = Cost(row.since, row.since + CALM_S, connections.closed_before(row.since))
        self._costs = costs
        stopped = {service.name for service in services if service.stopped}
        next_since = math.inf
        for since, cost in reversed(costs.items()):
            cost.ignored_services |= stopped
            if since in in_progress:
                cost.ends = max(cost.ends, now + CALM_S)
                cost.count(connections, math.inf)
            elif now < cost.ends + CALM_S:  # a report may arrive late
                cost.count(connections, next_since)
            next_since = since

    def with_cost(self, row: Banner) -> Banner:
        """Return the row with its cost inserted among its steps."""
        cost = self._costs.get(row.since)
        if cost is None or not cost.services:
            return row
        steps = cost.steps()
        parts = (*row.parts[:STEPS_BEFORE_COST], *steps, *row.parts[STEPS_BEFORE_COST:])
        bad_news = tuple(step for step, totals in steps.items() if not totals.are_all_served)
        # A row's first step has its colour, and connections that were all served are no warning.
        ink = row.ink if row.steps or bad_news else "good"
        return attrs.evolve(row, parts=parts, bad_news=bad_news, ink=ink)


def _network_fault_times(rows: Iterable[Banner], host: HostReport | None) -> set[float]:
    """Return the times of the rows whose network fault is in force, and so may still harm a connection."""
    faults = host.faults if host is not None else ()
    in_force = {fault.id for fault in faults if fault.traffic is not None}
    return {row.since for row in rows if in_force.intersection(row.faults)}


def _paused_update_times(rows: Iterable[Banner], services: Iterable[Service]) -> set[float]:
    """Return the times of the rows whose update is still paused, so that its failing tasks may get connections."""
    latest = {row.paused_service: row.since for row in rows}
    times = set()
    for service in services:
        is_paused = service.update_status is not None and service.update_status.state is UpdateState.PAUSED
        if is_paused and service.id in latest:
            times.add(latest[service.id])
    return times


def _rollback_times(services: Iterable[Service]) -> set[float]:
    """Return when the rollbacks in progress began. Their rows are written only when the service changes."""
    updates = (service.update_status for service in services if service.update_status is not None)
    return {update.started_at for update in updates if update.state is UpdateState.ROLLBACK_STARTED}


def describe_cost(connections: ConnectionTotals) -> str:
    """Return a text such as `41 connections, none failed`."""
    count = connections.accepted + connections.failed + connections.waiting
    parts = []
    if connections.was_closed:
        # Nobody can count the connections that a closed port refuses, so any total would be too low.
        so_far = " so far" if connections.is_closed else ""
        parts.append(f"port closed for {format_duration(connections.closed_s)}{so_far}")
    elif count:
        parts.append(_count_text(count))
        if connections.are_all_served:
            parts.append("none failed")
    if connections.failed and connections.was_closed:
        parts.append(f"at least {_count_text(connections.failed)} failed")
    elif connections.failed:
        parts.append(f"{connections.failed:,} failed")
    if connections.broken:
        noun = "connection" if connections.broken == 1 else "connections"
        parts.append(f"{connections.broken:,} open {noun} broke")
    if connections.waiting:
        parts.append(f"{connections.waiting:,} kept waiting")
    if connections.waited:
        parts.append(f"{connections.waited:,} waited up to {format_duration(connections.longest_wait_s)}")
    return ", ".join(parts)


def _count_text(count: int) -> str:
    return "1 connection" if count == 1 else f"{count:,} connections"
