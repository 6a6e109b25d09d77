"""Which ports the files give to the project's services, and which of them are optional."""

import attrs
import pytest

from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.local.ports.declared import ports_of_service, read_declared_ports
from swarmtui.commands.workspace.loading.loaded_project import BorrowedFiles, ChosenPorts, LoadedProject
from swarmtui.datadir.markers.own_ports import OwnPorts, own_ports_marker
from swarmtui.objects.moved_ports.table import MovedPort, PortTable
from swarmtui.objects.own_ports import DeclaredPort
from swarmtui.objects.specs import EndpointSpec, PortConfig, ReplicatedMode, ServiceSpec
from swarmtui.project.cluster_file import nodes_only_file

DB = ServiceSpec("db", endpoint_spec=EndpointSpec((PortConfig(20000),)))
AT_ZERO = attrs.evolve(DB, mode=ReplicatedMode(0))
MOVED = PortTable(changes=(MovedPort("db", 5432, 20000), MovedPort("db", 53, 20001, "udp")))


@pytest.mark.parametrize(
    ("spec", "inactive", "is_selected", "optional_numbers"),
    [(DB, (), False, []), (DB, ("db",), False, [20000]), (DB, ("db",), True, []), (AT_ZERO, (), False, [20000, 5432])],
)
def test_a_port_is_optional_if_its_service_is_not_meant_to_run(tmp_path, spec, inactive, is_selected, optional_numbers):
    selected = {"db": spec} if is_selected else {}
    file = attrs.evolve(nodes_only_file("shop", managers=1, workers=0), services=selected, disabled_services=inactive)
    project = LoadedProject(tmp_path, BorrowedFiles(file, ()), ports=ChosenPorts(MOVED, {"db": spec}))
    expected = [DeclaredPort(number, "db", number in optional_numbers) for number in (20000, 5432)]
    assert read_declared_ports(project, UpOptions()) == expected


def test_a_port_that_the_process_binds_itself_is_declared_too():
    web = ServiceSpec("web", endpoint_spec=EndpointSpec((PortConfig(8080, target_port=8000),)))
    ports = ports_of_service(web, MOVED, is_at_zero=False, is_disabled=False)
    assert ports == [DeclaredPort(8000, "web"), DeclaredPort(8080, "web")]


def test_the_ports_of_a_service_that_the_files_lack_are_optional_and_listed_once(tmp_path):
    file = nodes_only_file("shop", managers=1, workers=0)
    project = LoadedProject(tmp_path, BorrowedFiles(file, ()), ports=ChosenPorts(MOVED, {}))
    project.directory.mkdir()
    own_ports_marker(project.directory).write(OwnPorts(declared=(DeclaredPort(20000, "db"), DeclaredPort(5432, "db"))))
    expected = [DeclaredPort(number, "db", is_optional=True) for number in (20000, 5432)]
    assert read_declared_ports(project, UpOptions()) == expected


def test_an_unselected_service_that_cannot_be_read_keeps_its_ports_as_they_were(tmp_path):
    file = attrs.evolve(nodes_only_file("shop", managers=1, workers=0), inactive_services=("db",))
    project = LoadedProject(tmp_path, BorrowedFiles(file, ()))
    project.directory.mkdir()
    own_ports_marker(project.directory).write(OwnPorts(declared=(DeclaredPort(5432, "db"),)))
    assert read_declared_ports(project, UpOptions()) == [DeclaredPort(5432, "db")]
