"""Keeps the service and task rows, and builds them again only when something that they show has changed."""

from collections.abc import Mapping

from swarmtui.console.model.cluster_assessment import ClusterAssessment
from swarmtui.console.model.record_cache import RecordCache
from swarmtui.console.model.service_colours import ServiceColours
from swarmtui.console.model.service_table import NodeContext, ServiceRows
from swarmtui.console.model.services import state_letter
from swarmtui.console.model.swarm_assessment import SwarmAssessment
from swarmtui.health.ports.listening import listeners_by_task
from swarmtui.objects.events import Event
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.reported_ends import ReportedEnds
from swarmtui.wire.host_calls import HostReport
from swarmtui.wire.node_calls import RecordsChanged

PATHS_MAX = 5000  # tasks whose sequence of states is remembered


class ServiceTableCache:
    """The rows, and what they show besides the records. Each method that changes those facts marks the rows stale."""

    def __init__(self, records: RecordCache) -> None:
        self._records = records
        self._records_changed_at = 0.0
        self._reported_ends = ReportedEnds()
        self._colours = ServiceColours()
        self._state_paths: dict[str, str] = {}  # by task ID: a letter for each state that the task was seen in
        self._rows: ServiceRows | None = None
        self._is_stale = True

    def __getstate__(self) -> dict[str, object]:
        """Omit the rows from the timeline's checkpoints, because they can be computed again."""
        return {**vars(self), "_rows": None}

    def reuse_rows_of(self, other: ServiceTableCache) -> None:
        """Start from another model's rows. Most are unchanged, so building the first table is faster."""
        if self._rows is None:
            self._rows = other._rows
            self._is_stale = True

    def apply_records(self, change: RecordsChanged, now: float) -> None:
        """Take note of a change that the records already include."""
        tasks = [record for record in change.records if isinstance(record, Task)]
        if change.index >= self._records.index:
            self._reported_ends.forget_recorded(tasks)
        for task in tasks:
            self._extend_state_path(task)
        self._assign_colours()  # at once, so that the colours follow the order in which services appear
        self._records_changed_at = now
        self._is_stale = True

    def apply_task_event(self, event: Event) -> None:
        if self._reported_ends.apply_event(event):
            self._is_stale = True

    def restore_state_paths(self, paths: Mapping[str, str]) -> None:
        self._state_paths = dict(paths)
        self._is_stale = True

    def get(self, assessment: ClusterAssessment, names: Mapping[str, str], host: HostReport | None) -> ServiceRows:
        """Return the rows. They are built again if they are stale, or the nodes or a task's ports have changed."""
        outages = assessment.outages
        listeners = listeners_by_task(host)
        rows = self._rows
        inputs = names, outages, listeners
        if (
            rows is None
            or self._is_stale
            or (rows.context.names, rows.context.outages, rows.context.listeners) != inputs
        ):
            is_swarm = isinstance(assessment, SwarmAssessment)
            context = NodeContext(self._records.records_of(Node), dict(names), outages, is_swarm, listeners)
            rows = ServiceRows(
                records=self._records,
                reported_ends=self._reported_ends,
                inks=self._assign_colours(),
                paths=self._state_paths,
                context=context,
                changed_at=self._records_changed_at,
                earlier=rows,
            )
            self._rows = rows
            self._is_stale = False
        return rows

    def _assign_colours(self) -> Mapping[str, int]:
        services = sorted(self._records.records_of(Service), key=lambda service: service.name)
        return self._colours.assign_colours(services)

    def _extend_state_path(self, task: Task) -> None:
        letter = state_letter(task.status.state)
        path = self._state_paths.get(task.id, "")
        if not path.endswith(letter):
            self._state_paths[task.id] = path + letter
            if len(self._state_paths) > PATHS_MAX:
                oldest = next(iter(self._state_paths))
                del self._state_paths[oldest]
