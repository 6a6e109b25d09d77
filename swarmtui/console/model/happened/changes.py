"""Writes the rows of "What happened" that are not about faults: edits, and changes to services, nodes and roles.

The changes are found by comparing each record with its previous version. Several can be followed at once.
"""

from collections.abc import Callable, Iterator, Sequence

import attrs

from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.model.happened.catch_ups import CatchUps
from swarmtui.console.model.happened.incident_tracker import ClusterState, IncidentTracker
from swarmtui.console.model.happened.task_places import describe_moves, first_few, nodes_of_moves
from swarmtui.console.model.record_cache import RecordCache
from swarmtui.console.model.task_moves import MoveReason
from swarmtui.objects.comparing.spec_merging import differing_keys
from swarmtui.objects.edits import EditStage, EditStep
from swarmtui.objects.records import Cluster, Node, Service, Task
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.objects.states import NodeRole, NodeState, TaskState, UpdateState
from swarmtui.objects.updates import brief_update_message, lacks_status_for_spec
from swarmtui.util.durations import format_duration

FIRST_UP_S = 30.0  # a service that a file creates this soon after the cluster gets no row


@attrs.frozen
class Scaling:
    """A change in a service's number of replicas. `nodes_before` maps the name of each earlier task to its node."""

    began: float
    replicas_before: int
    service: Service
    nodes_before: dict[str, str]

    def row(self, state: ClusterState, latest: Service | None) -> Banner:
        replicas = _replicas(self.service)
        tasks = [task for task in state.tasks if task.service == self.service.name and not task.past]
        running = [task for task in tasks if task.is_running]
        remaining = {task.name for task in tasks}
        is_done = len(running) == len(tasks) == replicas
        steps = [] if is_done else [f"{len(running)} of {replicas} running"]
        started = [(task.name, task.node) for task in running if task.name not in self.nodes_before]
        stopped = [(name, node) for name, node in self.nodes_before.items() if node and name not in remaining]
        for verb, places in (("started", started), ("stopped", stopped)):
            if texts := [f"{name} on {node}" for name, node in places]:
                steps.append(f"{verb} {first_few(texts)}")
        nodes = tuple(node for _, node in started + stopped)
        is_outdated = latest is None or latest.stopped or _replicas(latest) != replicas
        heading = f"{self.service.name} scaled from {self.replicas_before} to {replicas}"
        return _row(heading, steps, self.began, is_settled=is_done or is_outdated, nodes=nodes)


@attrs.frozen
class Rollout:
    """An update to the spec of `service`. A rollback has its own row."""

    began: float
    service: Service

    def row(self, state: ClusterState, latest: Service | None) -> Banner:
        heading = self._heading()
        status = latest.update_status if latest is not None else None
        if latest is None or status is None or _update_target(latest) != _update_target(self.service):
            outcome = "rolled back" if status is not None and status.state.is_rollback else "abandoned"
            return _row(heading, [outcome], self.began, ink="warn")
        if status.state is UpdateState.PAUSED:
            steps = ["update paused", status.failure] if status.failure else [brief_update_message(status)]
            row = _row(heading, steps, self.began, ink="bad")
            return attrs.evolve(row, paused_service=latest.id, failure=status.failure or "")
        service_moves = (move for move in state.moves if move.service == self.service.name and move.at >= self.began)
        moves = [move for move in service_moves if move.reason is MoveReason.UPDATED]
        nodes = nodes_of_moves(moves)
        if status.state is UpdateState.UPDATING:
            return _row(heading, ["in progress", *describe_moves(moves)], self.began, nodes=nodes, is_settled=False)
        took = format_duration(max(0.0, status.completed_at - self.began))
        return _row(heading, [f"completed in {took}", *describe_moves(moves)], self.began, nodes=nodes)

    def _heading(self) -> str:
        """Name the keys that have changed, but not their values, which may be secret."""
        before = self.service.previous_spec
        keys = differing_keys(self.service.spec, before) if before is not None else ()
        return f"{self.service.name} update ({first_few(keys)})" if keys else f"{self.service.name} update"


