"""Decides, before `up` or `run` changes anything, whether a program would reach another server than the project's own.

The model
---------
A project's `db` is to listen at 5432, but something else *holds* that port: another checkout's cluster, or the system's
PostgreSQL. The project's programs, its *callers*, would connect there all the same, and a migration would then change
the wrong database. That cannot be undone, so such a start is refused.

A taken port alone is no reason, because many are harmless, such as a debugger's. So the decision has three steps:

1. Each *probe* looks for one way in which a caller can end at a holder. `_choose_probes` says when each one runs.
2. The package `evidence` judges what a probe has found. It returns the problem with its remedy, or nothing.
3. Evidence about a service with 0 replicas is dropped, because that is how a user asks for the other server.

The usual remedy is `--free-ports`, with which the ports *move*: they get new numbers. That has dangers of its own, as a
caller may stay behind at the old number. So before that option is advised, the probes run once more as if it were
given, and the user learns all steps from one refusal.
"""

from collections.abc import Awaitable, Callable, Iterator

from msgspec.structs import replace

from swarmtui.commands.framework.context import Context
from swarmtui.commands.local.ports.evidence.checkouts import judge_declared_ports, judge_default_ports
from swarmtui.commands.local.ports.evidence.record import Evidence, problems_to_report
from swarmtui.commands.local.ports.evidence.settings import judge_setting
from swarmtui.commands.local.ports.evidence.taken_ports import (
    judge_bound_port,
    judge_old_port,
    judge_port_of_other_cluster,
    judge_unmovable_port,
)
from swarmtui.commands.local.ports.guarded import refuses_our_tasks
from swarmtui.commands.local.ports.moved.choose import fixed_ports, reachable_ports
from swarmtui.commands.local.ports.moved.missing_addresses import find_callers_without_address
from swarmtui.commands.local.ports.problems import PortProblem, join_problems, missing_env_file
from swarmtui.commands.local.ports.start import Start
from swarmtui.commands.local.ports.taken.bound import find_taken_bound_ports
from swarmtui.commands.local.ports.taken.by_cluster import (
    find_other_cluster,
    find_taken_by_clusters,
)
from swarmtui.commands.local.ports.taken.other_checkouts import find_checkout_holders, find_shared_ports
from swarmtui.commands.local.ports.taken.port import TakenPort, dependencies_among
from swarmtui.commands.local.ports.unserved_calls import find_unserved_call
from swarmtui.commands.local.ports.zero_replicas import find_without_replicas
from swarmtui.commands.workspace.loading.all_services import all_services
from swarmtui.objects.fixed_ports import fixed_target_port
from swarmtui.objects.moved_ports.address_text import USUAL_PORTS
from swarmtui.objects.specs import ServiceSpec
lazy from swarmtui.commands.local.ports.shared_networks import find_doubled_dependencies

_Probe = Callable[[Context, Start], Awaitable[list[Evidence]]]


async def find_port_problem(context: Context, start: Start) -> PortProblem | None:
    """Return the reasons to refuse the command, also those that it would meet after the advised --free-ports.

    A call to a service that would not answer it is reported alone, before any probe.
    """
    if problem := find_unserved_call(context.machine, start.project, start.callers):
        return problem
    found = await _find_evidence(context, start)
    if not found:
        return None
    if not start.moves_ports and any(evidence.problem.advises_free_ports for evidence in found):
        found += await _find_evidence(context, replace(start, moves_ports=True))
    problems = problems_to_report(found, missing_env_file(context.place, start.project))
    return join_problems(problems, start.free_ports_advice)


async def _find_evidence(context: Context, start: Start) -> list[Evidence]:
    found: list[Evidence] = []
    for probe in _choose_probes(start):
        found += await probe(context, start)
    if not found:
        return []  # Reading the unselected services takes time, and most commands find no evidence.
    without_replicas = find_without_replicas(start)
    return [evidence for evidence in found if evidence.service not in without_replicas]


def _choose_probes(start: Start) -> Iterator[_Probe]:
    """Yield the probes that apply. Their problems are reported in this order, with the advice to move ports last."""
    if start.moves_ports:
        yield _unmovable_ports
    # On a running cluster, `local.apply` holds back only the services whose dependency's port is taken.
    if not start.is_running and not start.awaits_numbers:
        yield _dependencies_of_other_clusters
    if start.is_temporary:
        return  # `local.temporary` has stricter checks of its own.
    if start.project.has_containers:
        yield _shared_networks
    if start.options.no_deps:
        return  # That option asks for servers outside the project.
    if not start.awaits_numbers:  # Settings can be judged only with the numbers that the programs will get.
        yield _shared_settings
    yield _bound_dependencies
    if start.moves_ports:
        yield _callers_of_old_ports
    yield _default_ports_of_other_checkouts
    if not start.moves_ports and start.process_names:  # A container reaches its dependencies by name.
        yield _ports_of_other_checkouts


