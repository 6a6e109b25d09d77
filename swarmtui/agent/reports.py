"""Keeps each task's latest status until the leader acknowledges it. Does no I/O.

States only advance, so a newer status replaces one that has not been sent yet.
"""

from __future__ import annotations

import attrs

from swarmtui.objects.records import TaskStatus
from swarmtui.objects.states import TaskState

STATUSES_PER_REPORT_MAX = 100  # Each report becomes one store transaction.
REPORTS_IN_FLIGHT_MAX = 2  # When many tasks change at once, this makes reports larger rather than more numerous.
RESEND_S = 2.0


@attrs.define
class _Flight:
    sent_at: float
    statuses: dict[str, TaskStatus]


class Reports:
    def __init__(self) -> None:
        self.statuses: dict[str, TaskStatus] = {}
        """The latest status of each task, keyed by task ID."""
        self._untold: dict[str, None] = {}  # an ordered set of task IDs
        self._flights: dict[int, _Flight] = {}
        self._serial = 0

    def put(self, task_id: str, status: TaskStatus) -> None:
        self.statuses[task_id] = status
        self._untold[task_id] = None

    def repeat(self, task_id: str) -> None:
        """Queue a task's status again, because the leader's copy is out of date."""
        if task_id in self.statuses:
            self._untold[task_id] = None

    def forget(self, task_id: str) -> None:
        self.statuses.pop(task_id, None)
        self._untold.pop(task_id, None)

    def start_session(self) -> None:
        """Queue all statuses again for a new session."""
        self._flights.clear()
        self._untold = dict.fromkeys(self.statuses)

    def next(self, now: float) -> tuple[int, tuple[tuple[str, TaskStatus], ...]] | None:
        """Return the serial number and statuses of the next report, or None if nothing can be sent now."""
        if not self.waiting:
            return None
        chosen = list(self._untold)[:STATUSES_PER_REPORT_MAX]
        batch = {task_id: self.statuses[task_id] for task_id in chosen}
        for task_id in chosen:
            del self._untold[task_id]
        self._serial += 1
        self._flights[self._serial] = _Flight(now, batch)
        return self._serial, tuple(batch.items())

    def acknowledge(self, serial: int) -> None:
        self._flights.pop(serial, None)

    def expire(self, now: float) -> None:
        """Queue the statuses of unacknowledged reports again once they time out, unless they were superseded."""
        for serial in [serial for serial, flight in self._flights.items() if flight.sent_at + RESEND_S <= now]:
            for task_id, status in self._flights.pop(serial).statuses.items():
                if self.statuses.get(task_id) is status:
                    self._untold[task_id] = None

    @property
    def waiting(self) -> bool:
        """Whether a report can be sent now."""
        return bool(self._untold) and len(self._flights) < REPORTS_IN_FLIGHT_MAX

    @property
    def urgent(self) -> bool:
        """Whether an unsent status is RUNNING or terminal. Earlier states are worth delaying."""
        return any(self.statuses[task_id].state >= TaskState.RUNNING for task_id in self._untold)

    @property
    def settled(self) -> bool:
        """Whether all statuses have been sent and acknowledged."""
        return not self._untold and not self._flights

    @property
    def expires_at(self) -> float | None:
        """The time at which the oldest unacknowledged report times out, or None."""
        return min((flight.sent_at + RESEND_S for flight in self._flights.values()), default=None)
