"""The advice that several kinds of evidence share."""

from swarmtui.commands.local.ports.problems import PortProblem
from swarmtui.commands.local.ports.start import Start
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.objects.fixed_ports import auto_port_hint
from swarmtui.objects.specs import PortConfig, ServiceSpec


def advise_move(start: Start, cause: str) -> PortProblem:
    """Advise the same command with `--free-ports`."""
    return PortProblem(cause, start.free_ports_advice, advises_free_ports=True)


def auto_port_edit(service: str, published_port: int) -> str:
    """Describe the edit after which a port can move: swarmtui listens on it, and the program on `$PORT`."""
    return f"in the ports of {service}, {auto_port_hint(PortConfig(published_port))}"


def published_port_in_file(spec: ServiceSpec, target_port: int, project: LoadedProject) -> int:
    """Return the 8080 of "8080:80" for the target 80, even if 8080 has moved. An unpublished target is returned."""
    matches = (config.published_port for config in spec.endpoint_spec.ports if config.target_port == target_port)
    published_port = next(matches, target_port)
    changes = project.ports.table.changes if project.ports is not None else ()
    old_by_new = {change.new: change.old for change in changes}
    return old_by_new.get(published_port, published_port)
