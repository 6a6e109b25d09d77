"""An observer, who is not shown the values of variables, judges a service as an admin does."""

import pytest

from swarmtui.objects.records import Service, Task, TaskStatus, UpdateStatus
from swarmtui.objects.slots.account import account_for_slots
from swarmtui.objects.slots.crash_loops import list_exits
from swarmtui.objects.specs import ContainerSpec, ServiceSpec, TaskSpec
from swarmtui.objects.states import TaskState, UpdateState
from swarmtui.objects.updates import current_update, tasks_digest
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.node_calls import RecordsChanged
from swarmtui.wire.rights import redact

OLD, NEW = (ServiceSpec("web", task_template=TaskSpec(ContainerSpec(env=(f"URL={url}",)))) for url in ("old", "new"))


def observed(*records):
    return redact(PeerRole.OBSERVER, RecordsChanged(1, True, records)).records


@pytest.mark.parametrize("target", [OLD, NEW])
def test_a_paused_update_is_current_only_for_its_own_spec(target: ServiceSpec) -> None:
    (service,) = observed(
        Service(id="s", spec=NEW, update_status=UpdateStatus(UpdateState.PAUSED, tasks=tasks_digest(target)))
    )
    assert (current_update(service) is not None) == (target is NEW)


def test_crashes_before_a_value_was_corrected_do_not_count() -> None:
    service = Service(id="s", spec=NEW, spec_version=9, update_status=UpdateStatus(UpdateState.COMPLETED, since=9))
    tasks = [
        Task(
            id=id,
            service_id="s",
            service_name="web",
            spec=spec.task_template,
            slot=1,
            version=at + 2,
            spec_version=at + 1,
            service_spec_version=at,
            status=TaskStatus(state=TaskState.FAILED),
            desired_state=TaskState.SHUTDOWN,
        )
        for id, spec, at in (("before", OLD, 3), ("after", NEW, 9))
    ]
    service, *tasks = observed(service, *tasks)
    assert [end.task_id for end in list_exits(account_for_slots(service, tasks))] == ["after"]
