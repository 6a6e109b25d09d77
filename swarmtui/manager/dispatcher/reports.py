"""Writes the task statuses that agents report to the store.

Statuses from all nodes are batched into one transaction every few milliseconds. A report is acknowledged once each of
its statuses is stored or skipped. A status is skipped unless it comes from the task's own node, lies between ACCEPTED
and REJECTED, and is newer than the stored one.
"""

from typing import ClassVar

import attrs

from swarmtui.manager.leadership import SessionKey
from swarmtui.manager.reconciler import ControlLoop, Decision, Moment
from swarmtui.manager.shutdown import is_shutting_down, with_exit_as_shutdown
from swarmtui.objects.dependencies import names_to_complete
from swarmtui.objects.dispatch import StatusReport
from swarmtui.objects.operations import OPERATIONS_MAX, Advance, Verdict
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.states import TaskCause, TaskState
from swarmtui.store import Change, Store

BATCH_INTERVAL_S = 0.004
"""The minimum interval between batches. After an idle period, a batch is written immediately."""

BATCHES_IN_FLIGHT_MAX = 2
RETRY_S = 0.1  # the delay after a proposal was refused (no quorum, or a full disk)
TEXT_LENGTH_MAX = 1000  # in characters, for a status's message and for its error


@attrs.define(eq=False)
class _PendingReport:
    """An unacknowledged report. `unstored_count` counts its statuses that are not stored yet."""

    key: SessionKey
    serial: int
    unstored_count: int


@attrs.define(eq=False)
class _PendingStatus:
    """A task's latest unstored status, and the reports that are waiting for it to be stored."""

    status: TaskStatus
    reports: list[_PendingReport]


