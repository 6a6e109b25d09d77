"""Keeps the host's counts of the connections to published ports for the last minute, by second and service."""

from collections import Counter
from collections.abc import Iterable, Mapping

import attrs

from swarmtui.console.model.write_rate import GRAPH_SECONDS
from swarmtui.health.update_progress import Generation
from swarmtui.wire.host_calls import ConnectionCounts, PortCount


@attrs.frozen
class ConnectionTotals:
    """The number of connections with each outcome. The fields are those of `PortCount`.

    `to_old` and `to_new` count the accepted connections by the version of their task, while an update lasts.
    """

    accepted: int = 0
    waited: int = 0
    longest_wait_s: float = 0.0
    waiting: int = 0
    failed: int = 0
    broken: int = 0
    closed_s: float = 0.0
    is_closed: bool = False
    to_old: int = 0
    to_new: int = 0

    @property
    def was_closed(self) -> bool:
        return self.closed_s > 0

    @property
    def are_all_served(self) -> bool:
        return not (self.waiting or self.failed or self.broken or self.was_closed)

    @property
    def has_trouble(self) -> bool:
        return bool(self.waited) or not self.are_all_served

    def combined_with(self, other: ConnectionTotals) -> ConnectionTotals:
        """Add the connections of another port in the same second."""
        return ConnectionTotals(
            accepted=self.accepted + other.accepted,
            waited=self.waited + other.waited,
            longest_wait_s=max(self.longest_wait_s, other.longest_wait_s),
            waiting=self.waiting + other.waiting,
            failed=self.failed + other.failed,
            broken=self.broken + other.broken,
            closed_s=max(self.closed_s, other.closed_s),
            is_closed=self.is_closed or other.is_closed,
            to_old=self.to_old + other.to_old,
            to_new=self.to_new + other.to_new,
        )

    def followed_by(self, later: ConnectionTotals) -> ConnectionTotals:
        """Add the connections of a later second."""
        closed_s = self.closed_s + later.closed_s
        return attrs.evolve(
            self.combined_with(later), waiting=later.waiting, closed_s=closed_s, is_closed=later.is_closed
        )


ByService = Mapping[str, ConnectionTotals]


def total(services: Iterable[ConnectionTotals]) -> ConnectionTotals:
    result = ConnectionTotals()
    for connections in services:
        result = result.combined_with(connections)
    return result


class ConnectionHistory:
    """The last minute's connections: the host's `reports`, and their totals by service in `seconds`.

    Both are keyed by the whole second in which the host made the report. `seconds` is replaced, never mutated, so a
    snapshot can share it.
    """

    def __init__(self) -> None:
        self.reports: dict[int, ConnectionCounts] = {}
        self.seconds: Mapping[int, ByService] = {}

    def add(self, report: ConnectionCounts, generations: Mapping[str, Generation]) -> None:
        """Add a report, unless it is known already. `generations` is keyed by task ID."""
        second = int(report.time)
        if second in self.reports:
            return
        services: dict[str, ConnectionTotals] = {}
        for count in report.ports:
            other_ports = services.get(count.service, ConnectionTotals())
            services[count.service] = other_ports.combined_with(_connections_of(count, generations))
        recent_seconds = [other for other in self.reports if abs(second - other) <= GRAPH_SECONDS]
        self.reports = {other: self.reports[other] for other in recent_seconds}
        self.seconds = {other: self.seconds[other] for other in recent_seconds} | {second: services}
        self.reports[second] = report

    def closed_before(self, moment: float) -> frozenset[str]:
        """Return the services that had a closed port in the last report before this moment."""
        earlier = [second for second, report in self.reports.items() if 0 <= moment - report.time <= 1]
        services = self.seconds[max(earlier)] if earlier else {}
        return frozenset(name for name, totals in services.items() if totals.is_closed)


def _connections_of(count: PortCount, generations: Mapping[str, Generation]) -> ConnectionTotals:
    """Convert one port's counts, dividing its accepted connections between old and new tasks."""
    by_generation = Counter[Generation]()
    for task_id, accepted in count.accepted.items():
        by_generation[generations.get(task_id, Generation.NONE)] += accepted
    return ConnectionTotals(
        accepted=by_generation.total(),
        waited=count.waited,
        longest_wait_s=count.longest_wait_s,
        waiting=count.waiting,
        failed=count.failed,
        broken=count.broken,
        closed_s=count.closed_s,
        is_closed=count.is_closed,
        to_old=by_generation[Generation.OLD],
        to_new=by_generation[Generation.NEW],
    )
