"""Finds evidence that a program which is about to start would reach another server than the project's own.

Nothing is changed. The user asks for that server with `--no-deps`, or by scaling its service to 0 (`own_ports`).
"""

from collections.abc import Collection, Mapping

from msgspec import Struct
from msgspec.structs import replace

from swarmtui.commands.framework.command import Context
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.guarded import refuses_our_tasks
from swarmtui.commands.ports.moved.choose import declared_ports, fixed_ports
from swarmtui.commands.ports.moved.missing_addresses import find_callers_without_address
from swarmtui.commands.ports.own_ports import all_services, find_scaled_to_zero
from swarmtui.commands.ports.problems import PortProblem, describe_dependents, join_problems, missing_env_file
from swarmtui.commands.ports.taken.bound import find_taken_bound_ports
from swarmtui.commands.ports.taken.by_cluster import (
    find_other_cluster,
    find_taken_by_clusters,
    free_ports_advice,
    other_cluster_advice,
)
from swarmtui.commands.ports.taken.other_checkouts import SharedPort, find_checkout_holders, find_shared_ports
from swarmtui.commands.ports.taken.port import dependencies_among
from swarmtui.commands.ports.unserved_calls import find_unserved_call
from swarmtui.health.port_advice import add_variable_advice
from swarmtui.objects.fixed_ports import auto_port_hint, fixed_target_port
from swarmtui.objects.moved_ports.address_text import USUAL_PORTS
from swarmtui.objects.port_waits import called_dependencies, index_by_name
from swarmtui.objects.records import Service
from swarmtui.objects.specs import PortConfig, ServiceSpec, replicas_of
from swarmtui.util.prose import join_names
lazy from swarmtui.commands.ports.shared_networks import find_doubled_dependencies


class Start(Struct, frozen=True, kw_only=True):
    """What a command is about to start."""

    options: UpOptions
    project: LoadedProject
    services: Mapping[str, ServiceSpec]  # those that get tasks
    one_off: ServiceSpec | None = None  # the program of `run`, with its command and variables
    is_running: bool  # of the project's cluster
    moves_ports: bool  # `project.ports` may still be None, if the numbers are yet to be chosen

    @property
    def callers(self) -> list[ServiceSpec]:
        with_tasks = [spec for spec in self.services.values() if replicas_of(spec.mode) != 0]
        return [*with_tasks, self.one_off] if self.one_off else with_tasks

    @property
    def process_names(self) -> list[str]:
        return [spec.name for spec in self.callers if not spec.task_template.is_container]

    @property
    def free_ports_advice(self) -> str:
        return free_ports_advice(is_running=self.is_running, typed=self.options.typed)


class _Evidence(Struct, frozen=True):
    """`service` is the one that is meant, or "" if the file has none for the port."""

    service: str
    problem: PortProblem
    may_lack_variables: bool = False  # a `.env` might have led the callers elsewhere


async def find_port_problem(context: Context, start: Start) -> PortProblem | None:
    """Return every reason to refuse the command, also those that it would meet after the advised --free-ports."""
    if problem := find_unserved_call(context, start.project, start.callers):
        return problem
    found = await _find_evidence(context, start)
    if not found:
        return None
    if not start.moves_ports and any(start.free_ports_advice in evidence.problem.remedy for evidence in found):
        found += await _find_evidence(context, replace(start, moves_ports=True))
    problems = [evidence.problem for evidence in found]
    if any(evidence.may_lack_variables for evidence in found) and (lack := missing_env_file(context, start.project)):
        problems = [lack, *(evidence.problem for evidence in found if not evidence.may_lack_variables)]
    return join_problems(problems, last_step=start.free_ports_advice)


async def _find_evidence(context: Context, start: Start) -> list[_Evidence]:
    finders = [_unmovable_ports, _dependencies_of_other_clusters]
    if start.project.selection is not None:  # a temporary cluster has its own checks
        finders.append(_shared_networks)
        if not start.options.no_deps:
            finders += [_shared_settings, _bound_dependencies, _callers_of_old_ports]
            finders += [_default_ports_of_other_checkouts, _ports_of_other_checkouts]
    found = [*await find(context, start) for find in finders]
    if not found:
        return []  # Asking the cluster takes time, and most commands find no evidence.
    scaled_to_zero = await find_scaled_to_zero(context, start.options, start.project)
    return [evidence for evidence in found if evidence.service not in scaled_to_zero]


