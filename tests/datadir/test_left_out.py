"""Which services the starting host holds back for `up`."""

from __future__ import annotations

from itertools import product

import pytest

from swarmtui.datadir.markers.left_out import record_expected_digests, transactions_to_hold
from swarmtui.objects.file_labels import FILE_LABEL
from swarmtui.objects.records import Service
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import Dependency, ServiceSpec
from swarmtui.objects.states import DependencyCondition


@pytest.mark.parametrize(("state", "digest", "pin"), list(product(RunState, ("same", "changed", None), ("", "id"))))
def test_a_service_of_the_file_is_held_if_its_entry_or_its_image_may_be_outdated(tmp_path, state, digest, pin):
    spec = ServiceSpec(name="db", labels={FILE_LABEL: digest} if digest else {})
    services = [Service(id="s", spec=spec, run_state=state, image_id=pin)]
    assert transactions_to_hold(tmp_path, services) == []  # No `up` is going to release it.
    record_expected_digests(tmp_path, ["same"])
    written = [one.operations[0].record.run_state for one in transactions_to_hold(tmp_path, services)]
    is_held = state is RunState.RUNNING and (digest, pin) in (("changed", ""), ("changed", "id"), ("same", "id"))
    assert written == ([RunState.HELD] if is_held else [])


@pytest.mark.parametrize("condition", DependencyCondition)
def test_a_service_is_held_until_up_has_started_its_migration_again(tmp_path, condition):
    spec = ServiceSpec(name="web", labels={FILE_LABEL: "same"}, depends_on=(Dependency("migrate", condition),))
    record_expected_digests(tmp_path, ["same"])
    is_held = bool(transactions_to_hold(tmp_path, [Service(id="s", spec=spec)]))
    assert is_held == (condition is DependencyCondition.COMPLETED)
