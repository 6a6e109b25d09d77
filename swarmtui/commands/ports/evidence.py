"""Turns each taken port that `refusals` has found into a cause and a remedy, unless it is harmless.

A caller is a program that may connect to a port.
Ports move when the project gets other numbers, with `--free-ports` or in a temporary cluster.
A checkout is a copy of the same repository, such as a second Git worktree.
"""

from collections.abc import Mapping, Sequence

from msgspec import Struct

from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.ports.moved.choose import declared_ports, fixed_ports
from swarmtui.commands.ports.problems import PortProblem, describe_dependents
from swarmtui.commands.ports.start import Start
from swarmtui.commands.ports.taken.by_cluster import other_cluster_advice
from swarmtui.commands.ports.taken.other_checkouts import OtherCheckout, SharedPort
from swarmtui.commands.ports.taken.port import TakenPort
from swarmtui.health.port_advice import add_variable_advice
from swarmtui.inspection.port_holder import PortHolder
from swarmtui.objects.fixed_ports import auto_port_hint
from swarmtui.objects.specs import PortConfig, ServiceSpec
from swarmtui.util.prose import join_names


class Evidence(Struct, frozen=True):
    """`service` is the one that the callers mean to reach, or "" if unknown. Perhaps only another checkout has it."""

    service: str
    problem: PortProblem
    may_lack_variables: bool = False  # a `.env` might have led the callers elsewhere


def problems_to_report(found: Sequence[Evidence], env_file_problem: PortProblem | None) -> list[PortProblem]:
    """A missing `.env` is reported in place of the problems that it may have caused."""
    if env_file_problem is None or not any(evidence.may_lack_variables for evidence in found):
        return [evidence.problem for evidence in found]
    unrelated = [evidence.problem for evidence in found if not evidence.may_lack_variables]
    return [env_file_problem, *unrelated]


def judge_unmovable_port(start: Start, spec: ServiceSpec, port: int, holder: PortHolder) -> Evidence:
    fixed = describe_fixed_port(spec, port, start.project)
    return Evidence(spec.name, PortProblem(f"{fixed.cause}, and it is taken by {holder}", fixed.remedy))


def describe_fixed_port(spec: ServiceSpec, target_port: int, project: LoadedProject) -> PortProblem:
    """Describe a port that a program binds itself. The remedy needs the published number that the file has."""
    published_by_target = {config.target_port: config.published_port for config in reversed(spec.endpoint_spec.ports)}
    published_now = published_by_target.get(target_port, target_port)
    changes = project.ports.table.changes if project.ports is not None else ()
    old_by_new = {change.new: change.old for change in changes}
    published_in_file = old_by_new.get(published_now, published_now)  # the same, unless it has moved
    cause = f"port {target_port} of {spec.name} cannot move, because the program listens on it itself"
    return PortProblem(cause, auto_port_hint(PortConfig(published_in_file)))


def judge_port_of_other_cluster(start: Start, taken: TakenPort) -> Evidence:
    """For example, `web` depends on `db`, and another project's cluster publishes db's port."""
    cause = f"{taken}, and {describe_dependents(taken.service, taken.port, start.callers)}"
    remedy = other_cluster_advice(taken, start.services[taken.service], is_running=False, typed=start.options.typed)
    return Evidence(taken.service, PortProblem(cause, remedy, advises_free_ports=True), may_lack_variables=True)


def judge_setting(start: Start, shared: SharedPort, services: Mapping[str, ServiceSpec]) -> Evidence:
    """For example, web's DATABASE_URL has port 5432, which another checkout holds. `services` are all of the file's."""
    checkout = f"the other checkout in {shared.holder.checkout}"
    cause = f"{shared.setting} has a port of {checkout}, so {shared.service} would use that checkout's data"

    # After a move the specs have the new numbers, so the file's old ones are added.
    declared = declared_ports(services.values()) | {change.old: change.service for change in start.tcp_changes}
    fixed = fixed_ports(services.values())
    # The setting means our service with that port, or else the one that has it in the other checkout.
    server = declared.get(shared.port) or fixed.get(shared.port) or shared.holder.bound_by
    if server not in services:  # the project has no such server
        problem = _change_setting(start, cause)
    elif shared.port not in declared:  # the file does not publish it, so it cannot move
        problem = _edit_and_move(start, cause, _edit_for_undeclared_port(start, shared, services[server]))
    elif shared.port in fixed:  # as with "5432:5432": the program binds it itself, so it cannot move
        problem = _edit_and_move(start, cause, _use_auto_port(server, shared.port))
    elif start.has_new_numbers:  # it has moved, and the setting has not followed
        problem = _change_setting(start, cause)
    else:  # as with "5432:auto": swarmtui forwards it, so it can move
        problem = _move(start, cause)
    return Evidence(server, problem)


