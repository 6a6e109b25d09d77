"""Which services the starting host holds back for `up`."""

from itertools import product

import pytest

from swarmtui.datadir.markers.left_out import record_left_out, set_holds_pending, transactions_to_hold
from swarmtui.objects.file_labels import FILE_LABEL
from swarmtui.objects.records import Service
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import Dependency, ServiceSpec
from swarmtui.objects.states import DependencyCondition


def written_states(directory, services: list[Service]) -> list[RunState]:
    return [one.operations[0].record.run_state for one in transactions_to_hold(directory, services)]


@pytest.mark.parametrize(("state", "digest", "pin"), list(product(RunState, ("digest", None), ("", "id"))))
def test_every_service_that_would_start_is_held(tmp_path, state, digest, pin):
    spec = ServiceSpec(name="db", labels={FILE_LABEL: digest} if digest else {})
    services = [Service(id="s", spec=spec, run_state=state, image_id=pin)]
    assert written_states(tmp_path, services) == []  # No `up` is going to release it.
    set_holds_pending(tmp_path, True)
    assert written_states(tmp_path, services) == ([RunState.HELD] if state is RunState.RUNNING else [])


@pytest.mark.parametrize("state", RunState)
@pytest.mark.parametrize(("unselected", "in_project"), [(["db"], ["db", "web"]), ([], ["web"])])
def test_an_unselected_or_deleted_service_is_stopped_before_the_nodes_register(tmp_path, state, unselected, in_project):
    db = Service(id="s", spec=ServiceSpec(name="db", labels={FILE_LABEL: "digest"}), run_state=state)
    record_left_out(tmp_path, unselected, in_project)
    set_holds_pending(tmp_path, True)
    assert written_states(tmp_path, [db]) == ([] if db.stopped else [RunState.LEFT_OUT])


@pytest.mark.parametrize("condition", DependencyCondition)
def test_a_dependent_is_held_until_up_has_started_its_dependency_again(tmp_path, condition):
    spec = ServiceSpec(name="web", labels={FILE_LABEL: "same"}, depends_on=(Dependency("migrate", condition),))
    set_holds_pending(tmp_path, True)
    assert written_states(tmp_path, [Service(id="s", spec=spec)]) == [RunState.HELD]
