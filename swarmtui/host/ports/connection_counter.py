"""Counts what becomes of the connections to published ports, and reports it once a second.

It knows only what TCP shows: whether and when a task accepted a connection, and whether that was cut short. It never
sees the data. There is a report only for a second in which something was counted, waited or was closed, so the counter
sleeps while there is no traffic.
"""

import math
from collections import Counter, deque
from collections.abc import AsyncIterator, Callable, Collection
from time import time as wall_time

import attrs
import trio

from swarmtui.util.notifier import Notifier
from swarmtui.wire.host_calls import ConnectionCounts, PortCount

WAIT_MIN_S = 0.25  # a shorter wait may come from a busy machine alone
REPORTS_KEPT = 60  # for a console that opens later
REPORT_AT_S = 0.8  # into each second of the clock, so that a console has the report when it draws that second
INTERVAL_MIN_S = 0.05  # a timer may fire early, which must not give one second two reports
CLOSED_REPORTED_S = 600.0  # a closed port is reported for this long after its last connection; then it counts as unused


@attrs.define
class _Tally:
    """What happened at one port since the last report. See `PortCount`."""

    accepted: Counter[str] = attrs.field(factory=Counter)
    waited: int = 0
    longest_wait_s: float = 0.0
    failed: int = 0
    broken: int = 0
    closed_s: float = 0.0


@attrs.define(eq=False)
class _Port:
    """A port that has had a connection. Its times are on trio's clock."""

    service: str
    visited_at: float  # when the latest connection arrived
    closed_at: float | None = None  # the start of the closed time that has not been reported yet
    tally: _Tally = attrs.field(factory=_Tally)

    def count_closed_time(self, now: float) -> None:
        """Add the time since `closed_at` to the tally, if the port is closed."""
        if self.closed_at is not None:
            self.tally.closed_s += now - self.closed_at
            self.closed_at = now


@attrs.define(eq=False)
class Visit:
    """One connection. `task_id` is empty until it has reached a task."""

    port: _Port
    arrived_at: float
    task_id: str = ""


class ConnectionCounter:
    """Call `begin` and `end` for each connection, and `reach` in between if a task's port accepts it.

    `is_paused` is asked about a task's ID, because the kernel accepts connections for a paused program too.
    """

    def __init__(self, is_paused: Callable[[str], bool]) -> None:
        self._is_paused = is_paused
        self._ports: dict[int, _Port] = {}
        self._waiting: set[Visit] = set()
        self._reports: deque[ConnectionCounts] = deque(maxlen=REPORTS_KEPT)
        self._report_count = 0
        self._has_news = trio.Event()
        self._reported = Notifier()

    # ------------------------------------------------------------------------------------------------------ counting

    def begin(self, number: int, service: str) -> Visit:
        """Record a new connection to the port with this number."""
        now = trio.current_time()
        port = self._ports.get(number)
        if port is None or port.service != service:
            port = _Port(service, now)
            self._ports[number] = port
        port.visited_at = now
        visit = Visit(port, now)
        self._waiting.add(visit)
        self._has_news.set()
        return visit

    def reach(self, visit: Visit, task_id: str) -> None:
        """Record that a task's port accepted the connection. It counts as waiting while that task is paused."""
        visit.task_id = task_id
        if not self._is_paused(task_id):
            self._count_accepted(visit)

    def end(self, visit: Visit, *, is_broken: bool) -> None:
        """Record the end of a connection. `is_broken` says that it was cut short instead of closed normally."""
        if visit not in self._waiting:
            if is_broken:
                visit.port.tally.broken += 1
                self._has_news.set()
        elif visit.task_id and not is_broken:
            self._count_accepted(visit)
        else:
            self._waiting.remove(visit)
            visit.port.tally.failed += 1

    def _count_accepted(self, visit: Visit) -> None:
        self._waiting.remove(visit)
        tally = visit.port.tally
        tally.accepted[visit.task_id] += 1
        wait_s = trio.current_time() - visit.arrived_at
        if wait_s >= WAIT_MIN_S:
            tally.waited += 1
            tally.longest_wait_s = max(tally.longest_wait_s, wait_s)

    def set_closed(self, number: int, *, is_closed: bool) -> None:
        """Record whether the port is closed. Only the time is counted, as the host never sees a refused connection."""
        port = self._ports.get(number)
        if port is None:
            return
        now = trio.current_time()
        port.count_closed_time(now)
        port.closed_at = None
        if is_closed and now - port.visited_at < CLOSED_REPORTED_S:
            port.closed_at = now
            self._has_news.set()

    def keep_only(self, services: Collection[str]) -> None:
        """Forget the ports of the services that were removed."""
        self._ports = {number: port for number, port in self._ports.items() if port.service in services}

    # ----------------------------------------------------------------------------------------------------- reporting

    @property
    def latest(self) -> ConnectionCounts | None:
        return self._reports[-1] if self._reports else None

    async def run(self, on_report: Callable[[], None]) -> None:
        """Make the reports until cancelled."""
        while True:
            await self._has_news.wait()
            now = wall_time()
            # The next time that lies REPORT_AT_S into a second, and at least INTERVAL_MIN_S from now.
            due = math.ceil(now + INTERVAL_MIN_S - REPORT_AT_S) + REPORT_AT_S
            await trio.sleep(due - now)
            self._has_news = trio.Event()
            if counts := self._take_counts():
                self._reports.append(ConnectionCounts(due, counts))
                self._report_count += 1
                self._reported.notify()
                on_report()
            if self._waiting or any(port.closed_at is not None for port in self._ports.values()):
                self._has_news.set()

    async def follow(self) -> AsyncIterator[ConnectionCounts]:
        """Yield the reports that are kept, and then each new one."""
        seen_count = 0
        while True:
            reported = self._reported.upcoming
            unseen_count = self._report_count - seen_count
            seen_count = self._report_count
            if unseen_count:
                for report in list(self._reports)[-unseen_count:]:
                    yield report
            await reported.wait()

    def _take_counts(self) -> tuple[PortCount, ...]:
        """Return the counts of the ports at which something happened, and begin new ones."""
        now = trio.current_time()
        for visit in list(self._waiting):
            if visit.task_id and not self._is_paused(visit.task_id):
                self._count_accepted(visit)
        waiting = Counter(visit.port for visit in self._waiting if now - visit.arrived_at >= WAIT_MIN_S)
        counts = []
        for number, port in self._ports.items():
            port.count_closed_time(now)
            if now - port.visited_at >= CLOSED_REPORTED_S:
                port.closed_at = None
            tally = port.tally
            port.tally = _Tally()
            has_nothing_to_report = tally == port.tally and not waiting[port]  # `port.tally` is now empty
            if has_nothing_to_report:
                continue
            count = PortCount(
                port=number,
                service=port.service,
                accepted=dict(tally.accepted),
                waited=tally.waited,
                longest_wait_s=tally.longest_wait_s,
                waiting=waiting[port],
                failed=tally.failed,
                broken=tally.broken,
                closed_s=tally.closed_s,
                is_closed=port.closed_at is not None,
            )
            counts.append(count)
        return tuple(counts)
