"""Which records `build` gives its new image to."""

import attrs

from swarmtui.commands.local.images.unused_pins import pin_updates
from swarmtui.objects.image_pins import has_unused_pin, with_unused_pin
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.states import TaskState
from tests.commands.local.temporary.projects import read

SPECS = read("services: {used: {image: app}, unused: {image: app}, other: {image: other}}").services


def task_of(service: Service, state: TaskState) -> Task:
    return Task(
        id=f"{service.id} {state.name}",
        service_id=service.id,
        service_name=service.name,
        slot=1,
        spec=service.spec.task_template,
        image_id=service.image_id,
        status=TaskStatus(state=state),
        desired_state=TaskState.RUNNING,
    )


def test_only_a_service_without_a_container_and_its_waiting_tasks_get_the_new_image() -> None:
    used, unused, other = (with_unused_pin(Service(id=name, spec=spec), "old") for name, spec in SPECS.items())
    used = attrs.evolve(used, unused_image_id="")
    tasks = [task_of(used, TaskState.PENDING), task_of(unused, TaskState.PENDING), task_of(unused, TaskState.REJECTED)]
    records = [update.record for update in pin_updates([used, unused, other], tasks, {"app:latest": "new"})]
    assert {record.id: record.image_id for record in records} == {"unused": "new", "unused PENDING": "new"}
    assert has_unused_pin(records[0])
