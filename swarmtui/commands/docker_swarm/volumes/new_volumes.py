"""Chooses the node of each volume that has no data yet. No I/O.

The volumes that a service mounts together form a group, which gets one node that all its services allow. It gets more
only if a service needs them: for `max_replicas_per_node`, or to be beside an older volume.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence

import attrs

from swarmtui.commands.docker_swarm.volumes.homes import (
    Home,
    Survey,
    advise_label,
    allowed_nodes,
    count_needed_nodes,
)
from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.objects.records import Node
from swarmtui.objects.specs import ServiceSpec, replicas_of
from swarmtui.objects.volume_pins import volumes_of
from swarmtui.placement.filters import is_available
from swarmtui.placement.node_usage import NodeUsage, cluster_usage
from swarmtui.util.natural_order import natural_sort_key
from swarmtui.util.prose import join_names


@attrs.define
class _Group:
    keys: set[str]
    specs: list[ServiceSpec]


def place_new_volumes(homes: Mapping[str, Home], specs: Iterable[ServiceSpec], survey: Survey) -> dict[str, Home]:
    """Return the homes, with nodes for the new ones. One stays without if no node could run its services anyway."""
    placed = dict(homes)
    placeable = (spec for spec in specs if allowed_nodes(spec, survey.nodes))
    groups = _find_groups({key for key, home in homes.items() if home.is_new}, placeable, survey)
    if not groups:
        return placed
    replaced_names = {spec.name for group in groups for spec in group.specs}
    usage = cluster_usage(survey.nodes, (task for task in survey.tasks if task.service_name not in replaced_names))
    volume_counts = Counter({node.id: len(volumes_of(node)) for node in survey.nodes})
    for group in groups:
        nodes = _choose_nodes(group, _find_older_homes(group, homes, survey), list(usage.nodes.values()), volume_counts)
        for key in group.keys:
            volume_counts.update(node.id for node in nodes)
            placed[key] = _with_nodes(homes[key], nodes, group)
    return placed


def _find_groups(new_keys: set[str], specs: Iterable[ServiceSpec], survey: Survey) -> list[_Group]:
    groups: list[_Group] = []
    for spec in specs:
        group = _Group(new_keys & {volume.key for volume in survey.volumes_to_pin(spec)}, [spec])
        for other in [other for other in groups if other.keys & group.keys]:
            groups.remove(other)
            group.keys |= other.keys
            group.specs += other.specs
        if group.keys:
            groups.append(group)
    return sorted(groups, key=lambda group: min(group.keys))


def _find_older_homes(group: _Group, homes: Mapping[str, Home], survey: Survey) -> list[Home]:
    mounted_keys = {volume.key for spec in group.specs for volume in survey.volumes_to_pin(spec)}
    return [homes[key] for key in mounted_keys & homes.keys() if homes[key].nodes]


def _choose_nodes(
    group: _Group, older_homes: Sequence[Home], usages: Sequence[NodeUsage], volume_counts: Mapping[str, int]
) -> list[Node]:
    suitable = [
        usage
        for usage in usages
        if all(allowed_nodes(spec, [usage.node]) for spec in group.specs)
        and all(usage.node in home.nodes for home in older_homes)
    ]
    count = len(suitable) if older_homes else max(map(count_needed_nodes, group.specs))

    def rank(usage: NodeUsage) -> tuple[bool, bool, int, int, object]:
        node = usage.node
        lacks_room = not _has_room(usage, group.specs, count)
        return not is_available(node), lacks_room, volume_counts[node.id], usage.active, natural_sort_key(node.name)

    return [usage.node for usage in sorted(suitable, key=rank)[:count]]


def _has_room(usage: NodeUsage, specs: Iterable[ServiceSpec], node_count: int) -> bool:
    """Whether the node has room for its share of what the services reserve."""
    nano_cpus = 0
    memory_bytes = 0
    for spec in specs:
        reserved = spec.task_template.resources.reservations
        task_count = max((replicas_of(spec.mode) or 1) // node_count, 1)
        nano_cpus += task_count * reserved.nano_cpus
        memory_bytes += task_count * reserved.memory_bytes
    return nano_cpus <= max(usage.free.nano_cpus, 0) and memory_bytes <= max(usage.free.memory_bytes, 0)


def _with_nodes(home: Home, nodes: Sequence[Node], group: _Group) -> Home:
    volume = home.volume
    if nodes:
        return attrs.evolve(home, nodes=nodes, reason="it is new")
    names = join_names(sorted(spec.name for spec in group.specs))
    doubt = Hazard(
        f"{volume.title} is new, and no node suits the constraints and the other volumes of {names}",
        advise_label(volume),
    )
    return attrs.evolve(home, doubt=doubt)
