"""The console says which `pre_start` step a service runs."""

import attrs

from swarmtui.console.panes.services.program_list import state_text
from swarmtui.objects.records import TaskStatus
from swarmtui.objects.states import TaskCause, TaskState


def test_both_lists_of_services_name_the_step(observed):
    task = list(observed.cluster.tasks.values())[-1]
    status = TaskStatus(TaskState.STARTING, message="runs pre_start[1]", cause=TaskCause.RUNS_STEP, detail="1")
    observed.cluster.tasks[task.id] = attrs.evolve(task, status=status)
    observed.cluster.emit_records()
    snapshot = observed.snapshot()
    service = snapshot.service(task.service_name)
    assert service.state_text == "runs pre_start[1]"
    assert state_text(service, snapshot) == "step 1"
