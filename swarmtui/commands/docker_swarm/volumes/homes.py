"""Finds the nodes that have the data of each local volume. No I/O.

The first row that applies decides:

    a node has the volume's label                           that node
    a service is pinned to it                               in doubt: the label was lost, and a copy may be stale
    the operator has named a node                           that node
    running tasks write to it                               their nodes; in doubt if services could differ in those
    an ended task has written to it                         the node of the newest
    it is a bind mount                                      none yet: Docker places the first task
    the contexts show a copy                                that node; in doubt if there are several, or may be
    every node that could run its services lacks it         it is new, and `new_volumes` chooses its node
    the constraints and the other volumes leave no choice   the nodes that they allow
    otherwise                                               in doubt, until the operator names one of its candidates

A task that only reads is no evidence, because Docker may have given it an empty copy. Nor is a task of a service with
zero replicas: Docker has deleted the last task, and keeps older ones, whose copies may be stale.
"""

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cached_property

import attrs

from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.docker_swarm.volumes import NodeVolumes
from swarmtui.health.swarm_volumes import advise_return
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.local_volumes import SHARED_LABEL, LocalVolume, is_in_service, volumes_to_pin
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.specs import Mount, ServiceSpec, replicas_of
from swarmtui.objects.volume_pins import MOVE_RUNBOOK, has_volume, label_command, pinned_keys, unlabel_command
from swarmtui.util.natural_order import natural_sort_key
from swarmtui.util.prose import join_names

NODES_NAMED_MAX = 5


@attrs.frozen
class Survey:
    """What the swarm has before a change. It has the tasks of every service that matters to the change.

    `named` has the node that the operator has named for a volume, by its key. `disproved` has the nodes that have lost
    a volume's label here (`false_labels`), and still have it in the swarm.
    """

    nodes: Sequence[Node] = ()
    services: Sequence[Service] = ()
    tasks: Sequence[Task] = ()
    copies: NodeVolumes = attrs.field(factory=dict)
    named: Mapping[str, Node] = attrs.field(factory=dict)
    disproved: Mapping[str, Sequence[Node]] = attrs.field(factory=dict)

    @cached_property
    def _services_by_name(self) -> Mapping[str, Service]:
        return {service.name: service for service in self.services}

    def find_service(self, name: str) -> Service | None:
        return self._services_by_name.get(name)

    def deployed_pins(self, name: str) -> list[str]:
        service = self.find_service(name)
        return pinned_keys(service.spec.task_template.placement.constraints) if service else []

    def volumes_to_pin(self, spec: ServiceSpec, mounts: Iterable[Mount] | None = None) -> list[LocalVolume]:
        return volumes_to_pin(spec, self.nodes, self.deployed_pins(spec.name), mounts)

    def labelled_nodes(self, key: str) -> list[Node]:
        return [node for node in self.nodes if has_volume(node, key)]

    def running_tasks(self, name: str) -> list[Task]:
        return [task for task in self.tasks if task.service_name == name and is_in_service(task)]

    def nodes_of(self, tasks: Iterable[Task]) -> list[Node]:
        ids = {task.node_id for task in tasks}
        return [node for node in self.nodes if node.id in ids]


@attrs.frozen
class Home:
    """The `nodes` that have a volume, or will have it. Without any, it is new, in `doubt`, or an unused bind mount.

    `reason` says why they get the label, and is "" if they have it. A labelled volume may be in doubt too.
    If the doubt is that nothing shows its node, the operator must name one of the `candidates`.
    """

    volume: LocalVolume
    nodes: Sequence[Node] = ()
    reason: str = ""
    doubt: Hazard | None = None
    is_new: bool = False
    candidates: Sequence[Node] = ()


def find_homes(
    specs: Sequence[ServiceSpec], survey: Survey, external: Collection[str] = (), returned: Collection[str] = ()
) -> dict[str, Home]:
    """Return the home of each volume that the specs need a pin for, by its key. No `external` volume is ever new.

    For the keys in `returned`, the operator has chosen the labelled copy over one that a task writes to.
    """
    users: defaultdict[str, list[ServiceSpec]] = defaultdict(list)
    volumes = {}
    for spec in specs:
        for volume in survey.volumes_to_pin(spec):
            if not _is_shared(volume, survey.copies):
                users[volume.key].append(spec)
                volumes[volume.key] = volume
    history = _History(specs, survey)
    seen = {}
    for key, volume in volumes.items():
        if home := _find_seen_home(volume, users[key], history, survey, is_returned=key in returned):
            seen[key] = home
    homes = dict(seen)
    for key in volumes.keys() - seen.keys():
        is_external = volumes[key].source in external
        homes[key] = _find_unseen_home(volumes[key], users[key], seen, survey, is_external=is_external)
    return dict(sorted(homes.items()))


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


