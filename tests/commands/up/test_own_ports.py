"""What `up` tells the host about the project's ports."""

import attrs
import pytest

from swarmtui.commands.apply.steps import Action, ServiceDecision
from swarmtui.commands.up.own_ports import planned_without_replicas, ports_before_move, ports_in_files
from swarmtui.objects.moved_ports.table import MovedPort, PortTable
from swarmtui.objects.own_ports import DeclaredPort
from swarmtui.objects.records import Service
from swarmtui.objects.specs import EndpointSpec, PortConfig, ReplicatedMode, ServiceSpec

DB = ServiceSpec("db", endpoint_spec=EndpointSpec((PortConfig(5432),)))
AT_ZERO = attrs.evolve(DB, mode=ReplicatedMode(0))


@pytest.mark.parametrize(
    ("spec", "inactive", "is_optional"), [(DB, [], False), (DB, ["db"], True), (AT_ZERO, [], True)]
)
def test_a_port_is_optional_if_a_plain_up_gives_its_service_no_tasks(spec, inactive, is_optional):
    assert ports_in_files([spec], inactive) == [DeclaredPort(5432, "db", is_optional)]


def test_an_inactive_service_does_not_hide_another_with_the_same_port():
    ports = ports_in_files([DB, attrs.evolve(DB, name="other")], ["other"])
    assert ports == [DeclaredPort(5432, "db"), DeclaredPort(5432, "other", is_optional=True)]


def test_a_moved_port_is_declared_with_its_old_number():
    table = PortTable(changes=(MovedPort("db", 5432, 20000), MovedPort("db", 53, 20001, "udp")))
    assert ports_before_move(table) == [DeclaredPort(5432, "db")]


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
