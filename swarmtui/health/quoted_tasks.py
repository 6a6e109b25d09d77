"""Chooses the tasks whose output explains a failed command.

The crash of an earlier version must not be quoted: the user would conclude that the correction was not applied.
"""

from collections.abc import Collection, Sequence

from swarmtui.objects.health import is_unhealthy
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Node, Record, Service, Task
from swarmtui.objects.slots.lifecycle import creation_order, ended_by_itself
from swarmtui.objects.slots.restart_rule import is_attempt
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import is_automatic_rollback


def applied_task_ids(records: Sequence[Record], failed_updates: Collection[str] = ()) -> set[str]:
    """Return the tasks of each service's version that was applied last. `records` has services, tasks and nodes.

    `failed_updates` names the services whose update has just failed, and which the leader may have rolled back.
    """
    services = [record for record in records if isinstance(record, Service)]
    all_tasks = [record for record in records if isinstance(record, Task)]
    nodes = {record.id: record for record in records if isinstance(record, Node)}
    applied = []
    for service in services:
        tasks = [task for task in all_tasks if task.service_id == service.id]
        update = service.update_status
        if service.name in failed_updates and update is not None and is_automatic_rollback(update):
            applied += _rolled_back_tasks(service, tasks)
        else:
            applied += [task for task in tasks if is_attempt(task, service, nodes.get(task.node_id))]
    return {task.id for task in applied}


def _rolled_back_tasks(service: Service, tasks: Sequence[Task]) -> list[Task]:
    """Return the tasks of the newest other version. A rollback discards that version's spec."""
    others = [task for task in tasks if not matches_spec(task, service)]
    newest_version = max((task.service_spec_version for task in others), default=0)
    return [task for task in others if task.service_spec_version == newest_version]


def tasks_to_quote(tasks: Sequence[Task]) -> list[Task]:
    """Return one task for each slot of a service, newest first. If any slot has failed, return only such slots.

    A slot's failure counts until a later task there has failed or exited. Its program may have been edited since.
    """
    by_slot: dict[str, Task] = {}
    for task in sorted(tasks, key=creation_order):
        earlier = by_slot.get(task.name)
        follows_failure = earlier is not None and has_failed(earlier)
        has_started = task.status.state >= TaskState.STARTING
        if has_failed(task) or ended_by_itself(task) or (has_started and not follows_failure):
            by_slot[task.name] = task
    newest_first = sorted(by_slot.values(), key=lambda task: (task.spec_version, task.status.timestamp), reverse=True)
    return list(filter(has_failed, newest_first)) or newest_first


def has_failed(task: Task) -> bool:
    return task.status.state in (TaskState.FAILED, TaskState.REJECTED) or is_unhealthy(task)
