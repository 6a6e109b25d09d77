"""Which ports other clusters refuse to the project's tasks."""

import attrs
import pytest

from swarmtui.health.ports.guarded import choose_guarded_ports
from swarmtui.health.ports.watched import WatchedPort
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS, MovedPort, PortTable
from swarmtui.objects.own_ports import DeclaredPort
from swarmtui.objects.records import Service
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ReplicatedMode, ServiceSpec

ONE = ServiceSpec("db")
NONE = ServiceSpec("db", mode=ReplicatedMode(0))
DB = Service(id="db", spec=ONE)
STOPPED = attrs.evolve(DB, run_state=RunState.STOPPED)
LEFT_OUT = attrs.evolve(DB, run_state=RunState.LEFT_OUT)
MOVED = PortTable(changes=(MovedPort("db", 5432, 20000),))
GUARDED = {5432: WatchedPort("db")}
OLD = {5432: WatchedPort("db", 20000)}
SERVED = {5432: WatchedPort("db", 20000, is_served=True)}


@pytest.mark.parametrize(
    ("services", "if_required", "if_optional", "if_moved"),
    [
        pytest.param([DB], GUARDED, GUARDED, SERVED, id="running"),
        pytest.param([STOPPED], GUARDED, GUARDED, SERVED, id="stopped with the project"),
        pytest.param([], GUARDED, {}, OLD, id="not created"),
        pytest.param([LEFT_OUT], GUARDED, {}, OLD, id="left out"),
        pytest.param([attrs.evolve(STOPPED, stopped_by_name=True)], GUARDED, GUARDED, SERVED, id="stopped by name"),
        pytest.param([attrs.evolve(DB, stopped_by_name=True)], GUARDED, GUARDED, SERVED, id="started as a dependency"),
        pytest.param([attrs.evolve(DB, spec=NONE)], {}, {}, {}, id="at 0"),
        pytest.param([attrs.evolve(LEFT_OUT, spec=NONE)], {}, {}, {}, id="at 0 and left out"),
    ],
)
def test_a_port_is_guarded_unless_the_user_wants_another_server(services, if_required, if_optional, if_moved):
    assert choose_guarded_ports([DeclaredPort(5432, "db")], services, NO_MOVED_PORTS) == if_required
    assert choose_guarded_ports([DeclaredPort(5432, "db", is_optional=True)], services, NO_MOVED_PORTS) == if_optional
    assert choose_guarded_ports([DeclaredPort(5432, "db")], services, MOVED) == if_moved


@pytest.mark.parametrize(("db", "expected"), [(DB, SERVED), (attrs.evolve(DB, spec=NONE), {})])
def test_a_port_that_two_services_share_is_the_deployed_ones(db, expected):
    declared = [DeclaredPort(5432, "unused"), DeclaredPort(5432, "db")]
    assert choose_guarded_ports(declared, [db], MOVED) == expected
