"""Which ports other clusters refuse to the project's tasks."""

import pytest

from swarmtui.commands.ports.own_port_rules import OwnPortFacts, choose_own_ports
from swarmtui.commands.ports.zero_replica_rules import ZeroReplicas
from swarmtui.datadir.markers.own_ports import OwnPort, OwnPorts
from swarmtui.objects.moved_ports.table import MovedPort, PortTable
from swarmtui.objects.specs import EndpointSpec, PortConfig, ServiceSpec

DB = ServiceSpec("db", endpoint_spec=EndpointSpec((PortConfig(5432),)))
OTHER_DB = ServiceSpec("other", endpoint_spec=DB.endpoint_spec)
MOVED = PortTable(changes=(MovedPort("db", 5432, 20000),))
GUARDED = OwnPorts((OwnPort(5432, "db"),))
SERVED = OwnPorts((OwnPort(5432, "db", is_served=True),))
GIVEN_UP = OwnPorts(scaled_to_zero=("db",))
ZERO_BY_COMMAND = ZeroReplicas(by_commands=frozenset({"db"}))
ZERO_BY_FILE = ZeroReplicas(by_files=frozenset({"db"}))
FIRST_UP = {
    "services": [DB],
    "selected_names": ["db"],
    "disabled_names": (),
    "zero": ZeroReplicas(),
    "recorded_ports": (),
    "moved": None,
}


@pytest.mark.parametrize(
    ("facts", "expected"),
    [
        ({}, GUARDED),
        ({"selected_names": ()}, GUARDED),
        ({"zero": ZERO_BY_COMMAND}, GIVEN_UP),
        ({"zero": ZERO_BY_FILE}, OwnPorts()),
        ({"services": [OTHER_DB, DB], "zero": ZERO_BY_COMMAND}, OwnPorts((OwnPort(5432, "other"),), ("db",))),
        ({"disabled_names": ["db"]}, OwnPorts()),
        ({"disabled_names": ["db"], "recorded_ports": GUARDED.ports}, GUARDED),
        ({"moved": MOVED}, SERVED),
        ({"moved": MOVED, "zero": ZERO_BY_COMMAND}, GIVEN_UP),
        ({"moved": MOVED, "zero": ZERO_BY_FILE}, SERVED),
        ({"moved": MOVED, "selected_names": (), "disabled_names": ["db"]}, GUARDED),
        ({"moved": MOVED, "selected_names": (), "recorded_ports": GUARDED.ports}, GUARDED),
        ({"moved": MOVED, "selected_names": (), "recorded_ports": SERVED.ports}, SERVED),
    ],
)
def test_a_port_is_guarded_unless_the_user_wants_another_server(facts, expected):
    assert choose_own_ports(OwnPortFacts(**FIRST_UP | facts)) == expected
