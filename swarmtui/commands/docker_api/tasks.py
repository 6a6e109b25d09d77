"""Answers `docker service ps`, `node ps` and `stack ps`."""

from collections.abc import Mapping

from swarmtui.commands.cluster.query.filters import Match, apply_filters, label_matches, task_filters
from swarmtui.commands.cluster.query.inspect_json import to_api_json
from swarmtui.commands.cluster.query.views import TableSnapshot
from swarmtui.commands.docker_api.reads import find_object, read_tables
from swarmtui.commands.docker_api.service_json import template_json
from swarmtui.commands.framework.context import Context
from swarmtui.docker_swarm.api_messages import HttpRequest, Json, Response
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.states import TaskState


async def list_all(context: Context, request: HttpRequest) -> Response:
    tables = await read_tables(context, "service", "node")
    objects_by_key: dict[str, tuple[Service | Node, ...]] = {"service": tables.services, "node": tables.nodes}
    filters = []
    for key, word in request.filters():
        value = find_object(key, word, objects_by_key[key]).id if key in objects_by_key else word
        filters.append((key, value))
    service_ids = [value for key, value in filters if key == "service"]
    only_service_id = service_ids[0] if len(service_ids) == 1 else ""
    tasks = (await read_tables(context, "task", service_id=only_service_id)).tasks
    matching_tasks = apply_filters(tasks, filters, _task_filters(tables))
    return Response([_task_json(task, context.cluster.manifest) for task in matching_tasks])


async def inspect(context: Context, request: HttpRequest) -> Response:
    task = find_object("task", request.name, (await read_tables(context, "task")).tasks)
    return Response(_task_json(task, context.cluster.manifest))


def _task_filters(tables: TableSnapshot) -> Mapping[str, Match[Task]]:
    services = {service.id: service for service in tables.services}
    nodes = {node.id: node for node in tables.nodes}

    def has_name_prefix(task: Task, prefix: str) -> bool:
        name = f"{task.service_name}.{_docker_slot(task) or task.node_id}.{task.id}"
        return name.startswith(prefix)

    def has_label(task: Task, label: str) -> bool:
        """Match the service's labels. If the service was removed, match the task's labels, which name its stack."""
        service = services.get(task.service_id)
        return label_matches(service.spec.labels if service else task.spec.container_spec.labels, label)

    def is_up_to_date(task: Task, _: str) -> bool:
        return task.service_id in services and matches_spec(task, services[task.service_id], nodes.get(task.node_id))

    return {
        **task_filters({}, tables.node_names),
        "name": has_name_prefix,
        "service": lambda task, id: task.service_id == id,
        "desired-state": lambda task, state: _desired_state(task) == state,
        "runtime": lambda task, runtime: runtime in ("", "container"),
        "label": has_label,
        "_up-to-date": is_up_to_date,
    }


def _docker_slot(task: Task) -> int:
    """Return the slot as Docker numbers it. Job slots start at 0, and the CLI's progress display waits for slot 0."""
    return task.slot - 1 if task.slot and task.job_iteration else task.slot


def _desired_state(task: Task) -> str:
    """Return the desired state as Docker reports it: `complete` for a job's task that is to run or has completed."""
    is_wanted = task.desired_state is TaskState.RUNNING or task.status.state is TaskState.COMPLETE
    return "complete" if task.job_iteration and is_wanted else task.desired_state.name.lower()


def _task_json(task: Task, manifest: Manifest) -> Json:
    fields = {key: value for key, value in to_api_json(task).items() if key not in ("Name", "Slot")}
    fields |= {"Spec": template_json(task.spec, manifest), "DesiredState": _desired_state(task)}
    fields["Status"]["PortStatus"] = {}  # Docker lists only host-mode ports here, and swarmtui has none
    if slot := _docker_slot(task):
        fields["Slot"] = slot
    return fields
