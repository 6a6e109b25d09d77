"""Finds in the events which tasks were created, why, and how they ended."""

from collections.abc import Sequence

import attrs

from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import ShownTask, TaskStage
from swarmtui.explain.event_fields import ENDS
from swarmtui.health.update_progress import Generation
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import RecordChange, Replacement, TaskReport, recorded_state, reported_state
from swarmtui.objects.states import TaskCause, TaskState

PENDING = TaskState.PENDING.name.lower()
ASSIGNED = TaskState.ASSIGNED.name.lower()
RUNNING = TaskState.RUNNING.name.lower()
FAILED = TaskState.FAILED.name.lower()
REJECTED = TaskState.REJECTED.name.lower()
SHUTDOWN = TaskState.SHUTDOWN.name.lower()
SAME_DECISION_S = 1.0  # the leader reports a replacement and its new task separately, within this time


@attrs.frozen
class NewTask:
    """The event that reports a task's creation, and the leader's decision to replace another task with it."""

    name: str
    created: Event
    replacement: Event | None
    generation: Generation = Generation.NONE

    @property
    def id(self) -> str:
        return self.created.object

    @property
    def service(self) -> str:
        """The service's name, from the event. A global task's own name ends in a node's name, which may have dots."""
        change = RecordChange.from_event(self.created)
        return change.name.rpartition(".")[0] if change else ""

    @property
    def label(self) -> str:
        """The name, after the version if there are two: `new web.1`."""
        return f"{self.generation} {self.name}".lstrip()

    def shown(self, node: str, stage: TaskStage) -> ShownTask:
        return ShownTask(self.id, self.name, node, stage, self.generation)


def new_tasks(reports: Reports) -> list[NewTask]:
    """Return the tasks whose creation was reported, oldest first. A global task is named after its node."""
    first_events: dict[str, Event] = {}
    decisions: dict[str, list[Event]] = {}
    for event in reports.events:
        if recorded_state(event):
            first_events.setdefault(event.object, event)
        elif replacement := Replacement.from_event(event):
            decisions.setdefault(replacement.name, []).append(event)
    facts = reports.snapshot.facts
    found = []
    for event in first_events.values():
        change = RecordChange.from_event(event)
        record = facts.tasks.get(event.object)
        is_creation = record.spec_version == event.index if record else recorded_state(event) == PENDING
        if change and is_creation:
            service, _, place = change.name.rpartition(".")
            name = f"{service}.{facts.node_name(place)}" if place in facts.nodes else change.name
            found.append(NewTask(name, event, _decision_behind(event, decisions.get(change.name, ()))))
    return found


def _decision_behind(created: Event, decisions: Sequence[Event]) -> Event | None:
    for decision in decisions:
        is_simultaneous = decision.index >= created.index and abs(decision.time - created.time) < SAME_DECISION_S
        if is_simultaneous and decision.object != created.object:
            return decision
    return None


def start_reports(reports: Reports) -> dict[str, Event]:
    """Return the event in which each task's node reported its start, by the task's ID."""
    return {event.object: event for event in reversed(reports.events) if reported_state(event) == RUNNING}


def end_reports(reports: Reports) -> dict[str, Event]:
    """Return the event in which each task's node reported its end, by the task's ID.

    A node that was restarted does not know when its tasks ended, so that report is left out.
    """
    ends: dict[str, Event] = {}
    for event in reports.events:
        report = TaskReport.from_event(event) if reported_state(event) in ENDS else None
        if report is not None and report.end_cause != TaskCause.NODE_RESTARTED:
            ends.setdefault(event.object, event)
    return ends


def end_records(reports: Reports) -> dict[str, Event]:
    """Return the event in which the leader recorded each task's end, by the task's ID."""
    return {event.object: event for event in reversed(reports.events) if recorded_state(event) in ENDS}


def is_stop(end: Event) -> bool:
    """Whether the node stopped the task because the leader no longer wanted it."""
    return reported_state(end) == SHUTDOWN


def is_failure(end: Event) -> bool:
    """Whether the task crashed, was unhealthy or could not start."""
    return reported_state(end) in (FAILED, REJECTED)


def describe_end(end: Event) -> str:
    """Say briefly why a task ended, as in `exit 1: no database`."""
    report = TaskReport.from_event(end)
    if report is None:
        return reported_state(end)
    if isinstance(report.exit_code, int) and (report.end_cause == TaskCause.EXITED or not report.error):
        return f"exit {report.exit_code}: {report.detail}" if report.detail else f"exit {report.exit_code}"
    return report.error or report.state
