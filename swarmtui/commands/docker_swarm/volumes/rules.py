"""Decides whether a change may move a task away from its local volume. No I/O.

Docker places a new task without regard to its volumes, and creates an empty volume on a node that lacks one. The task
then looks healthy. A node counts whatever its availability and its state, because those change without a command of
ours.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Sequence

import attrs

from swarmtui.docker_swarm.volumes import NodeVolumes
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.one_off import is_one_off
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.specs import Mount, ServiceSpec, TaskSpec, replicas_of
from swarmtui.objects.states import Availability, MountType, RestartCondition, TaskState

DISPOSABLE_LABEL = "swarmtui.disposable-volumes"  # a service label; `true` exempts the service


@attrs.frozen
class Move:
    """The tasks of the service with this `spec` may start on the `targets`, without the data in its `volumes`.

    `homes` are the nodes with that data, if any is known. The service has also run on its `former_homes`.
    """

    spec: ServiceSpec
    volumes: frozenset[str]
    targets: Sequence[Node]
    homes: Sequence[Node] = ()
    former_homes: Sequence[Node] = ()


def local_volumes(spec: TaskSpec) -> set[str]:
    """Return the named volumes that exist separately on each node. Another driver, or driver options, may share one."""
    return {mount.source for mount in spec.container_spec.mounts if _is_local_volume(mount)}


def _is_local_volume(mount: Mount) -> bool:
    is_named_volume = mount.type is MountType.VOLUME and bool(mount.source)
    return is_named_volume and mount.driver in ("", "local") and not mount.driver_opts


def guarded_volumes(spec: ServiceSpec) -> frozenset[str]:
    """Return the local volumes to which the service writes. A global service has none, because its tasks never move."""
    if not replicas_of(spec.mode) or spec.labels.get(DISPOSABLE_LABEL, "").lower() == "true":
        return frozenset()
    mounts = spec.task_template.container_spec.mounts
    return frozenset(mount.source for mount in mounts if _is_local_volume(mount) and not mount.read_only)


def find_move_of_new_tasks(spec: ServiceSpec, tasks: Sequence[Task], nodes: Sequence[Node]) -> Move | None:
    """Judge the start of tasks with this spec. `tasks` are those that the service has had so far."""
    volumes = guarded_volumes(spec)
    if not volumes:
        return None
    allowed = _allowed_nodes(spec, nodes)
    homes, former_homes = _find_homes(volumes, tasks, nodes)
    others = [node for node in allowed if node not in homes]
    has_spare_nodes = len(allowed) > (replicas_of(spec.mode) or 0)
    must_leave_home = any(home not in allowed for home in homes)
    if has_spare_nodes or (must_leave_home and others):
        return Move(spec, volumes, others or allowed, homes, former_homes)
    return None


def has_known_home(spec: ServiceSpec, tasks: Sequence[Task], nodes: Sequence[Node]) -> bool:
    """Whether the tasks show where the data is. Docker deletes those of a service that is removed or scaled to 0."""
    homes, _ = _find_homes(guarded_volumes(spec), tasks, nodes)
    return bool(homes)


def find_move_from_owners(spec: ServiceSpec, found: NodeVolumes, nodes: Sequence[Node]) -> Move | None:
    """Judge the start of a service without a known home, by the nodes that have its volumes."""
    volumes = frozenset(name for name in guarded_volumes(spec) if not _is_shared(name, found))
    owners = _owners(volumes, found, nodes)
    allowed = _allowed_nodes(spec, nodes)
    lacking = [node for node in allowed if node.id in found and node not in owners]
    if owners and allowed and lacking == allowed:
        return Move(spec, volumes, allowed, owners)
    return None


def find_move_by_nodes(
    service: Service, tasks: Sequence[Task], before: Sequence[Node], after: Sequence[Node]
) -> Move | None:
    """Judge a change of nodes. `tasks` are the service's, and the other two are all nodes before and after it."""
    spec = service.spec
    volumes = guarded_volumes(spec)
    if not volumes or is_one_off(service) or service.is_job:  # Docker does not replace the tasks of the last two
        return None
    allowed = _allowed_nodes(spec, after)
    homes, former_homes = _find_homes(volumes, tasks, after)
    wanted = [task for task in tasks if task.desired_state <= TaskState.RUNNING and not task.status.state.is_terminal]
    task_counts = Counter(task.node_id for task in wanted)

    evicting_ids = _keeping_ids(spec, before) - _keeping_ids(spec, after)
    vacated_ids = evicting_ids & task_counts.keys()
    is_replaced = spec.task_template.restart_policy.condition is not RestartCondition.NONE
    if vacated_ids and is_replaced:
        limit = spec.task_template.placement.max_replicas
        remaining = (node for node in allowed if node.id not in vacated_ids)
        if targets := [node for node in remaining if not limit or task_counts[node.id] < limit]:
            return Move(spec, volumes, targets, homes, former_homes)

    # A task that waits for a node starts on the first one that comes to meet its constraints.
    idle_homes = [node for node in (*homes, *former_homes) if node.id not in task_counts]
    known_ids = {node.id for node in (*_allowed_nodes(spec, before), *homes, *former_homes)}
    newcomers = [node for node in allowed if node.id not in known_ids]
    if task_counts[""] and idle_homes and newcomers:
        return Move(spec, volumes, newcomers, idle_homes)
    return None


def with_node_volumes(move: Move, found: NodeVolumes, nodes: Sequence[Node]) -> Move | None:
    """Correct the move by what the nodes have. The spec of an external volume does not say whether it is shared."""
    volumes = frozenset(name for name in move.volumes if not _is_shared(name, found))
    if not volumes:
        return None
    homes = move.homes or _owners(volumes, found, nodes)
    targets = [node for node in move.targets if node not in homes] or move.targets
    return attrs.evolve(move, volumes=volumes, homes=homes, targets=targets)


def _owners(volumes: frozenset[str], found: NodeVolumes, nodes: Sequence[Node]) -> list[Node]:
    return [node for node in nodes if volumes & found.get(node.id, {}).keys()]


def _is_shared(name: str, found: NodeVolumes) -> bool:
    copies = [volumes[name] for volumes in found.values() if name in volumes]
    return bool(copies) and not any(copy.is_local for copy in copies)


def _allowed_nodes(spec: ServiceSpec, nodes: Iterable[Node]) -> list[Node]:
    return [node for node in nodes if meets_placement(node, spec.task_template.placement)]


def _keeping_ids(spec: ServiceSpec, nodes: Iterable[Node]) -> set[str]:
    """Return the nodes on which Docker leaves the service's tasks running."""
    return {node.id for node in _allowed_nodes(spec, nodes) if node.spec.availability is not Availability.DRAIN}


def _find_homes(
    volumes: Collection[str], tasks: Iterable[Task], nodes: Sequence[Node]
) -> tuple[list[Node], list[Node]]:
    """Return the nodes on which the volumes are in use, and those on which they were before.

    If no task runs, any of the earlier nodes may have the data, so all are in the first list.
    """
    started = [task for task in tasks if task.status.container_id and not local_volumes(task.spec).isdisjoint(volumes)]
    started_ids = {task.node_id for task in started}
    home_ids = {task.node_id for task in started if _is_in_service(task)} or started_ids
    homes = [node for node in nodes if node.id in home_ids]
    former_homes = [node for node in nodes if node.id in started_ids - home_ids]
    return homes, former_homes


def _is_in_service(task: Task) -> bool:
    """Docker lists a task on a dead node as running too, but no longer wants it."""
    return task.status.state is TaskState.RUNNING and task.desired_state <= TaskState.COMPLETE
