"""The advice that several kinds of evidence share."""

from swarmtui.commands.ports.problems import PortProblem
from swarmtui.commands.ports.start import Start
from swarmtui.objects.fixed_ports import auto_port_hint
from swarmtui.objects.specs import PortConfig


def advise_move(start: Start, cause: str) -> PortProblem:
    """Advise the same command with `--free-ports`."""
    return PortProblem(cause, start.free_ports_advice, advises_free_ports=True)


def auto_port_edit(service: str, port: int) -> str:
    """Describe the edit after which a port can move: swarmtui listens on it, and the program on `$PORT`."""
    return f"in the ports of {service}, {auto_port_hint(PortConfig(port))}"
