"""Decides which orphans and old tasks may still write to data, so that `orphan_writers` checks them. It does no I/O."""

from collections.abc import Container, Iterable

from swarmtui.commands.cluster.query.views import TableSnapshot
from swarmtui.commands.local.apply.file_specs import find_orphans
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.file_labels import is_from
from swarmtui.objects.records import Service, Task
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.states import TaskState
from swarmtui.project.cluster_file import ClusterFile


def orphans_to_check(file: ClusterFile, stack: str, tables: TableSnapshot) -> list[Service]:
    """Return the orphans that run, or that the user has stopped. No `up` selects one that is left out."""
    return [orphan for orphan in _orphans_by_id(file, stack, tables).values() if not orphan.left_out]


def old_tasks_to_check(file: ClusterFile, stack: str, tables: TableSnapshot) -> list[Task]:
    """Return the stack's tasks that may still run, although the file no longer declares their service."""
    orphans = _orphans_by_id(file, stack, tables)
    stored_ids = {service.id for service in tables.services}
    old_tasks = []
    for task in tables.tasks:
        is_of_gone_service = task.service_id in orphans or task.service_id not in stored_ids
        is_declared_again = task.service_name in file.services  # the new service then replaces it
        may_run = bool(task.node_id) and not task.status.state.is_terminal
        is_in_stack = stack_of(task.spec.container_spec.labels) == stack
        if is_of_gone_service and not is_declared_again and may_run and is_in_stack:
            old_tasks.append(task)
    return old_tasks


def may_write(service: Service, tables: TableSnapshot) -> bool:
    """Whether the service has a task, or will get one without a command.

    A task that was told to stop still counts, unless its node is down.
    """
    down_node_ids = down_nodes(tables.nodes)
    live_tasks = (task for task in tables.tasks if task.service_id == service.id and not task.status.state.is_terminal)
    has_task = any(task.desired_state <= TaskState.RUNNING or task.node_id not in down_node_ids for task in live_tasks)
    return has_task or (bool(service.schedule) and not service.stopped)


def newly_common[Place](
    old: Container[Place], new: Iterable[Place], present: Container[Place], allowed: Container[Place]
) -> list[Place]:
    """Return the volumes or directories that a service would begin to share with an orphan or an old task.

    The orphan or task writes to `old`. The service writes to `present` now, and would write to `new`.
    `allowed` are those that the files declare as shared.
    """
    return [place for place in new if place in old and place not in present and place not in allowed]


def _orphans_by_id(file: ClusterFile, stack: str, tables: TableSnapshot) -> dict[str, Service]:
    """Return the file's orphans, and also the services of the project's own files that it does not declare.

    The second kind matters for `up -f ../other.yaml`. The project's `db` is no orphan of that file, because it did not
    come from there, but a service of that file may use db's volume. For a stack, both kinds are its own services.
    """
    declared = {*file.services, *file.inactive_services}
    undeclared = (service for service in tables.services if service.name not in declared)
    of_project = (service for service in undeclared if is_from(service, stack, outside_file=""))  # "": the project's
    return {service.id: service for service in (*find_orphans(tables.services, file, stack), *of_project)}
