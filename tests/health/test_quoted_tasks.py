"""Which of a service's tasks a failed command quotes."""

import pytest

from swarmtui.health.quoted_tasks import tasks_to_quote
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.states import TaskState


@pytest.mark.parametrize(
    ("history", "quoted"),
    [
        ("1:FAILED 1:RUNNING", [0]),  # between two crashes
        ("1:FAILED 1:COMPLETE 1:READY", [1]),  # the program was edited, and now exits with 0
        ("1:FAILED 2:COMPLETE 3:FAILED", [2, 0]),
        ("1:SHUTDOWN 1:STARTING", [1]),
        ("1:PENDING", []),
    ],
)
def test_a_failure_is_quoted_until_a_later_task_of_its_slot_has_ended(history: str, quoted: list[int]) -> None:
    tasks = []
    for index, word in enumerate(history.split()):
        slot, state = word.split(":")
        status = TaskStatus(TaskState[state])
        tasks.append(
            Task(id=word, service_id="s", service_name="web", slot=int(slot), spec_version=index, status=status)
        )
    assert tasks_to_quote(tasks) == [tasks[index] for index in quoted]
