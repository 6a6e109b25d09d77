"""Finds the labels that are on a node which is known to lack the data. No I/O.

A label stays even then, because the operator may be about to copy the data there. Only the constraints of a file that
excludes the node overrule it.
"""

from collections.abc import Collection, Iterable

import attrs

from swarmtui.commands.docker_swarm.volumes.homes import Survey, allowed_nodes
from swarmtui.objects.local_volumes import LocalVolume, missing_source
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.volume_pins import pinned_key, with_constraints, without_volumes


def without_false_labels(survey: Survey, specs: Iterable[ServiceSpec]) -> Survey:
    """Return the survey without the labels that the specs overrule, and without the pins for those."""
    disproved = {}
    for spec in specs:
        for volume in survey.volumes_to_pin(spec):
            labelled = survey.labelled_nodes(volume.key)
            is_excluded = bool(labelled) and not allowed_nodes(spec, labelled)
            if is_excluded and all(lacks_data(node, volume, survey) for node in labelled):
                disproved[volume.key] = labelled
    if not disproved:
        return survey
    nodes = [without_volumes(node, disproved) for node in survey.nodes]
    services = [_without_pins(service, disproved) for service in survey.services]
    return attrs.evolve(survey, nodes=nodes, services=services, disproved=disproved)


def lacks_data(node: Node, volume: LocalVolume, survey: Survey) -> bool:
    """Whether the node's context has said that it lacks the volume, or it has last rejected a task for the path."""
    if not volume.is_bind:
        is_answered = volume.is_listed and node.id in survey.copies
        return is_answered and volume.source not in survey.copies[node.id]
    tried = [task for task in survey.tasks if task.node_id == node.id and _has_tried(task, volume)]
    return bool(tried) and _is_rejected(max(tried, key=lambda task: task.created_at), volume)


def _has_tried(task: Task, volume: LocalVolume) -> bool:
    is_mounted = any(mount.source.rstrip("/") == volume.source for mount in task.spec.container_spec.mounts)
    return _is_rejected(task, volume) or (is_mounted and bool(task.status.container_id))


def _is_rejected(task: Task, volume: LocalVolume) -> bool:
    return missing_source(task).rstrip("/") == volume.source


def _without_pins(service: Service, keys: Collection[str]) -> Service:
    constraints = service.spec.task_template.placement.constraints
    kept = (text for text in constraints if pinned_key(text) not in keys)
    return attrs.evolve(service, spec=with_constraints(service.spec, kept))