async def _unmovable_ports(context: Context, start: Start) -> list[_Evidence]:
    """On a running cluster only another cluster counts, because the user may be running the service by hand."""
    if not start.moves_ports:
        return []
    machine = context.machine
    found = []
    for spec in start.services.values():
        for port in filter(None, map(fixed_target_port, spec.endpoint_spec.ports)):
            holder = await find_other_cluster(context, port, start.project.directory)
            if holder is None and not start.is_running and await machine.is_port_open(port):
                holder = machine.find_port_holder(port)
            if holder is not None:
                fixed = describe_fixed_port(spec, port, start.project)
                found.append(
                    _Evidence(spec.name, PortProblem(f"{fixed.cause}, and it is taken by {holder}", fixed.remedy))
                )
    return found


def describe_fixed_port(spec: ServiceSpec, port: int, project: LoadedProject) -> PortProblem:
    """Describe a port that a program binds itself. The remedy needs the published number that the file has."""
    configs = spec.endpoint_spec.ports
    published = next((config.published_port for config in configs if config.target_port == port), port)
    changes = project.ports.table.changes if project.ports is not None else ()
    old = next((change.old for change in changes if change.new == published), published)
    cause = f"port {port} of {spec.name} cannot move, because the program listens on it itself"
    return PortProblem(cause, auto_port_hint(PortConfig(old)))


async def _dependencies_of_other_clusters(context: Context, start: Start) -> list[_Evidence]:
    """On a running cluster, `commands.apply` holds back the services whose dependency's port is taken."""
    if start.is_running or (start.moves_ports and start.project.ports is None):
        return []
    found = []
    dependencies = dependencies_among(start.services, start.callers)
    for taken in await find_taken_by_clusters(context, dependencies, start.project.directory):
        cause = f"{taken}, and {describe_dependents(taken.service, taken.port, start.callers)}"
        remedy = other_cluster_advice(taken, start.services[taken.service], is_running=False, typed=start.options.typed)
        found.append(_Evidence(taken.service, PortProblem(cause, remedy), may_lack_variables=True))
    return found


async def _shared_networks(context: Context, start: Start) -> list[_Evidence]:
    if not start.project.has_containers:
        return []
    doubled = await find_doubled_dependencies(context, start.project, start.services)
    return [_Evidence(name, problem) for name, problem in doubled]


async def _shared_settings(context: Context, start: Start) -> list[_Evidence]:
    if start.moves_ports and start.project.ports is None:
        return []  # the settings do not have the new numbers yet
    shared_ports = await find_shared_ports(context, start.project, start.callers)
    return [_describe_setting(shared, start) for shared in shared_ports if shared.may_change_data]


def _describe_setting(shared: SharedPort, start: Start) -> _Evidence:
    project = start.project
    services = {spec.name: spec for spec in all_services(project)}
    changes = project.ports.table.tcp_changes if project.ports is not None else ()
    declared = declared_ports(services.values()) | {change.old: change.service for change in changes}
    name = declared.get(shared.port) or shared.holder.bound_by
    checkout = f"the other checkout in {shared.holder.checkout}"
    cause = f"{shared.setting} has a port of {checkout}, so {shared.service} would use that checkout's data"
    then_move = "" if start.moves_ports else f"; then {start.free_ports_advice}"
    if name in services and shared.port not in declared:  # its program has chosen the port, which therefore stays
        ports = (port for port, service in reversed(declared.items()) if service == name)
        if port := next(ports, 0):
            remedy = f"have {name} listen on $PORT, and put its port {port} in {shared.setting}{then_move}"
        else:
            remedy = f"in the ports of {name}, {auto_port_hint(PortConfig(shared.port))}{then_move}"
    elif shared.port in fixed_ports(services.values()):
        remedy = f"in the ports of {name}, {auto_port_hint(PortConfig(shared.port))}{then_move}"
    elif name in services and project.ports is None:
        remedy = start.free_ports_advice
    else:
        remedy = (
            f"change it, or use that server on purpose with: {start.options.typed.with_options(options=['--no-deps'])}"
        )
    return _Evidence(name, PortProblem(cause, remedy))


