"""Which zeros `up` announces to the host."""

import attrs
import pytest

from swarmtui.commands.local.apply.steps import Action, ServiceDecision
from swarmtui.commands.local.up.own_ports import planned_without_replicas
from swarmtui.objects.records import Service
from swarmtui.objects.specs import EndpointSpec, PortConfig, ReplicatedMode, ServiceSpec

DB = ServiceSpec("db", endpoint_spec=EndpointSpec((PortConfig(5432),)))
AT_ZERO = attrs.evolve(DB, mode=ReplicatedMode(0))


@pytest.mark.parametrize(
    ("action", "file", "spec", "expected"),
    [
        (Action.UPDATE, DB, AT_ZERO, ["db"]),
        (Action.CREATE, AT_ZERO, AT_ZERO, ["db"]),
        (Action.LEAVE, AT_ZERO, DB, []),
        (Action.REJECT, DB, AT_ZERO, []),
    ],
)
def test_only_a_zero_that_the_store_will_have_is_announced(action, file, spec, expected):
    decision = ServiceDecision(action=action, reason="", file=file, spec=spec)
    assert planned_without_replicas([], [decision]) == expected


def test_a_stored_zero_is_announced_unless_the_command_ends_it():
    stored = [Service(id="db", spec=AT_ZERO)]
    reset = ServiceDecision(action=Action.UPDATE, reason="", file=DB, spec=DB)
    assert planned_without_replicas(stored, []) == ["db"]
    assert planned_without_replicas(stored, [reset]) == []