@attrs.frozen
class RoleChange:
    """A node's promotion, demotion or joining as a manager. It is complete once the voters match the node's spec."""

    began: float
    node: Node
    verb: str

    def row(self, state: ClusterState, latest: Node | None, catch_ups: CatchUps) -> Banner:
        name = self.node.name
        heading = f"{name} {self.verb}"
        assessment = state.assessment
        is_voter = name in assessment.voters
        if is_voter == (self.node.spec.role is NodeRole.MANAGER):
            quorum = f"the quorum is now {assessment.quorum.needed} of {assessment.quorum.voters}"
            steps = [quorum, *catch_ups.ended_since(self.began).get(name, ())]
            return _row(
                heading, steps, self.began, nodes=(name,), is_settled=name not in catch_ups.under_way(assessment)
            )
        if latest is not None and latest.spec.role is not self.node.spec.role:
            return _row(heading, ["undone"], self.began, nodes=(name,))
        if is_voter:
            return _row(heading, ["it still votes"], self.began, nodes=(name,), is_settled=False)
        return _row(heading, ["no vote until it has caught up"], self.began, nodes=(name,), is_settled=latest is None)


Change = Scaling | Rollout | RoleChange


class Changes:
    """Finds the changes in the records, and keeps their rows up to date until they are settled."""

    def __init__(self, incident_tracker: IncidentTracker) -> None:
        self._incident_tracker = incident_tracker
        self._services: dict[str, Service] = {}
        self._nodes: dict[str, Node] = {}
        self._tasks: tuple[Task, ...] = ()
        # The nodes and services that arrive with the cluster's record are its initial state, and get no row.
        self._has_cluster_record = False
        self._unsettled_changes: dict[int, Change] = {}
        self._last_change_number = 0

    def apply_records(self, records: RecordCache, state: Callable[[], ClusterState], now: float) -> None:
        """Begin a row for each change since the last call. Few records have one, so `state` is computed only then."""
        services = {service.id: service for service in records.records_of(Service)}
        nodes = {node.id: node for node in records.records_of(Node)}
        changes: list[Change] = []
        if self._has_cluster_record:
            self._report_services(services, records.records_of(Cluster), now)
            for service in services.values():
                changes += self._service_changes(self._services.get(service.id, service), service, now)
            for node in nodes.values():
                changes += self._node_changes(self._nodes.get(node.id), node, now)
            for node_id in sorted(self._nodes.keys() - nodes.keys()):
                name = self._nodes[node_id].name
                self._incident_tracker.banners.write_note(now, f"{name} left the swarm", "good", nodes=(name,))
        self._services = services
        self._nodes = nodes
        self._tasks = records.records_of(Task)
        self._has_cluster_record = bool(records.records_of(Cluster))
        for change in changes:
            self._last_change_number += 1
            self._unsettled_changes[self._last_change_number] = change
        if changes:
            self.update(state)

    def report_edit(self, step: EditStep, now: float) -> None:
        """Write the row of an edit. It has the time of its last step, so it stands above the update that it began."""
        ink = "bad" if step.stage is EditStage.FAILED else "good"
        is_settled = step.stage is not EditStage.UNDER_WAY
        row = _row(f"{step.files} changed", list(step.outcomes), now, is_settled=is_settled, ink=ink)
        self._incident_tracker.banners.write(("edit", step.service, step.files, step.began_at), row)

    def _report_services(self, services: dict[str, Service], clusters: Sequence[Cluster], now: float) -> None:
        """Write a row for the services that were created, and one for those that were removed."""
        # The first `up` creates the services of the file right after the cluster, which is not worth a row.
        first_up_ends = max((cluster.created_at + FIRST_UP_S for cluster in clusters), default=0.0)
        new_services = (service for service in services.values() if service.id not in self._services)
        created = [
            service for service in new_services if service.file_spec is None or service.created_at > first_up_ends
        ]
        removed = [service for service in self._services.values() if service.id not in services]
        if created:
            self._incident_tracker.banners.write_note(
                created[0].created_at or now, f"{_service_names(created)} created", "good"
            )
        if removed:
            self._incident_tracker.banners.write_note(now, f"{_service_names(removed)} removed", "good")

    def _service_changes(self, before: Service, service: Service, now: float) -> Iterator[Change]:
        moment = service.updated_at or now
        if _replicas(before) != _replicas(service):
            names = {node.id: node.name for node in self._nodes.values()}
            tasks = sorted((task for task in self._tasks if task.service_id == service.id), key=lambda task: task.slot)
            nodes_before = {
                task.name: names.get(task.node_id, "") for task in tasks if task.desired_state <= TaskState.RUNNING
            }
            yield Scaling(moment, _replicas(before), service, nodes_before)
        is_resumed = _update_state(before) is UpdateState.PAUSED and _update_state(service) is UpdateState.UPDATING
        has_new_target = _update_target(service) not in ("", _update_target(before))
        if is_resumed or (has_new_target and not _is_earlier_update(before, service)):
            yield Rollout(moment, service)

    def _node_changes(self, before: Node | None, node: Node, now: float) -> Iterator[Change]:
        """Yield the node's role change, if any. Other changes have nothing to follow, and are reported at once."""
        moment = node.updated_at or now
        is_manager = node.spec.role is NodeRole.MANAGER
        if before is None and not is_manager:
            self._incident_tracker.banners.write_note(
                moment, f"{node.name} joined as a worker → the quorum is unchanged", "good", nodes=(node.name,)
            )
        elif before is None or before.spec.role is not node.spec.role:
            if is_manager:
                self._incident_tracker.catch_ups.expect(node.name)
                yield RoleChange(moment, node, "joined as a manager" if before is None else "promoted to a manager")
            else:
                yield RoleChange(moment, node, "demoted to a worker")
        if before is not None and before.status.state is not node.status.state:
            if node.status.state is NodeState.DOWN:
                self._incident_tracker.down_rows.record_down(node.name, node.status.message, moment)
            elif node.status.state is NodeState.READY:
                self._incident_tracker.down_rows.record_ready(node.name, moment)

    def update(self, state: Callable[[], ClusterState]) -> None:
        """Rewrite the row of each open change, and stop following those that are settled."""
        banners = self._incident_tracker.banners
        for number, change in list(self._unsettled_changes.items()):
            if isinstance(change, RoleChange):
                row = change.row(state(), self._nodes.get(change.node.id), self._incident_tracker.catch_ups)
            else:
                row = change.row(state(), self._services.get(change.service.id))
            key = "change", number
            banners.write(key, row)
            is_evicted = banners.row(key) is None  # newer rows fill the history
            if row.settled or is_evicted:
                del self._unsettled_changes[number]


