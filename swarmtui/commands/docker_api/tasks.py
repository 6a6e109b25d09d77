"""Answers `docker service ps`, `node ps` and `stack ps`."""

from __future__ import annotations

from collections.abc import Mapping

from swarmtui.commands.docker_api.messages import HttpRequest, Json, Response
from swarmtui.commands.docker_api.reads import find_object, read_tables
from swarmtui.commands.docker_api.service_json import template_json
from swarmtui.commands.framework.command import Context
from swarmtui.commands.query.filters import Match, apply_filters, label_matches, task_filters
from swarmtui.commands.query.inspect_json import to_api_json
from swarmtui.commands.query.views import TableSnapshot
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.states import TaskState


async def list_all(context: Context, request: HttpRequest) -> Response:
    tables = await read_tables(context, "service", "node")
    named: dict[str, tuple[Service | Node, ...]] = {"service": tables.services, "node": tables.nodes}
    filters = [
        (key, find_object(key, word, named[key]).id if key in named else word) for key, word in request.filters()
    ]
    service_ids = [word for key, word in filters if key == "service"]
    tasks = (await read_tables(context, "task", service_id=service_ids[0] if len(service_ids) == 1 else "")).tasks
    matching_tasks = apply_filters(tasks, filters, _task_filters(tables))
    return Response([_task_json(task, context.cluster.manifest) for task in matching_tasks])


async def inspect(context: Context, request: HttpRequest) -> Response:
    task = find_object("task", request.name, (await read_tables(context, "task")).tasks)
    return Response(_task_json(task, context.cluster.manifest))


def _task_filters(tables: TableSnapshot) -> Mapping[str, Match[Task]]:
    services, nodes = {one.id: one for one in tables.services}, {one.id: one for one in tables.nodes}

    def has_label(task: Task, label: str) -> bool:
        """Match the service's labels. If the service was removed, match the task's labels, which name its stack."""
        service = services.get(task.service_id)
        return label_matches(service.spec.labels if service else task.spec.container_spec.labels, label)

    def is_up_to_date(task: Task, _: str) -> bool:
        return task.service_id in services and matches_spec(task, services[task.service_id], nodes.get(task.node_id))

    return {
        **task_filters({}, tables.node_names),
        "name": lambda task, name: f"{task.service_name}.{_docker_slot(task) or task.node_id}.{task.id}".startswith(
            name
        ),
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
    is_wanted = task.desired_state is TaskState.RUNNING or task.status.state is TaskState.COMPLETE
    return "complete" if task.job_iteration and is_wanted else task.desired_state.name.lower()


def _task_json(task: Task, manifest: Manifest) -> Json:
    fields = {key: value for key, value in to_api_json(task).items() if key not in ("Name", "Slot")}
    fields |= {"Spec": template_json(task.spec, manifest), "DesiredState": _desired_state(task)}
    fields["Status"]["PortStatus"] = {}  # Docker lists only host-mode ports here, and swarmtui has none
    return fields | ({"Slot": slot} if (slot := _docker_slot(task)) else {})