def _edit_for_undeclared_port(start: Start, shared: SharedPort, server: ServiceSpec) -> str:
    """The server listens on its default, such as 5432. The file gives it another port, such as 5100, or none."""
    old_numbers = [change.old for change in start.tcp_changes if change.service == server.name]
    ports_in_file = old_numbers or list(declared_ports([server]))  # after a move, the spec has the new numbers
    if not ports_in_file:
        return _use_auto_port(server.name, shared.port)
    port = ports_in_file[-1]  # a guess, if the server has several
    return f"have {server.name} listen on $PORT, and put its port {port} in {shared.setting}"


def _use_auto_port(service: str, port: int) -> str:
    return f"in the ports of {service}, {auto_port_hint(PortConfig(port))}"


def _change_setting(start: Start, cause: str) -> PortProblem:
    on_purpose = start.options.run_without_dependencies
    return PortProblem(cause, f"change it, or use that server on purpose with: {on_purpose}")


def _move(start: Start, cause: str) -> PortProblem:
    return PortProblem(cause, start.free_ports_advice, advises_free_ports=True)


def _edit_and_move(start: Start, cause: str, edit: str) -> PortProblem:
    if start.moves_ports:
        return PortProblem(cause, edit)
    return PortProblem(cause, f"{edit}; then {start.free_ports_advice}", advises_free_ports=True)


def judge_bound_port(start: Start, taken: TakenPort, *, is_held_by_cluster: bool) -> Evidence:
    """For example, `db` would bind port 5432 itself, and another server already listens there.

    A server that the user has started by hand may be the one that they want. Another cluster's has another project's
    data, so then the remedy is to let db's port move.
    """
    callers = start.callers_by_dependency()[taken.service]
    cause = f"{taken}, so {join_names(callers)} would use that server"
    if not is_held_by_cluster:
        problem = PortProblem(cause, f"stop it, or use it on purpose with: {_instead_of(taken.service, start)}")
    elif start.services[taken.service].task_template.is_container:  # the engine can publish it at any number
        problem = _move(start, cause)
    else:  # a process must listen on $PORT, so that swarmtui can choose the number
        problem = PortProblem(cause, _use_auto_port(taken.service, taken.port))
    return Evidence(taken.service, problem)


def _instead_of(name: str, start: Start) -> str:
    """Return the command that uses another server in place of this service."""
    typed = start.options.typed
    return typed.with_options(options=["--no-deps"] if typed.name == "run" else ["--scale", f"{name}=0"])


def judge_old_port(
    taken: TakenPort, callers: Sequence[str], *, refuses_callers: bool, lacks_env_file: bool
) -> Evidence | None:
    """For example, db's port moves, but `web` has 5432 in its code, where another server listens.

    That does no harm if the holder is a cluster that refuses the callers' connections. But a missing `.env` is then
    still reported, because it may be why they show no address.
    """
    if refuses_callers and not lacks_env_file:
        return None
    verb = "shows" if len(callers) == 1 else "show"
    lack = f"{join_names(callers)} {verb} no address that follows the move"
    cause = f"{taken.holder} holds the old port {taken.port} of {taken.service}, and {lack}"
    problem = PortProblem(cause, add_variable_advice(taken.service, taken.port, callers))
    return Evidence(taken.service, problem, may_lack_variables=True)


def judge_default_ports(
    start: Start, holders: Mapping[int, OtherCheckout], services: Mapping[str, ServiceSpec]
) -> list[Evidence]:
    """For example, the other checkout's `db` listens on 5432, a port that the file does not mention.

    Our `db` has the same command, so it would fail on that port, and its callers would use the other checkout's.
    """
    found = []
    for port, holder in holders.items():
        spec = services.get(holder.bound_by)
        callers = [name for name in start.process_names if name != holder.bound_by]
        if spec is not None and spec.task_template.container_spec.args == holder.command and callers:
            cause = f"{spec.name} of the other checkout in {holder.checkout} has port {port}"
            remedy = f"have {spec.name} listen on $PORT, and give that port to its callers in .env"
            found.append(Evidence(spec.name, PortProblem(f"{cause}, so {join_names(callers)} may use it", remedy)))
    return found


def judge_declared_ports(
    start: Start, holders: Mapping[int, OtherCheckout], ports: Mapping[int, str], env_file_problem: PortProblem | None
) -> list[Evidence]:
    """Another checkout holds ports of the file. `ports` name their services.

    Even without a setting for it, a process may have such a port in its code, or use a library's default.
    """
    found = []
    for port, holder in holders.items():
        cause = f"the other checkout in {holder.checkout} has port {port} of {ports[port]}"
        problem = _move(start, f"{cause}, so this one's processes may use its servers")
        found.append(Evidence(ports[port], problem))
        # Copying `.env` does not free the port. So that is evidence of its own, and does not replace the problem above.
        if env_file_problem is not None:
            found.append(Evidence(ports[port], env_file_problem, may_lack_variables=True))
    return found
