"""Finds the nodes that have the data of each local volume. No I/O.

The first row that applies decides:

    a node has the volume's label                           that node
    a service is pinned to it                               in doubt: the label was lost, and a copy may be stale
    running tasks write to it                               their nodes; in doubt if services differ in those
    an ended task has written to it                         the node of the newest
    the contexts show a copy                                that node; in doubt if there are several, or may be
    the constraints leave no choice                         the nodes that they allow
    no service has it yet, or no node that they allow       it is new, and `new_volumes` chooses its node
    otherwise                                               in doubt

A task that only reads is no evidence, because Docker may have given it an empty copy. Nor is a task of a service with
zero replicas: Docker has deleted the last task, and keeps older ones, whose copies may be stale.
"""

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence

import attrs

from swarmtui.commands.docker_swarm.volumes.mounts import SHARED_LABEL, LocalVolume, volumes_to_pin
from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.docker_swarm.volumes import NodeVolumes
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.specs import ServiceSpec, replicas_of
from swarmtui.objects.states import TaskState
from swarmtui.objects.volume_pins import MOVE_RUNBOOK, has_volume, label_command, label_of, pinned_keys
from swarmtui.util.natural_order import natural_sort_key

NODES_NAMED_MAX = 5


@attrs.frozen
class Survey:
    """What the swarm has before a change. It has the tasks of every service that matters to the change."""

    nodes: Sequence[Node] = ()
    services: Sequence[Service] = ()
    tasks: Sequence[Task] = ()
    copies: NodeVolumes = attrs.field(factory=dict)

    def find_service(self, name: str) -> Service | None:
        return next((service for service in self.services if service.name == name), None)

    def running_tasks(self, name: str) -> list[Task]:
        return [task for task in self.tasks if task.service_name == name and is_in_service(task)]

    def nodes_of(self, tasks: Iterable[Task]) -> list[Node]:
        ids = {task.node_id for task in tasks}
        return [node for node in self.nodes if node.id in ids]


@attrs.frozen
class Home:
    """The `nodes` that have a volume, or will have it. Without any, the volume is new or in `doubt`.

    `reason` says why they get the label, and is "" if they have it. A labelled volume may be in doubt too.
    """

    volume: LocalVolume
    nodes: Sequence[Node] = ()
    reason: str = ""
    doubt: Hazard | None = None
    is_new: bool = False


def find_homes(specs: Sequence[ServiceSpec], survey: Survey, external: Collection[str] = ()) -> dict[str, Home]:
    """Return the home of each volume that the specs need a pin for, by its key. No `external` volume is ever new."""
    users: defaultdict[str, list[ServiceSpec]] = defaultdict(list)
    volumes = {}
    for spec in specs:
        for volume in volumes_to_pin(spec):
            users[volume.key].append(spec)
            volumes[volume.key] = volume
    history = _History(specs, survey)
    homes = {}
    for key, volume in sorted(volumes.items()):
        if not _is_shared(volume, survey.copies):
            homes[key] = _find_home(volume, users[key], history, survey, is_external=volume.source in external)
    return homes


def is_in_service(task: Task) -> bool:
    """Whether the task's container runs. Docker lists one on a dead node as running too, but no longer wants it."""
    has_started = TaskState.STARTING <= task.status.state <= TaskState.RUNNING and bool(task.status.container_id)
    return has_started and task.desired_state <= TaskState.COMPLETE


def allowed_nodes(spec: ServiceSpec, nodes: Iterable[Node]) -> list[Node]:
    """Return the nodes that meet the placement, whatever their state and availability."""
    return [node for node in nodes if meets_placement(node, spec.task_template.placement)]


def count_needed_nodes(spec: ServiceSpec) -> int:
    limit = spec.task_template.placement.max_replicas
    return math.ceil((replicas_of(spec.mode) or 1) / limit) if limit else 1


def join_nodes(nodes: Collection[Node]) -> str:
    names = sorted((node.name for node in nodes), key=natural_sort_key)
    listed = ", ".join(names[:NODES_NAMED_MAX])
    return f"{listed} and {len(names) - NODES_NAMED_MAX} more" if len(names) > NODES_NAMED_MAX else listed


def describe_unasked(volume: LocalVolume, survey: Survey) -> str:
    """Return the end of a reason, which names the nodes that may have a copy too."""
    unasked = [node for node in survey.nodes if node.id not in survey.copies]
    return f"; no context has answered for {join_nodes(unasked)}" if unasked and volume.is_listed else ""


def advise_label(volume: LocalVolume) -> str:
    advice = f"label each node whose copy is needed with: {label_command(volume.key)}"
    if volume.is_directory:
        advice += f'; if all nodes share it, add {SHARED_LABEL}: "{volume.target}" to the deploy.labels of its services'
    return advice


