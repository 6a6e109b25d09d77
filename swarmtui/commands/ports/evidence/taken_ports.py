"""Judges a port that a service or its callers need, and that another cluster or program holds."""

from collections.abc import Sequence

from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.ports.evidence.record import Evidence
from swarmtui.commands.ports.evidence.remedies import advise_move, auto_port_edit
from swarmtui.commands.ports.problems import PortProblem, describe_dependents
from swarmtui.commands.ports.start import Start
from swarmtui.commands.ports.taken.by_cluster import other_cluster_advice
from swarmtui.commands.ports.taken.port import TakenPort
from swarmtui.health.port_advice import add_variable_advice
from swarmtui.inspection.port_holder import PortHolder
from swarmtui.objects.fixed_ports import auto_port_hint
from swarmtui.objects.specs import PortConfig, ServiceSpec
from swarmtui.util.prose import join_names


def judge_unmovable_port(start: Start, spec: ServiceSpec, port: int, holder: PortHolder) -> Evidence:
    """For example, the ports move, but `db` binds 5432 itself, and that is taken."""
    fixed = describe_fixed_port(spec, port, start.project)
    return Evidence(spec.name, PortProblem(f"{fixed.cause}, and it is taken by {holder}", fixed.remedy))


def describe_fixed_port(spec: ServiceSpec, target_port: int, project: LoadedProject) -> PortProblem:
    """Describe a port that a program binds itself, such as the 80 of "8080:80". The remedy is then "8080:auto"."""
    published_ports = (
        config.published_port for config in spec.endpoint_spec.ports if config.target_port == target_port
    )
    published_port = next(published_ports, target_port)  # a Procfile's line publishes none
    cause = f"port {target_port} of {spec.name} cannot move, because the program listens on it itself"
    return PortProblem(cause, auto_port_hint(PortConfig(_number_in_file(published_port, project))))


def _number_in_file(port: int, project: LoadedProject) -> int:
    """Return the port's old number if it has moved."""
    changes = project.ports.table.changes if project.ports is not None else ()
    old_by_new = {change.new: change.old for change in changes}
    return old_by_new.get(port, port)


def judge_port_of_other_cluster(start: Start, taken: TakenPort) -> Evidence:
    """For example, `web` depends on `db`, and another project's cluster publishes db's port."""
    cause = f"{taken}, and {describe_dependents(taken.service, taken.port, start.callers)}"
    remedy = other_cluster_advice(taken, start.services[taken.service], is_running=False, typed=start.options.typed)
    return Evidence(taken.service, PortProblem(cause, remedy, advises_free_ports=True), may_lack_variables=True)


def judge_bound_port(start: Start, taken: TakenPort, *, is_held_by_cluster: bool) -> Evidence:
    """For example, `db` would bind port 5432 itself, and another server already listens there."""
    callers = start.callers_by_dependency()[taken.service]
    cause = f"{taken}, so {join_names(callers)} would use that server"
    if not is_held_by_cluster:  # the user may have started that server by hand, and want it
        problem = PortProblem(cause, f"stop it, or use it on purpose with: {_command_without(taken.service, start)}")
    elif start.services[taken.service].task_template.is_container:  # the engine can publish it at any number
        problem = advise_move(start, cause)
    else:  # a process's port can move only after this edit, and the next start then advises the move
        problem = PortProblem(cause, auto_port_edit(taken.service, taken.port))
    return Evidence(taken.service, problem)


def _command_without(service: str, start: Start) -> str:
    """Return the command that uses another server in place of this service."""
    typed = start.options.typed
    return typed.with_options(options=["--no-deps"] if typed.name == "run" else ["--scale", f"{service}=0"])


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
