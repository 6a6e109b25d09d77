"""Chooses the remedy for a setting, such as web's DATABASE_URL, that has a port of another checkout.

The setting is meant for a server, such as `db`. If it has 5432, the remedy depends on the ports of db in the file:

"5432:auto"   use `--free-ports`, which changes the setting too
"5432:5432"   first make it "5432:auto", because a port that the program binds cannot move
"8000:5432"   first make it "8000:auto", and put 8000 in the setting
none          first add "5432:auto"
"8000:auto"   first have db listen on $PORT instead of its default, and put 8000 in the setting

If the project has no such server, or the port has moved without the setting, the user must change the setting.
"""

from collections.abc import Mapping

from swarmtui.commands.local.ports.evidence.record import Evidence
from swarmtui.commands.local.ports.evidence.remedies import advise_move, auto_port_edit, published_port_in_file
from swarmtui.commands.local.ports.moved.choose import fixed_ports, reachable_ports
from swarmtui.commands.local.ports.problems import PortProblem
from swarmtui.commands.local.ports.start import Start
from swarmtui.commands.local.ports.taken.other_checkouts import SharedPort
from swarmtui.objects.specs import ServiceSpec


def judge_setting(start: Start, shared: SharedPort, services: Mapping[str, ServiceSpec]) -> Evidence:
    """`services` are all of the file's, also those that the command does not start."""
    checkout = f"the other checkout in {shared.holder.checkout}"
    cause = f"{shared.setting} has a port of {checkout}, so {shared.service} would use that checkout's data"

    server = services.get(_server_meant_by(start, shared, services))
    if server is None:
        return Evidence("", _advise_other_setting(start, cause))
    if edit := _edit_before_move(start, shared, server):
        problem = _advise_edit(start, cause, edit)
    elif start.has_new_numbers:  # the port has moved without the setting
        problem = _advise_other_setting(start, cause)
    else:
        problem = advise_move(start, cause)
    return Evidence(server.name, problem)


def _server_meant_by(start: Start, shared: SharedPort, services: Mapping[str, ServiceSpec]) -> str:
    """Name our service with the setting's port, or else the one that has it in the other checkout."""
    for spec in services.values():
        if shared.port in _published_ports(start, spec):
            return spec.name
    return fixed_ports(services.values()).get(shared.port) or shared.holder.bound_by


def _published_ports(start: Start, spec: ServiceSpec) -> list[int]:
    """Return the numbers that the file publishes. After a move the spec has the new ones, so use the old ones."""
    old_by_new = {change.new: change.old for change in start.tcp_changes}
    return [old_by_new.get(port, port) for port in reachable_ports([spec])]


def _edit_before_move(start: Start, shared: SharedPort, server: ServiceSpec) -> str:
    """Return the edit without which the setting's port cannot move, or ""."""
    if shared.port in fixed_ports([server]):  # "5432:5432" or "8000:5432"
        port = published_port_in_file(server, shared.port, start.project)
        edit = auto_port_edit(server.name, port)
        return edit if port == shared.port else f"{edit}, and put {port} in {shared.setting}"
    published_ports = _published_ports(start, server)
    if shared.port in published_ports:  # "5432:auto"
        return ""
    if not published_ports:
        return auto_port_edit(server.name, shared.port)
    port = published_ports[-1]  # "8000:auto"; a guess, if the server has several
    return f"have {server.name} listen on $PORT, and put its port {port} in {shared.setting}"


def _advise_other_setting(start: Start, cause: str) -> PortProblem:
    on_purpose = start.options.run_without_dependencies
    return PortProblem(cause, f"change it, or use that server on purpose with: {on_purpose}")


def _advise_edit(start: Start, cause: str, edit: str) -> PortProblem:
    """Advise an edit that lets the port move, and then the move, unless the command already makes it."""
    if start.moves_ports:
        return PortProblem(cause, edit)
    return PortProblem(cause, f"{edit}; then {start.free_ports_advice}", advises_free_ports=True)