class ReportWriter(ControlLoop):
    """Batches reported statuses into transactions. Each batch in flight has a key `batch|n`."""

    name: ClassVar[str] = "reports"
    tables: ClassVar[frozenset[str]] = frozenset()

    def __init__(self, store: Store) -> None:
        super().__init__(store, lambda: "")  # this loop creates no records, so it needs no new IDs
        self._waiting: dict[str, _PendingStatus] = {}  # the statuses that are in no batch yet, keyed by task ID
        self._in_flight: dict[str, dict[str, _PendingStatus]] = {}  # the proposed batches, by their key
        self._batch_count = 0
        self._not_before = 0.0  # the earliest time for the next batch
        self._not_before_wall = 0.0  # the same on the wall clock, which `pace stop` does not stop
        self._write_singly = False  # set after an invalid batch, to find the bad status by writing one at a time
        self.reports_to_acknowledge: list[tuple[SessionKey, int]] = []
        """The session and serial number of each report to acknowledge. The dispatcher clears the list."""

    def on_change(self, change: Change, moment: Moment) -> None:
        """Do nothing: this loop watches no tables."""

    def rescan(self, moment: Moment) -> None:
        """Do nothing: this loop's work comes from agents, not from the store."""

    def enqueue(self, key: SessionKey, report: StatusReport) -> None:
        """Queue a report's new statuses for the next batch."""
        # The count starts at 1 and is lowered after the loop, so that a report with nothing to store is acknowledged.
        pending = _PendingReport(key, report.serial, unstored_count=1)
        cluster_is_shutting_down = is_shutting_down(self.store)
        for task_id, reported in report.statuses:
            status = with_exit_as_shutdown(reported) if cluster_is_shutting_down else reported
            if status.cause == TaskCause.DAEMONIZED and not self._may_daemonize(task_id):
                status = attrs.evolve(status, state=TaskState.FAILED, message="failed")
            if not self._should_store(task_id, status, key.node_id):
                continue
            pending.unstored_count += 1
            waiting = self._waiting.get(task_id)
            if waiting is None:
                self._waiting[task_id] = _PendingStatus(_truncate_texts(status), [pending])
            else:
                waiting.reports.append(pending)
                if _is_newer_status(status, waiting.status):
                    waiting.status = _truncate_texts(status)
        self._on_status_stored(pending)

    def has_unstored_end(self, task_id: str) -> bool:
        """Whether the task was reported to have ended, and that status is still on its way to the store."""
        batches = (self._waiting, *self._in_flight.values())
        return any(task_id in batch and batch[task_id].status.state.is_terminal for batch in batches)

    def _may_daemonize(self, task_id: str) -> bool:
        """Whether the task is meant to end. A helper that it leaves behind, such as a build daemon, is no failure."""
        task = self.store.get(Task, task_id)
        if task is None or task.job_iteration:
            return True
        return task.service_name in names_to_complete(self.store.all(Service))

    def _should_store(self, task_id: str, status: TaskStatus, node_id: str) -> bool:
        task = self.store.get(Task, task_id)
        if task is None or task.node_id != node_id:
            return False
        if not TaskState.ACCEPTED <= status.state <= TaskState.REJECTED:
            return False
        if task.status.state.is_terminal:
            return False  # a restarted agent may report a different final state for the same task
        return _is_newer_status(status, task.status)

    def _on_status_stored(self, pending: _PendingReport) -> None:
        pending.unstored_count -= 1
        if pending.unstored_count == 0:
            self.reports_to_acknowledge.append((pending.key, pending.serial))

    @property
    def deadline(self) -> float | None:
        if not self._waiting or len(self._in_flight) >= BATCHES_IN_FLIGHT_MAX:
            return None
        return self._not_before

    def step(self, moment: Moment) -> list[Decision]:
        decisions: list[Decision] = []
        is_due = moment.now >= self._not_before or moment.wall > self._not_before_wall
        while is_due and self._waiting and len(self._in_flight) < BATCHES_IN_FLIGHT_MAX:
            batch = self._take_batch(1 if self._write_singly else OPERATIONS_MAX)
            if not batch:
                continue
            self._batch_count += 1
            key = f"batch|{self._batch_count}"
            self._in_flight[key] = batch
            operations = tuple(Advance(task_id, status=waiting.status) for task_id, waiting in batch.items())
            decisions.append(Decision((key,), operations, alone=True))
        if decisions:
            self._delay_next_batch(BATCH_INTERVAL_S, moment)
        return decisions

    def _delay_next_batch(self, delay_s: float, moment: Moment) -> None:
        self._not_before = moment.now + delay_s
        self._not_before_wall = moment.wall + delay_s

    def _take_batch(self, count: int) -> dict[str, _PendingStatus]:
        """Take up to `count` statuses off the queue. Outdated ones are treated as already stored."""
        batch: dict[str, _PendingStatus] = {}
        while self._waiting and len(batch) < count:
            task_id = next(iter(self._waiting))
            waiting = self._waiting.pop(task_id)
            task = self.store.get(Task, task_id)
            if task is not None and _is_newer_status(waiting.status, task.status):
                if task.status.passed_monitor:  # a restarted agent no longer reports `passed_monitor`, so keep it
                    waiting.status = attrs.evolve(waiting.status, passed_monitor=True)
                batch[task_id] = waiting
            else:
                self._mark_stored(waiting)
        return batch

    def _mark_stored(self, waiting: _PendingStatus) -> None:
        for pending in waiting.reports:
            self._on_status_stored(pending)

    def on_outcome(self, decision: Decision, verdict: Verdict | None, moment: Moment) -> None:
        """Acknowledge a stored batch, or requeue a failed one.

        If a batch is invalid, its statuses are retried one at a time. A status that is invalid by itself is dropped.
        """
        batch = self._in_flight.pop(decision.keys[0])
        if verdict is Verdict.DONE or (verdict is Verdict.INVALID and len(batch) == 1):
            if verdict is Verdict.DONE or not self._waiting:
                self._write_singly = False
            for waiting in batch.values():
                self._mark_stored(waiting)  # this drops an invalid status, which would otherwise be retried forever
            return
        self._write_singly = verdict is Verdict.INVALID
        delay_s = BATCH_INTERVAL_S if verdict is not None else RETRY_S
        self._delay_next_batch(delay_s, moment)
        for task_id, waiting in batch.items():
            newer = self._waiting.get(task_id)
            if newer is None:
                self._waiting[task_id] = waiting
                continue
            newer.reports += waiting.reports
            if _is_newer_status(waiting.status, newer.status):
                newer.status = waiting.status


def _is_newer_status(status: TaskStatus, than: TaskStatus) -> bool:
    """Whether `status` is newer than `than`. The store uses the same rule for an `Advance` operation."""
    return status.state > than.state or (status.state == than.state and status.timestamp > than.timestamp)


def _truncate_texts(status: TaskStatus) -> TaskStatus:
    if len(status.message) <= TEXT_LENGTH_MAX and len(status.error) <= TEXT_LENGTH_MAX:
        return status
    return attrs.evolve(
        status,
        message=status.message[:TEXT_LENGTH_MAX],
        error=status.error[-TEXT_LENGTH_MAX:],
        detail=status.detail[-TEXT_LENGTH_MAX:],
    )