# ---- the probes ----


async def _unmovable_ports(context: Context, start: Start) -> list[Evidence]:
    """Find the taken ports that a program binds itself, so that they cannot move.

    On a running cluster only another cluster counts, because the user may be running the service by hand.
    """
    machine = context.machine
    found = []
    for spec in start.services.values():
        for port in filter(None, map(fixed_target_port, spec.endpoint_spec.ports)):
            holder = await find_other_cluster(machine, port, start.project.directory)
            if holder is None and not start.is_running and await machine.is_port_open(port):
                holder = machine.find_port_holder(port)
            if holder is not None:
                found.append(judge_unmovable_port(start, spec, port, holder))
    return found


async def _dependencies_of_other_clusters(context: Context, start: Start) -> list[Evidence]:
    """Find the dependencies whose ports another cluster publishes."""
    dependencies = dependencies_among(start.services, start.callers)
    taken_ports = await find_taken_by_clusters(context.machine, dependencies, start.project.directory)
    return [judge_port_of_other_cluster(start, taken) for taken in taken_ports]


async def _shared_networks(context: Context, start: Start) -> list[Evidence]:
    """Find the services that another checkout runs on the same network, where their name may lead to either."""
    doubled = await find_doubled_dependencies(context.place, start.project, start.services)
    return [Evidence(name, problem) for name, problem in doubled]


async def _shared_settings(context: Context, start: Start) -> list[Evidence]:
    """Find the variables and arguments that lead to another checkout's data."""
    shared_ports = await find_shared_ports(context.place, context.machine, start.project, start.callers)
    return [judge_setting(start, shared, _all_by_name(start)) for shared in shared_ports if shared.may_change_data]


async def _bound_dependencies(context: Context, start: Start) -> list[Evidence]:
    """Find the dependencies that cannot bind their ports. swarmtui does not forward these, so callers would start."""
    dependencies = [start.services[name] for name in start.callers_by_dependency()]
    if start.moves_ports:  # only the ports that stay as they are
        dependencies = [spec for spec in dependencies if fixed_ports([spec])]
    found = []
    for taken in await find_taken_bound_ports(context.place, context.machine, start.project, dependencies):
        cluster = taken.holder.cluster or await find_checkout_holders(context.machine, start.project, [taken.port])
        found.append(judge_bound_port(start, taken, is_held_by_cluster=bool(cluster)))
    return found


async def _callers_of_old_ports(context: Context, start: Start) -> list[Evidence]:
    """Find the processes that would stay behind at a port that moves, where another program serves them."""
    project = start.project
    found = []
    for port, name in start.old_ports().items():
        callers = find_callers_without_address(context.place, project, name, start.callers)
        if not callers or not await context.machine.is_port_open(port):
            continue
        holder = context.machine.find_port_holder(port)
        if holder.belongs_to(project.directory):
            continue
        evidence = judge_old_port(
            TakenPort(name, port, holder),
            callers,
            refuses_callers=refuses_our_tasks(context.machine, holder),
            lacks_env_file=missing_env_file(context.place, project) is not None,
        )
        if evidence is not None:
            found.append(evidence)
    return found


async def _default_ports_of_other_checkouts(context: Context, start: Start) -> list[Evidence]:
    """Find the usual ports of servers, such as 5432, that the file does not mention, and another checkout holds."""
    services = _all_by_name(start)
    mentioned_ports = {*reachable_ports(services.values()), *start.old_ports()}
    holders = await find_checkout_holders(context.machine, start.project, set(USUAL_PORTS.values()) - mentioned_ports)
    return judge_default_ports(start, holders, services)


async def _ports_of_other_checkouts(context: Context, start: Start) -> list[Evidence]:
    """Find the ports of the file that another checkout holds. A process may have them in its code."""
    disabled = start.project.disabled_names
    ports = reachable_ports(spec for spec in all_services(start.project) if spec.name not in disabled)
    holders = await find_checkout_holders(context.machine, start.project, ports)
    return judge_declared_ports(start, holders, ports, missing_env_file(context.place, start.project))


def _all_by_name(start: Start) -> dict[str, ServiceSpec]:
    return {spec.name: spec for spec in all_services(start.project)}
