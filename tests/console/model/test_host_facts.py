"""The console shows what only the host knows about the tasks, and that the host itself is silent."""

import attrs

from swarmtui.console.model.observations import HostSeen
from swarmtui.console.model.services import Outages, ServiceState, service_row, task_rows
from swarmtui.health.problems import Replicas
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, ServiceSpec, TaskSpec
from swarmtui.objects.states import TaskState
from swarmtui.wire.host_calls import Listener
from tests.console.support.observed import Observed


def test_a_procfile_line_has_the_address_on_which_it_really_listens():
    spec = TaskSpec(ContainerSpec(env=("PORT={{add 4999 .Task.Slot}}",)))
    service = Service(id="s", spec=ServiceSpec("web", task_template=spec))
    task = Task(id="t", service_id="s", service_name="web", slot=1, spec=spec, status=TaskStatus(TaskState.RUNNING))

    def addresses(*listeners):
        (row,) = task_rows([task], {}, {}, Outages({}), {}, listeners={"t": listeners})
        return {row.address, service_row(service, Replicas("web", 1, 1), [row], 0).address}

    assert addresses(Listener("0.0.0.0", 8000)) == {"127.0.0.1:8000"}
    assert addresses(Listener("::1", 5173)) == {"[::1]:5173"}
    assert addresses(Listener("0.0.0.0", 5000), Listener("0.0.0.0", 4444)) == {"127.0.0.1:5000"}


def test_a_frozen_task_and_a_silent_host_are_in_the_headline():
    observed = Observed()
    report = observed.model.host.report
    task = next(task for task in observed.snapshot().tasks if task.is_running)

    def headline_after(seen):
        observed.model.apply_observation(seen, observed.now)
        return str(observed.snapshot().headline)

    assert headline_after(HostSeen(attrs.evolve(report, frozen_task_ids=(task.id,)))) == f"{task.service} PAUSED"
    assert ServiceState.PAUSED in [service.state for service in observed.snapshot().services]
    assert headline_after(HostSeen(None, "no answer")) == "HOST SILENT"
    assert headline_after(HostSeen(report)) == "HEALTHY"
