"""At which ports the program of `run` may reach the wrong server."""

import attrs
import pytest

from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.local.run.watched_ports import ports_to_watch
from swarmtui.commands.workspace.loading.loaded_project import BorrowedFiles, ChosenPorts, LoadedProject
from swarmtui.datadir.markers.manual_counts import ManualCount, ManualCounts, manual_counts_marker
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS, MovedPort, PortTable
from swarmtui.objects.records import Service
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import EndpointSpec, PortConfig, ReplicatedMode, ServiceSpec
from swarmtui.project.cluster_file import nodes_only_file

DB = ServiceSpec("db", endpoint_spec=EndpointSpec((PortConfig(5432),)))
RUNNING = Service(id="db", spec=DB)
MOVED = PortTable(changes=(MovedPort("db", 5432, 20000),))


def with_inactive_db(tmp_path, table: PortTable) -> LoadedProject:
    file = attrs.evolve(nodes_only_file("shop", managers=1, workers=0), disabled_services=("db",))
    return LoadedProject(tmp_path, BorrowedFiles(file, ()), ports=ChosenPorts(table, {"db": DB}))


@pytest.mark.parametrize(
    ("deployed", "expected"),
    [({}, []), ({"db": RUNNING}, [5432]), ({"db": attrs.evolve(RUNNING, run_state=RunState.LEFT_OUT)}, [])],
)
def test_the_port_of_an_inactive_profile_is_watched_once_its_service_is_started(tmp_path, deployed, expected):
    assert list(ports_to_watch(with_inactive_db(tmp_path, NO_MOVED_PORTS), UpOptions(), deployed)) == expected


@pytest.mark.parametrize(("replicas", "expected"), [(0, []), (2, [5432])])
def test_an_old_port_is_watched_unless_its_service_was_scaled_to_zero(tmp_path, replicas, expected):
    project = with_inactive_db(tmp_path, MOVED)
    project.directory.mkdir()
    manual_counts_marker(project.directory).write(ManualCounts({"db": ManualCount(replicas, in_file=1)}))
    assert list(ports_to_watch(project, UpOptions(), {})) == expected


@pytest.mark.parametrize("names", [("db", "unused"), ("unused", "db")])
@pytest.mark.parametrize(("replicas", "expected"), [(0, []), (1, [5432])])
def test_an_old_port_that_two_services_share_is_the_active_ones(tmp_path, names, replicas, expected):
    file = attrs.evolve(nodes_only_file("shop", managers=1, workers=0), disabled_services=("unused",))
    table = PortTable(changes=tuple(MovedPort(name, 5432, 20000) for name in names))
    project = LoadedProject(
        tmp_path, BorrowedFiles(file, ()), ports=ChosenPorts(table, {name: ServiceSpec(name) for name in names})
    )
    db = Service(id="db", spec=attrs.evolve(DB, mode=ReplicatedMode(replicas)))
    assert list(ports_to_watch(project, UpOptions(), {"db": db})) == expected


@pytest.mark.parametrize("names", [("db", "old"), ("old", "db")])
def test_a_stopped_service_does_not_free_the_port_of_a_running_one(tmp_path, names):
    table = PortTable(changes=tuple(MovedPort(name, 5432, 20000) for name in names))
    project = attrs.evolve(
        with_inactive_db(tmp_path, table), ports=ChosenPorts(table, {name: ServiceSpec(name) for name in names})
    )
    old = Service(id="old", spec=attrs.evolve(DB, name="old"), run_state=RunState.STOPPED, stopped_by_name=True)
    assert list(ports_to_watch(project, UpOptions(), {"db": RUNNING, "old": old})) == [5432]
