"""Chooses the remedy for a setting, such as web's DATABASE_URL, that has a port of another checkout.

The setting is meant for a server, such as `db`. If the project has that server and its port can move, `--free-ports`
changes the setting too. Otherwise the user must first edit the file, or change the setting.
"""

from collections.abc import Mapping

from swarmtui.commands.ports.evidence.record import Evidence
from swarmtui.commands.ports.evidence.remedies import advise_move, auto_port_edit
from swarmtui.commands.ports.moved.choose import declared_ports, fixed_ports
from swarmtui.commands.ports.problems import PortProblem
from swarmtui.commands.ports.start import Start
from swarmtui.commands.ports.taken.other_checkouts import SharedPort
from swarmtui.objects.specs import ServiceSpec


def judge_setting(start: Start, shared: SharedPort, services: Mapping[str, ServiceSpec]) -> Evidence:
    """`services` are all of the file's, also those that the command does not start."""
    checkout = f"the other checkout in {shared.holder.checkout}"
    cause = f"{shared.setting} has a port of {checkout}, so {shared.service} would use that checkout's data"

    ports_in_file = _ports_in_file(start, services)
    bound_ports = fixed_ports(services.values())
    # The setting means our service with that port, or else the one that has it in the other checkout.
    server = ports_in_file.get(shared.port) or bound_ports.get(shared.port) or shared.holder.bound_by

    if server not in services:  # the project has no such server
        problem = _advise_other_setting(start, cause)
    elif shared.port not in ports_in_file:  # it cannot move, because the file does not publish it
        problem = _advise_edit(start, cause, _edit_for_unpublished_port(start, shared, services[server]))
    elif shared.port in bound_ports:  # it cannot move, because the program binds it, as with "5432:5432"
        problem = _advise_edit(start, cause, auto_port_edit(server, shared.port))
    elif start.has_new_numbers:  # it has moved, and the setting has not followed
        problem = _advise_other_setting(start, cause)
    else:  # it can move, because swarmtui forwards it, as with "5432:auto"
        problem = advise_move(start, cause)
    return Evidence(server, problem)


def _ports_in_file(start: Start, services: Mapping[str, ServiceSpec]) -> dict[int, str]:
    """Name the service of each published port. After a move the specs have the new numbers, so add the old ones."""
    old_ports = {change.old: change.service for change in start.tcp_changes}
    return declared_ports(services.values()) | old_ports


def _edit_for_unpublished_port(start: Start, shared: SharedPort, server: ServiceSpec) -> str:
    """The server listens on its default, such as 5432. The file gives it another port, such as 5100, or none."""
    old_numbers = [change.old for change in start.tcp_changes if change.service == server.name]
    numbers_in_file = old_numbers or list(declared_ports([server]))  # after a move, the spec has the new numbers
    if not numbers_in_file:
        return auto_port_edit(server.name, shared.port)
    port = numbers_in_file[-1]  # a guess, if the server has several
    return f"have {server.name} listen on $PORT, and put its port {port} in {shared.setting}"


def _advise_other_setting(start: Start, cause: str) -> PortProblem:
    on_purpose = start.options.run_without_dependencies
    return PortProblem(cause, f"change it, or use that server on purpose with: {on_purpose}")


def _advise_edit(start: Start, cause: str, edit: str) -> PortProblem:
    """Advise an edit that lets the port move, and then the move, unless the command already makes it."""
    if start.moves_ports:
        return PortProblem(cause, edit)
    return PortProblem(cause, f"{edit}; then {start.free_ports_advice}", advises_free_ports=True)