async def _bound_dependencies(context: Context, start: Start) -> list[_Evidence]:
    """No node keeps a process from starting beside a port that swarmtui does not forward."""
    found = []
    callers = _callers_by_dependency(start)
    dependencies = [start.services[name] for name in callers]
    if start.moves_ports:  # only the ports that stay as they are
        dependencies = [spec for spec in dependencies if fixed_ports([spec])]
    for taken in await find_taken_bound_ports(context, start.project, dependencies):
        cause = f"{taken}, so {join_names(callers[taken.service])} would use that server"
        remedy = f"stop it, or use it on purpose with: {_instead_of(taken.service, start)}"
        if taken.holder.cluster or await find_checkout_holders(context, start.project, [taken.port]):
            remedy = start.free_ports_advice
            if not start.services[taken.service].task_template.is_container:
                remedy = f"in the ports of {taken.service}, {auto_port_hint(PortConfig(taken.port))}"
        found.append(_Evidence(taken.service, PortProblem(cause, remedy)))
    return found


def _callers_by_dependency(start: Start) -> dict[str, list[str]]:
    """Name the processes that require each service, also through other processes."""
    find = index_by_name(Service(id="", spec=spec) for spec in start.services.values())
    callers: dict[str, list[str]] = {}
    for spec in start.callers:
        for dependency in called_dependencies(Service(id="", spec=spec), find):
            callers.setdefault(dependency.name, []).append(spec.name)
    return callers


async def _callers_of_old_ports(context: Context, start: Start) -> list[_Evidence]:
    """Find the processes that would stay behind at a port that moves, where another program serves them."""
    if not start.moves_ports:
        return []
    project = start.project
    found = []
    for port, name in _old_ports(start).items():
        callers = find_callers_without_address(context, project, name, start.callers)
        if not callers or not await context.machine.is_port_open(port):
            continue
        holder = context.machine.find_port_holder(port)
        if holder.belongs_to(project.directory):
            continue
        cause = f"{holder} holds the old port {port} of {name}, and {_lack_address(callers)}"
        if not refuses_our_tasks(context, holder) or missing_env_file(context, project):
            problem = PortProblem(cause, add_variable_advice(name, port, callers))
            found.append(_Evidence(name, problem, may_lack_variables=True))
    return found


async def _default_ports_of_other_checkouts(context: Context, start: Start) -> list[_Evidence]:
    """A server with the same command would fail on the same port, and its callers would use the other checkout's."""
    services = {spec.name: spec for spec in all_services(start.project)}
    ports = set(USUAL_PORTS.values()) - declared_ports(services.values()).keys() - _old_ports(start).keys()
    found = []
    for port, holder in (await find_checkout_holders(context, start.project, ports)).items():
        spec = services.get(holder.bound_by)
        callers = [name for name in start.process_names if name != holder.bound_by]
        if spec is not None and spec.task_template.container_spec.args == holder.command and callers:
            cause = f"{spec.name} of the other checkout in {holder.checkout} has port {port}"
            remedy = f"have {spec.name} listen on $PORT, and give that port to its callers in .env"
            found.append(_Evidence(spec.name, PortProblem(f"{cause}, so {join_names(callers)} may use it", remedy)))
    return found


async def _ports_of_other_checkouts(context: Context, start: Start) -> list[_Evidence]:
    """A process may have the address in its code, or use a library's default."""
    if start.moves_ports or start.project.file is None or not start.process_names:
        return []
    disabled = start.project.file.disabled_services
    ports = declared_ports(spec for spec in all_services(start.project) if spec.name not in disabled)
    lack = missing_env_file(context, start.project)
    found = []
    for port, holder in (await find_checkout_holders(context, start.project, ports)).items():
        cause = f"the other checkout in {holder.checkout} has port {port} of {ports[port]}"
        problem = PortProblem(f"{cause}, so this one's processes may use its servers", start.free_ports_advice)
        found.append(_Evidence(ports[port], problem))
        if lack is not None:
            found.append(_Evidence(ports[port], lack, may_lack_variables=True))
    return found


def _old_ports(start: Start) -> dict[int, str]:
    """Return the ports that move. A container on this machine's network listens on its old port itself."""
    specs = [spec for spec in start.services.values() if spec.task_template.container_spec.network_mode != "host"]
    if start.project.ports is None:
        fixed = fixed_ports(specs)
        return {port: name for port, name in declared_ports(specs).items() if port not in fixed}
    names = {spec.name for spec in specs}
    return {change.old: change.service for change in start.project.ports.table.tcp_changes if change.service in names}


def _lack_address(callers: Collection[str]) -> str:
    verb = "shows" if len(callers) == 1 else "show"
    return f"{join_names(list(callers))} {verb} no address that follows the move"


def _instead_of(name: str, start: Start) -> str:
    """Return the command that uses another server in place of this service."""
    typed = start.options.typed
    return typed.with_options(options=["--no-deps"] if typed.name == "run" else ["--scale", f"{name}=0"])
