"""Orders the tasks of a slot so that the last one decides what happens next.

That is the order of their creation, with one exception. When a start-first update is rolled back or reverted, the old
task keeps the slot, although the failed tasks are newer. It then comes after them. Otherwise the slot would count as
outdated once that task has ended, and an update would replace it whatever the restart policy says.
"""

from collections.abc import Callable, Iterable

from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.lifecycle import creation_order, is_runnable
from swarmtui.objects.updates import has_open_update, lacks_status_for_spec


def in_succession(slot_tasks: Iterable[Task], service: Service, node: Callable[[str], Node | None]) -> list[Task]:
    """Return the slot's tasks, ending with the one that holds the slot or held it last. `node` looks up an ID."""
    tasks = sorted(slot_tasks, key=creation_order)
    for task in reversed(tasks):
        if matches_spec(task, service, node(task.node_id)):
            if task is tasks[-1] or not _has_outlasted_update(task, service):
                return tasks
            return [*(other for other in tasks if other is not task), task]
        if is_runnable(task):
            break
    return tasks


def _has_outlasted_update(task: Task, service: Service) -> bool:
    """Whether the update to the current spec is over, and the task had not ended before that update began."""
    status = service.update_status
    if status is None or has_open_update(service):
        return False
    if is_runnable(task):
        return True
    return task.version >= status.since and not lacks_status_for_spec(service)