def _service_names(services: Sequence[Service]) -> str:
    noun = "service" if len(services) == 1 else "services"
    return f"{noun} {first_few(sorted(service.name for service in services))}"


def _replicas(service: Service) -> int:
    """Return the desired number of replicas, or 0 if the service is not replicated."""
    return service.mode.replicas if isinstance(service.mode, ReplicatedMode) else 0


def _update_state(service: Service) -> UpdateState | None:
    return service.update_status.state if service.update_status else None


def _is_earlier_update(before: Service, service: Service) -> bool:
    """Whether only the status's digest is new. An observer sees that when the spec changes, before the next update."""
    if before.update_status is None or service.update_status is None or not lacks_status_for_spec(service):
        return False
    return attrs.evolve(before.update_status, tasks=service.update_status.tasks) == service.update_status


def _update_target(service: Service) -> str:
    """Return the digest of the tasks that the latest update aims at, or "" if there is none or it was rolled back."""
    status = service.update_status
    return "" if status is None or status.state.is_rollback else status.tasks


def _row(
    heading: str,
    steps: list[str],
    since: float,
    *,
    nodes: tuple[str, ...] = (),
    is_settled: bool = True,
    ink: str = "good",
) -> Banner:
    return Banner((" → ".join([heading, *steps[:1]]), *steps[1:]), is_settled, ink, since, nodes=nodes)
