"""Keeps each task's latest status until the leader acknowledges it. Does no I/O.

States only advance, so a newer status replaces one that has not been sent yet.
"""

from msgspec import Struct

from swarmtui.objects.records import TaskStatus
from swarmtui.objects.states import TaskState

STATUSES_PER_REPORT_MAX = 100  # The leader merges the reports of all nodes into batches for the store.
REPORTS_IN_FLIGHT_MAX = 2  # a low limit, so that many simultaneous changes are batched into few reports
RESEND_S = 2.0


class _SentReport(Struct):
    sent_at: float
    statuses: dict[str, TaskStatus]


class StatusReports:
    def __init__(self) -> None:
        self.statuses: dict[str, TaskStatus] = {}
        """The latest status of each task, keyed by task ID."""
        self._unsent: dict[str, None] = {}  # an ordered set of task IDs
        self._in_flight: dict[int, _SentReport] = {}
        self._serial = 0

    def put(self, task_id: str, status: TaskStatus) -> None:
        self.statuses[task_id] = status
        self._unsent[task_id] = None

    def resend(self, task_id: str) -> None:
        """Queue a task's status again, because the leader's copy is out of date."""
        if task_id in self.statuses:
            self._unsent[task_id] = None

    def forget(self, task_id: str) -> None:
        self.statuses.pop(task_id, None)
        self._unsent.pop(task_id, None)

    def start_session(self) -> None:
        """Queue all statuses again for a new session."""
        self._in_flight.clear()
        self._unsent = dict.fromkeys(self.statuses)

    def next_report(self, now: float) -> tuple[int, tuple[tuple[str, TaskStatus], ...]] | None:
        """Return the serial number and statuses of the next report, or None if nothing can be sent now."""
        if not self.can_send:
            return None
        task_ids = list(self._unsent)[:STATUSES_PER_REPORT_MAX]
        batch = {task_id: self.statuses[task_id] for task_id in task_ids}
        for task_id in task_ids:
            del self._unsent[task_id]
        self._serial += 1
        self._in_flight[self._serial] = _SentReport(now, batch)
        return self._serial, tuple(batch.items())

    def acknowledge(self, serial: int) -> None:
        self._in_flight.pop(serial, None)

    def expire(self, now: float) -> None:
        """Queue the statuses of unacknowledged reports again once they time out, unless they were superseded."""
        expired_serials = [serial for serial, report in self._in_flight.items() if report.sent_at + RESEND_S <= now]
        for serial in expired_serials:
            for task_id, status in self._in_flight.pop(serial).statuses.items():
                if self.statuses.get(task_id) is status:
                    self._unsent[task_id] = None

    @property
    def can_send(self) -> bool:
        return bool(self._unsent) and len(self._in_flight) < REPORTS_IN_FLIGHT_MAX

    @property
    def is_urgent(self) -> bool:
        """Whether a RUNNING or terminal status is waiting to be sent. Earlier states may be delayed."""
        return any(self.statuses[task_id].state >= TaskState.RUNNING for task_id in self._unsent)

    @property
    def is_all_acknowledged(self) -> bool:
        return not self._unsent and not self._in_flight

    @property
    def expires_at(self) -> float | None:
        """The time at which the oldest unacknowledged report times out, or None."""
        return min((report.sent_at + RESEND_S for report in self._in_flight.values()), default=None)