def unnamed_hazard(homes: Sequence[Home], candidates: Sequence[Node], survey: Survey) -> Hazard:
    """Return the one refusal for volumes that nothing shows, and which can all be on any of the `candidates`."""
    volumes = [home.volume for home in homes]
    problem = f"no task or context shows which node has {join_names(volume.title for volume in volumes)}"
    unasked = [node for node in candidates if node.id not in survey.copies]
    if unasked and any(volume.is_listed for volume in volumes):
        problem += f", and no context has answered for {join_nodes(unasked)}"
    command = label_command(*(volume.key for volume in volumes))
    advice = f"name the node that has the data, or that gets a new volume, with: {command}; "
    advice += f"NODE is one of {join_nodes(candidates)}"
    if len(volumes) > 1:
        advice += ", and volumes on different nodes each need their own command"
    return Hazard(problem, advice + _advise_sharing(volumes))


def advise_label(volume: LocalVolume) -> str:
    return f"label each node whose copy is needed with: {label_command(volume.key)}{_advise_sharing([volume])}"


def _advise_sharing(volumes: Iterable[LocalVolume]) -> str:
    targets = ",".join(volume.target for volume in volumes if volume.is_directory)
    if not targets:
        return ""
    return f'; if all nodes share it, add {SHARED_LABEL}: "{targets}" to the deploy.labels of its services'


class _History:
    """What the deployed services and their tasks have done with each volume, by its key."""

    def __init__(self, specs: Iterable[ServiceSpec], survey: Survey) -> None:
        self.pinned: set[str] = set()
        self.stopped: set[str] = set()  # those of the services that were last scaled from one replica to none
        self.writers: defaultdict[str, list[Task]] = defaultdict(list)
        self.others: defaultdict[str, list[Task]] = defaultdict(list)  # the tasks that are no evidence
        for service in survey.services:
            keys = {volume.key for volume in survey.volumes_to_pin(service.spec)}
            self.pinned |= keys.intersection(survey.deployed_pins(service.name))
            previous = service.previous_spec or service.spec
            if replicas_of(service.mode) == 0 and replicas_of(previous.mode) == 1:
                self.stopped |= keys
        # The labels of the new spec decide, so that the data of a service that is no longer exempt is found.
        latest = {service.name: service.spec for service in survey.services} | {spec.name: spec for spec in specs}
        replicas = {service.id: replicas_of(service.mode) for service in survey.services}
        for task in survey.tasks:
            if not task.status.container_id:
                continue
            count = replicas[task.service_id]
            for volume in survey.volumes_to_pin(latest[task.service_name], task.spec.container_spec.mounts):
                is_evidence = volume.is_written and (count == 1 if volume.is_bind else count != 0)
                tasks = self.writers if is_evidence else self.others
                tasks[volume.key].append(task)


def _find_seen_home(
    volume: LocalVolume, users: Sequence[ServiceSpec], history: _History, survey: Survey, *, is_returned: bool
) -> Home | None:
    """Return the home that a label, the operator, a task or a context shows."""
    key = volume.key
    writers = history.writers[key]
    if labelled := survey.labelled_nodes(key):
        return Home(volume, labelled, doubt=_doubt_label(volume, labelled, () if is_returned else writers, survey))
    if key in history.pinned:
        return _in_doubt(volume, f"no node has the label of {volume.title} any more")
    if key in survey.named:
        return Home(volume, [survey.named[key]], "you have named it")
    if writers:
        return _find_home_by_writers(volume, writers, users, survey)
    allowed = _common_nodes(users, survey)
    if volume.is_bind and key in history.stopped and len(allowed) > 1:
        return _unnamed(volume, allowed, survey)
    if volume.is_bind:
        return Home(volume)
    if owners := _find_owners(volume, survey):
        return _find_home_among_owners(volume, owners, users, history.others[key], survey)
    return None


def _find_unseen_home(
    volume: LocalVolume, users: Sequence[ServiceSpec], seen: Mapping[str, Home], survey: Survey, *, is_external: bool
) -> Home:
    if member_nodes := _find_member_nodes(volume, users, survey):
        return Home(volume, member_nodes, "the constraints give each of its services its own node")
    allowed = _common_nodes(users, survey)
    for spec in users:
        for other in survey.volumes_to_pin(spec):
            if other.key in seen and seen[other.key].nodes:
                allowed = [node for node in allowed if node in seen[other.key].nodes]
    # That a node lacks a volume does not show that it lacks the directory behind it.
    can_be_asked = volume.is_listed and not volume.is_directory and not is_external
    if not allowed or (can_be_asked and all(node.id in survey.copies for node in allowed)):
        return Home(volume, is_new=True)
    if len(allowed) <= max(map(count_needed_nodes, users)):
        return Home(volume, allowed, "the constraints allow no other node")
    return _unnamed(volume, allowed, survey)


def _common_nodes(specs: Sequence[ServiceSpec], survey: Survey) -> list[Node]:
    return [node for node in survey.nodes if all(allowed_nodes(spec, [node]) for spec in specs)]


