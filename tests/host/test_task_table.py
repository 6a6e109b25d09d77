"""The table's subsets agree with a search of all tasks."""

import random

from swarmtui.host.task_table import TaskTable
from swarmtui.objects.health import is_running_but_not_healthy
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, PortConfig, TaskSpec
from swarmtui.objects.states import TaskState

SERVICES = {
    "worker": {},
    "web": {"ports": (PortConfig(8080),)},
    "line": {"spec": TaskSpec(container_spec=ContainerSpec(env=("PORT=500{{.Task.Slot}}",)))},
}


def by_id(tasks) -> dict[str, Task]:
    return {task.id: task for task in tasks}


def test_the_subsets_follow_every_write_and_removal():
    chance = random.Random(1)
    table = TaskTable()
    expected: dict[str, Task] = {}
    for _ in range(300):
        name = chance.choice(list(SERVICES))
        id = f"{name}{chance.randrange(3)}"
        if chance.random() < 0.3:
            assert table.pop(id, None) == expected.pop(id, None)
        else:
            status = TaskStatus(chance.choice([TaskState.STARTING, TaskState.RUNNING, TaskState.FAILED]))
            expected[id] = Task(id=id, service_id=name, service_name=name, slot=1, status=status, **SERVICES[name])
            table[id] = expected[id]
        tasks = expected.values()
        assert table == expected
        assert by_id(table.of_service(name)) == by_id(task for task in tasks if task.service_id == name)
        assert by_id(table.with_ports) == by_id(task for task in tasks if task.service_id != "worker")
        assert by_id(table.running_but_not_healthy) == by_id(filter(is_running_but_not_healthy, tasks))
