"""Finds a service's updates, rollbacks and restarts in the events, and what became of each slot."""

import enum
import math
from collections.abc import Sequence

import attrs

from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.task_facts import NewTask, end_records, end_reports, is_stop, new_tasks, start_reports
from swarmtui.explain.event_fields import is_spec_change, new_update_state
from swarmtui.objects.comparing.release_changes import task_changes
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import RecordChange, TaskUpdate
from swarmtui.objects.slots.outcomes import AttemptOutcome, task_outcome
from swarmtui.objects.states import TaskState, UpdateState


class Order(enum.StrEnum):
    """What came first in a slot. The values are the wording, with the versions of the two tasks left open."""

    STOPPED_FIRST = "the {before} task stopped first"
    STARTED_FIRST = "the {after} task started first"
    NOT_STARTED = "the {after} task has not started"
    NOT_ENDED = "no end of the {before} task was reported"


@attrs.frozen
class Slot:
    """The leader's decision to give one slot a new task, and what the nodes reported of its two tasks.

    `old_id` is the task that is replaced, whatever its version. A node is "" if it is not known.
    """

    name: str
    decided: Event
    new_id: str
    new_node: str
    new_start: Event | None
    new_end: Event | None
    old_id: str
    old_node: str
    old_end: Event | None
    has_old_started: bool  # whether that is known
    is_old_unwanted: bool  # whether the leader has told the old task to stop, but no end is reported

    @property
    def order(self) -> Order:
        if self.new_start is None:
            return Order.NOT_STARTED
        if self.old_end is None:
            return Order.NOT_ENDED
        return Order.STOPPED_FIRST if self.old_end.time <= self.new_start.time else Order.STARTED_FIRST

    @property
    def stops_first(self) -> bool:
        """Whether the old task was told to stop when the new one was created."""
        if self.old_end is None:
            return self.is_old_unwanted and self.new_start is None
        return is_stop(self.old_end) and self.order is not Order.STARTED_FIRST


@attrs.frozen
class Failure:
    """A new task that has ended by itself, and its node's report of that."""

    task: NewTask
    end: Event


@attrs.frozen
class Rollout:
    """An update, a rollback or a restart: the change that began it, and the leader's reports of its state.

    A restart has no such reports. `successor` is the change that began the service's next rollout.
    `last_index` is the index of that change or of the service's removal, or infinity.
    """

    change: Event
    reports_of_state: Sequence[Event]
    successor: Event | None
    last_index: float

    @property
    def service(self) -> str:
        record = RecordChange.from_event(self.change)
        return record.name if record else ""

    @property
    def state(self) -> UpdateState | None:
        return new_update_state(self.reports_of_state[-1]) if self.reports_of_state else None

    @property
    def is_rollback(self) -> bool:
        return self.state is not None and self.state.is_rollback

    @property
    def is_completed(self) -> bool:
        return self.state in (UpdateState.COMPLETED, UpdateState.ROLLBACK_COMPLETED)

    @property
    def end(self) -> Event | None:
        """The event with which it completed, paused or gave way to another."""
        if self.state is not None and not self.state.is_under_way:
            return self.reports_of_state[-1]
        return self.successor

    @property
    def ended_at(self) -> float:
        return math.inf if self.end is None else self.end.time

    def includes(self, index: int) -> bool:
        return self.change.index < index <= self.last_index


def rollouts_of(service_id: str, reports: Reports) -> list[Rollout]:
    """Return the service's rollouts, oldest first."""
    history = [event for event in reports.events if _service_of(event) == service_id]
    history.sort(key=lambda event: event.index)
    beginnings = _beginnings(history)
    is_removed = bool(history) and service_id not in reports.snapshot.facts.services
    final_index = history[-1].index if is_removed else math.inf  # a later service may have the same name
    rollouts = []
    for change, successor in zip(beginnings, [*beginnings[1:], None], strict=False):
        end = final_index if successor is None else successor.index
        states = [event for event in history if change.index < event.index <= end and new_update_state(event)]
        rollouts.append(Rollout(change, states, successor, end))
    return rollouts


def _service_of(event: Event) -> str:
    update = TaskUpdate.from_event(event)
    return update.service if update else event.object


def _beginnings(events: Sequence[Event]) -> list[Event]:
    """Return the changes of a service with which an update, a rollback or a restart began. A scale begins none.

    A restart has no state, so only its first replaced task shows it. A rollback that finds the old tasks still
    running is completed at once, even in the middle of another rollback.
    """
    beginnings = []
    change = None
    is_under_way = False
    is_rolling_back = False
    for event in events:
        state = new_update_state(event)
        if is_spec_change(event):
            change = event
            if (record := RecordChange.from_event(event)) and record.changes:
                is_rolling_back = False
        elif state is not None or (TaskUpdate.from_event(event) and not is_under_way):
            is_new = state is None or state.is_under_way or (state.is_rollback and not is_rolling_back)
            if change is not None and is_new:
                beginnings.append(change)
            change = None
        if state is not None:
            is_under_way = state.is_under_way
            is_rolling_back = state in (UpdateState.ROLLBACK_STARTED, UpdateState.ROLLBACK_PAUSED)
    return beginnings


