"""The host's tasks, with the subsets that it reads at each change of the records.

Each write updates those subsets, so that the watchers of ports never go through the tasks that do not concern them.
"""

from collections.abc import Collection, Iterable, Iterator, MutableMapping, ValuesView

from swarmtui.objects.addresses import slot_port
from swarmtui.objects.health import is_running_but_not_healthy
from swarmtui.objects.records import Task


class TaskTable(MutableMapping[str, Task]):
    """Tasks by their IDs."""

    def __init__(self, tasks: Iterable[Task] = ()) -> None:
        self._tasks: dict[str, Task] = {}
        self._by_service: dict[str, dict[str, Task]] = {}
        self._with_ports: dict[str, Task] = {}
        self._not_healthy: dict[str, Task] = {}
        for task in tasks:
            self[task.id] = task

    def of_service(self, service_id: str) -> Collection[Task]:
        return self._by_service.get(service_id, {}).values()

    @property
    def with_ports(self) -> Collection[Task]:
        """The tasks that have `ports`, or a Procfile's `PORT`."""
        return self._with_ports.values()

    @property
    def running_but_not_healthy(self) -> Collection[Task]:
        return self._not_healthy.values()

    def __setitem__(self, id: str, task: Task) -> None:
        self._tasks[id] = task
        self._by_service.setdefault(task.service_id, {})[id] = task
        _update_subset(self._with_ports, task, is_member=bool(task.ports or slot_port(task.spec, task.slot)))
        _update_subset(self._not_healthy, task, is_member=is_running_but_not_healthy(task))

    def __delitem__(self, id: str) -> None:
        task = self._tasks.pop(id)
        del self._by_service[task.service_id][id]
        if not self._by_service[task.service_id]:
            del self._by_service[task.service_id]
        self._with_ports.pop(id, None)
        self._not_healthy.pop(id, None)

    def __getitem__(self, id: str) -> Task:
        return self._tasks[id]

    def __iter__(self) -> Iterator[str]:
        return iter(self._tasks)

    def __len__(self) -> int:
        return len(self._tasks)

    def values(self) -> ValuesView[Task]:
        return self._tasks.values()  # the inherited method looks up each ID


def _update_subset(subset: dict[str, Task], task: Task, *, is_member: bool) -> None:
    if is_member:
        subset[task.id] = task
    else:
        subset.pop(task.id, None)
