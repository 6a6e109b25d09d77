"""Reads the state of a stack on a Docker swarm, as the facts that `health` judges."""

import json
from collections.abc import Collection, Mapping

import attrs

from swarmtui.commands.docker_swarm.deploy.diff import Json
from swarmtui.commands.docker_swarm.deploy.unchanged import without_earlier_rollback
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.end_causes import with_end_causes
from swarmtui.docker_swarm.snapshot import Snapshot, SnapshotBuilder
from swarmtui.health.verdict import ServiceVerdict, judge_service, judge_services
from swarmtui.objects.records import Service, Task
from swarmtui.objects.stacks import STACK_LABEL, stack_of
from swarmtui.objects.states import NodeState

NO_VERSION = -1


async def poll_stack(
    swarm: DockerSwarm, stack: str, names: Collection[str], unsent: Mapping[str, Json]
) -> tuple[Snapshot, list[ServiceVerdict]]:
    """Return the swarm with the tasks of the whole stack, and a verdict on each named service that exists.

    For `unsent`, see `without_earlier_rollback`.
    """
    builder = SnapshotBuilder()
    await swarm.read_nodes(builder)
    await swarm.read_services(builder, with_counts=False)
    all_services = builder.build(swarm.cluster, swarm.now()).services
    service_ids = {service.id for service in all_services if service.name in names}
    stack_ids = {service.id for service in all_services if stack_of(service.spec.labels) == stack}
    await swarm.refresh_tasks(builder, service_ids | stack_ids)
    query = {"label": [f"{STACK_LABEL}={stack}"], "_up-to-date": ["true"]}
    current_ids = {task["ID"] for task in await swarm.get("/tasks", {"filters": json.dumps(query)})}
    # Read the services again, so that a rollback is noticed: it makes old tasks look up to date.
    await swarm.read_services(builder, with_counts=False)
    snapshot = builder.build(swarm.cluster, swarm.now())
    await swarm.container_ends.ask_about_new(snapshot.tasks)
    snapshot = with_end_causes(snapshot, swarm.container_ends)
    services = (without_earlier_rollback(service, unsent) for service in snapshot.services if service.id in service_ids)
    return snapshot, [judge_deployed_service(service, snapshot, current_ids) for service in services]


def judge_other_services(snapshot: Snapshot, stack: str, names: Collection[str]) -> list[ServiceVerdict]:
    """Judge the stack's services that are not among the `names`, as `status` does."""
    services = (service for service in snapshot.services if stack_of(service.spec.labels) == stack)
    others = (service for service in services if service.name not in names)
    return judge_services(others, snapshot.tasks, snapshot.nodes)


def judge_deployed_service(service: Service, snapshot: Snapshot, current_ids: Collection[str]) -> ServiceVerdict:
    """Judge the service by Docker's list of up-to-date tasks, which depends on fields that our records do not have."""
    tasks = [task for task in snapshot.tasks if task.service_id == service.id]
    tasks = [_as_current(task, service) if task.id in current_ids else _as_outdated(task) for task in tasks]
    # Docker reports the tasks of a lost node as running until the node returns.
    lost_ids = {node.id for node in snapshot.nodes if node.status.state is not NodeState.READY}
    removed_ids = {task.node_id for task in tasks if task.node_id} - {node.id for node in snapshot.nodes}
    return judge_service(service, tasks, snapshot.nodes, off=lost_ids | removed_ids)


def _as_current(task: Task, service: Service) -> Task:
    return attrs.evolve(task, service_spec_version=service.spec_version)


def _as_outdated(task: Task) -> Task:
    """Return the task with a version and a spec that match no service's."""
    return attrs.evolve(task, service_spec_version=NO_VERSION, spec=attrs.evolve(task.spec, force_update=NO_VERSION))