class _History:
    """What the deployed services and their tasks have done with each volume, by its key."""

    def __init__(self, specs: Iterable[ServiceSpec], survey: Survey) -> None:
        self.mounted: set[str] = set()
        self.pinned: set[str] = set()
        self.writers: defaultdict[str, list[Task]] = defaultdict(list)
        self.others: defaultdict[str, list[Task]] = defaultdict(list)  # the tasks that are no evidence
        for service in survey.services:
            keys = {volume.key for volume in volumes_to_pin(service.spec)}
            self.mounted |= keys
            self.mounted |= {volume.key for volume in volumes_to_pin(service.previous_spec or service.spec)}
            self.pinned |= keys.intersection(pinned_keys(service.spec.task_template.placement.constraints))
        # The labels of the new spec decide, so that the data of a service that is no longer exempt is found.
        latest = {service.name: service.spec for service in survey.services} | {spec.name: spec for spec in specs}
        stopped_ids = {service.id for service in survey.services if replicas_of(service.mode) == 0}
        for task in survey.tasks:
            if not task.status.container_id:
                continue
            for volume in volumes_to_pin(latest[task.service_name], task.spec.container_spec.mounts):
                is_evidence = volume.is_written and task.service_id not in stopped_ids
                tasks = self.writers if is_evidence else self.others
                tasks[volume.key].append(task)


def _find_home(
    volume: LocalVolume, users: Sequence[ServiceSpec], history: _History, survey: Survey, *, is_external: bool
) -> Home:
    key = volume.key
    writers = history.writers[key]
    if labelled := [node for node in survey.nodes if has_volume(node, key)]:
        return Home(volume, labelled, doubt=_doubt_label(volume, labelled, writers, survey))
    if key in history.pinned:
        return _in_doubt(volume, f"no node has the label of {volume.title} any more")
    if writers:
        return _find_home_by_writers(volume, writers, survey)
    allowed = [node for node in survey.nodes if all(allowed_nodes(spec, [node]) for spec in users)]
    if owners := _find_owners(volume, survey):
        return _find_home_among_owners(volume, owners, allowed, history.others[key], survey)
    is_absent = volume.is_listed and all(node.id in survey.copies for node in allowed)
    if not is_external and (key not in history.mounted or is_absent):
        return Home(volume, is_new=True)
    if len(allowed) <= max(map(count_needed_nodes, users)):
        return Home(volume, allowed, "the constraints allow no other node")
    return _in_doubt(volume, f"no task or context shows which node has {volume.title}")


def _doubt_label(
    volume: LocalVolume, labelled: Sequence[Node], writers: Sequence[Task], survey: Survey
) -> Hazard | None:
    """Return a hazard if the data seems to be elsewhere, as after a move of the label without a copy."""
    running = list(filter(is_in_service, writers))
    problem = f"the label of {volume.title} is on {join_nodes(labelled)}"
    if strays := [node for node in survey.nodes_of(running) if node not in labelled]:
        removal = f"swarmtui node update --label-rm {label_of(volume.key)} {labelled[0].name}"
        return Hazard(
            f"{problem}, but a task writes to a copy on {join_nodes(strays)}",
            f"if that copy is the right one, label it with: {label_command(volume.key, strays[0].name)}; "
            f"then remove the other label with: {removal}",
        )
    owners = _find_owners(volume, survey)
    is_absent = all(node.id in survey.copies and node not in owners for node in labelled)
    if owners and is_absent:
        return Hazard(f"{problem}, but the volume is on {join_nodes(owners)}", f"copy it there, as in {MOVE_RUNBOOK}")
    return None


def _find_home_by_writers(volume: LocalVolume, writers: Sequence[Task], survey: Survey) -> Home:
    running = list(filter(is_in_service, writers))
    witnesses = running or [max(writers, key=lambda task: task.created_at)]
    names = sorted({task.service_name for task in witnesses})
    places = {name: survey.nodes_of(task for task in witnesses if task.service_name == name) for name in names}
    nodes = survey.nodes_of(witnesses)
    if not nodes:
        return _in_doubt(volume, f"the node that last had {volume.title} has left the swarm")
    if any(place != nodes for place in places.values()):
        uses = " and ".join(f"{name} on {join_nodes(place)}" for name, place in places.items())
        return _in_doubt(volume, f"separate copies of {volume.title} are written by {uses}")
    reason = f"{names[0]} writes to it there" if running else f"{names[0]} last wrote to it there"
    if others := [node for node in survey.nodes_of(writers) if node not in nodes]:
        reason += f"; an earlier task has used a copy on {join_nodes(others)}"
    return Home(volume, nodes, reason)


def _find_home_among_owners(
    volume: LocalVolume, owners: Sequence[Node], allowed: Sequence[Node], others: Sequence[Task], survey: Survey
) -> Home:
    candidates = [node for node in owners if node in allowed] or owners
    if len(candidates) > 1:
        return _in_doubt(volume, f"{join_nodes(candidates)} each have a copy of {volume.title}")
    may_be_elsewhere = any(node.id not in survey.copies for node in allowed)
    if may_be_elsewhere and candidates[0] in survey.nodes_of(others):
        return _in_doubt(volume, f"the copy of {volume.title} on {candidates[0].name} may be empty or stale")
    return Home(volume, candidates, f"that node has it{describe_unasked(volume, survey)}")


def _in_doubt(volume: LocalVolume, problem: str) -> Home:
    return Home(volume, doubt=Hazard(problem, advise_label(volume)))


def _find_owners(volume: LocalVolume, survey: Survey) -> list[Node]:
    return [node for node in survey.nodes if volume.source in survey.copies.get(node.id, ())]


def _is_shared(volume: LocalVolume, copies: NodeVolumes) -> bool:
    """Whether the nodes show another driver or a network file system. The spec of an external volume does not."""
    found = [volumes[volume.source] for volumes in copies.values() if volume.source in volumes]
    return bool(found) and not any(copy.is_local for copy in found)