def _find_member_nodes(volume: LocalVolume, users: Sequence[ServiceSpec], survey: Survey) -> list[Node]:
    """Return the nodes of services that are meant to have a copy each, like the members of a database cluster."""
    places = [allowed_nodes(spec, survey.nodes) for spec in users]
    mounted = (other for spec in users for other in survey.volumes_to_pin(spec) if other.key == volume.key)
    if any(len(place) != 1 for place in places) or not all(other.is_written for other in mounted):
        return []
    nodes = [node for node in survey.nodes if [node] in places]
    return nodes if len(nodes) > 1 else []


def _doubt_label(
    volume: LocalVolume, labelled: Sequence[Node], writers: Sequence[Task], survey: Survey
) -> Hazard | None:
    """Return a hazard if the data seems to be elsewhere, as after a move of the label without a copy."""
    problem = f"the label of {volume.title} is on {join_nodes(labelled)}"
    owners = _find_owners(volume, survey)
    is_absent = all(node.id in survey.copies and node not in owners for node in labelled)
    if owners and is_absent:
        command = label_command(volume.key, node_name=owners[0].name)
        return Hazard(
            f"{problem}, but the volume is on {join_nodes(owners)}",
            f"copy it there, as in {MOVE_RUNBOOK}; or move the label with: {command}; "
            f"and with: {unlabel_command(volume.key, node_name=labelled[0].name)}",
        )
    for task in filter(is_in_service, writers):
        if strays := [node for node in survey.nodes_of([task]) if node not in labelled]:
            advice = advise_return(task.service_name, [volume.key], labelled, strays[0])
            return Hazard(f"{problem}, but a task writes to a copy on {strays[0].name}", advice)
    return None


def _find_home_by_writers(
    volume: LocalVolume, writers: Sequence[Task], users: Sequence[ServiceSpec], survey: Survey
) -> Home:
    running = list(filter(is_in_service, writers))
    witnesses = running or [max(writers, key=lambda task: task.created_at)]
    names = sorted({task.service_name for task in witnesses})
    places = {name: survey.nodes_of(task for task in witnesses if task.service_name == name) for name in names}
    nodes = survey.nodes_of(witnesses)
    if not nodes:
        return _in_doubt(volume, f"the node that last had {volume.title} has left the swarm")
    if any(place != nodes for place in places.values()) and nodes != _find_member_nodes(volume, users, survey):
        uses = " and ".join(f"{name} on {join_nodes(place)}" for name, place in places.items())
        return _in_doubt(volume, f"separate copies of {volume.title} are written by {uses}")
    reason = f"{names[0]} writes to it there" if running else f"{names[0]} last wrote to it there"
    if others := [node for node in survey.nodes_of(writers) if node not in nodes]:
        reason += f"; an earlier task has used a copy on {join_nodes(others)}"
    return Home(volume, nodes, reason)


def _find_home_among_owners(
    volume: LocalVolume, owners: Sequence[Node], users: Sequence[ServiceSpec], others: Sequence[Task], survey: Survey
) -> Home:
    member_nodes = _find_member_nodes(volume, users, survey)
    if all(node in member_nodes for node in owners):
        return Home(volume, member_nodes, "the constraints give each of its services its own node")
    allowed = _common_nodes(users, survey)
    candidates = [node for node in owners if node in allowed] or owners
    if len(candidates) > 1:
        return _in_doubt(volume, f"{join_nodes(candidates)} each have a copy of {volume.title}")
    may_be_elsewhere = any(node.id not in survey.copies for node in allowed)
    if may_be_elsewhere and candidates[0] in survey.nodes_of(others):
        return _in_doubt(volume, f"the copy of {volume.title} on {candidates[0].name} may be empty or stale")
    reason = "that node has it"
    if unasked := [node for node in survey.nodes if node.id not in survey.copies]:
        reason += f"; no context has answered for {join_nodes(unasked)}"
    return Home(volume, candidates, reason)


def _unnamed(volume: LocalVolume, candidates: Sequence[Node], survey: Survey) -> Home:
    home = Home(volume, candidates=candidates)
    return attrs.evolve(home, doubt=unnamed_hazard([home], candidates, survey))


def _in_doubt(volume: LocalVolume, problem: str) -> Home:
    return Home(volume, doubt=Hazard(problem, advise_label(volume)))


def _find_owners(volume: LocalVolume, survey: Survey) -> list[Node]:
    return [node for node in survey.nodes if volume.source in survey.copies.get(node.id, ())]


def _is_shared(volume: LocalVolume, copies: NodeVolumes) -> bool:
    """Whether the nodes show another driver or a network file system. The spec of an external volume does not."""
    found = [volumes[volume.source] for volumes in copies.values() if volume.source in volumes]
    return bool(found) and not any(copy.is_local for copy in found)