def slots_of(rollout: Rollout, reports: Reports) -> list[Slot]:
    """Return the slots that the rollout has given a new task, in that order."""
    facts = reports.snapshot.facts
    starts = start_reports(reports)
    ends = end_reports(reports)
    logged_ends = ends | end_records(reports)
    slots: dict[str, Slot] = {}
    for decided, name, old_id in _decisions(rollout, reports):
        new_id = decided.object
        new = facts.tasks.get(new_id)
        old = facts.tasks.get(old_id)
        new_report = starts.get(new_id) or ends.get(new_id)
        new_node = facts.node_name(new.node_id) if new and new.node_id else ""
        old_end = ends.get(old_id)
        if _is_end_of_later_change(logged_ends.get(old_id), starts.get(new_id), logged_ends.get(new_id), rollout):
            old_end = None
        old_report = ends.get(old_id) or starts.get(old_id)
        is_old_running = old is not None and old.status.state is TaskState.RUNNING
        old_node = facts.node_name(old.node_id) if old and is_old_running else ""
        slot = Slot(
            name=facts.task_name(new) if new else name,
            decided=decided,
            new_id=new_id,
            new_node=new_report.node if new_report else new_node,
            new_start=starts.get(new_id),
            new_end=ends.get(new_id),
            old_id=old_id,
            old_node=old_report.node if old_report else old_node,
            old_end=old_end,
            has_old_started=is_old_running or old_id in starts,
            is_old_unwanted=old is not None and is_old_running and old.desired_state > TaskState.RUNNING,
        )
        slots.setdefault(slot.name, slot)
    return list(slots.values())


def _is_end_of_later_change(
    old_end: Event | None, new_start: Event | None, new_end: Event | None, rollout: Rollout
) -> bool:
    """Whether the old task outlived both its replacement and the rollout, so that something else has ended it."""
    if old_end is None:
        return False
    if new_start is None:
        return _is_earlier(rollout.successor, old_end)
    return new_end is not None and not _is_earlier(old_end, new_end) and _is_earlier(rollout.end, old_end)


def _is_earlier(event: Event | None, other: Event) -> bool:
    """The log decides if it has both, because a node may stamp an event late."""
    if event is None:
        return False
    if event.index and other.index:
        return event.index < other.index
    return event.time < other.time


def _decisions(rollout: Rollout, reports: Reports) -> list[tuple[Event, str, str]]:
    """Return the event that created each of the rollout's tasks, with the slot's name and the ID of its old task."""
    decisions = []
    for event in reports.events:
        update = TaskUpdate.from_event(event)
        if update is not None and update.service == rollout.change.object:
            decisions.append((event, update.name, update.replaces))
    if rollout.is_rollback:  # a task that has failed is replaced by its restart policy, with the restored spec
        for task in new_tasks(reports):
            is_in_time = task.created.time <= rollout.ended_at
            if task.replacement and task.service == rollout.service and is_in_time:
                decisions.append((task.created, task.name, task.replacement.object))
    included = [decision for decision in decisions if rollout.includes(decision[0].index)]
    return sorted(included, key=lambda decision: decision[0].index)


def changes_of(rollout: Rollout, slots: Sequence[Slot], reports: Reports) -> list[str]:
    """Return what the rollout changes, in words. An older leader does not report that, so a slot's tasks must do."""
    record = RecordChange.from_event(rollout.change)
    if record is not None and record.changes:
        return record.changes
    tasks = reports.snapshot.facts.tasks
    for slot in slots:
        if slot.old_id in tasks and slot.new_id in tasks:
            return task_changes(tasks[slot.old_id].spec, tasks[slot.new_id].spec)
    return []


def first_failure(rollout: Rollout, slots: Sequence[Slot], reports: Reports) -> Failure | None:
    """Return the first new task to fail while the rollout was monitored. Exit 0 can count.

    The leader also monitors the tasks that a restart policy or a scale creates meanwhile. A task that has passed
    its monitor period can no longer fail the rollout.
    """
    if rollout.state is None:
        return None
    tasks = [NewTask(slot.name, slot.decided, None) for slot in slots]
    of_service = (task for task in new_tasks(reports) if task.service == rollout.service)
    tasks += [task for task in of_service if rollout.includes(task.created.index)]
    ends = end_reports(reports)
    ended = (task for task in tasks if task.id in ends and not is_stop(ends[task.id]))
    failures = [Failure(task, ends[task.id]) for task in ended if not _has_passed(task, reports)]
    first = min(failures, key=lambda failure: failure.end.time, default=None)
    return first if first is not None and first.end.time <= rollout.ended_at else None


def _has_passed(task: NewTask, reports: Reports) -> bool:
    """Whether the leader counted the task as passed. Without a record, assume not: a crash loop soon deletes them."""
    record = reports.snapshot.facts.tasks.get(task.id)
    return record is not None and task_outcome(record) is AttemptOutcome.PASSED
