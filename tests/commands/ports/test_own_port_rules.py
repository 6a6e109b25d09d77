"""Which ports other clusters refuse to the project's tasks."""

import pytest

from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.own_port_rules import OwnPortFacts, choose_own_ports, scaled_to_zero_after
from swarmtui.datadir.markers.own_ports import OwnPort, OwnPorts
from swarmtui.objects.moved_ports.table import MovedPort, PortTable
from swarmtui.objects.specs import EndpointSpec, PortConfig, ReplicatedMode, ServiceSpec

DB = ServiceSpec("db", endpoint_spec=EndpointSpec((PortConfig(5432),)))
ZERO_IN_FILE = ServiceSpec("db", endpoint_spec=DB.endpoint_spec, mode=ReplicatedMode(0))
MOVED = PortTable(changes=(MovedPort("db", 5432, 20000),))
GUARDED = OwnPorts((OwnPort(5432, "db"),))
SERVED = OwnPorts((OwnPort(5432, "db", is_served=True),))
GIVEN_UP = OwnPorts(scaled_to_zero=("db",))
ZERO = {"scale": (("db", 0),)}


@pytest.mark.parametrize(
    ("before", "spec", "options", "is_zero"),
    [
        ([], DB, {}, False),
        (["db"], DB, {}, True),
        ([], DB, ZERO, True),
        ([], ZERO_IN_FILE, {}, True),
        (["db"], DB, {"reset": ("db",)}, False),
        (["db"], ZERO_IN_FILE, {"reset": ("db",)}, True),
        (["db"], ZERO_IN_FILE, {"scale": (("db", 1),)}, False),
    ],
)
def test_zero_replicas_last_until_the_service_is_scaled_up_or_reset(before, spec, options, is_zero):
    assert scaled_to_zero_after(before, [spec], UpOptions(**options)) == ({"db"} if is_zero else set())


@pytest.mark.parametrize(
    ("facts", "options", "expected"),
    [
        ({}, {}, GUARDED),
        ({"selected_names": ()}, {}, GUARDED),
        ({}, ZERO, GIVEN_UP),
        ({"zero_after_command": ["db"]}, {}, GIVEN_UP),
        ({"services": [ZERO_IN_FILE], "zero_after_command": ["db"]}, {}, OwnPorts()),
        ({"services": [ZERO_IN_FILE]}, ZERO, GIVEN_UP),
        ({"services": [ZERO_IN_FILE]}, {"scale": (("db", 1),)}, GUARDED),
        ({"disabled_names": ["db"]}, {}, OwnPorts()),
        ({"disabled_names": ["db"], "earlier": GUARDED}, {}, OwnPorts()),
        ({"disabled_names": ["db"], "earlier": GUARDED, "is_running": True}, {}, GUARDED),
        ({"moved": MOVED}, {}, SERVED),
        ({"moved": MOVED}, ZERO, GIVEN_UP),
        ({"moved": MOVED, "selected_names": (), "disabled_names": ["db"]}, {}, GUARDED),
        ({"moved": MOVED, "selected_names": (), "earlier": SERVED}, {}, GUARDED),
        ({"moved": MOVED, "selected_names": (), "earlier": SERVED, "is_running": True}, {}, SERVED),
    ],
)
def test_a_port_is_guarded_unless_the_user_wants_another_server(facts, options, expected):
    defaults = {"earlier": OwnPorts(), "is_running": False, "services": [DB], "selected_names": ["db"]}
    assert choose_own_ports(OwnPortFacts(**defaults | facts), UpOptions(**options)) == expected
