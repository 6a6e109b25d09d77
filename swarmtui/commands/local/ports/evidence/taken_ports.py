"""Judges a port that a service or its callers need, and that another cluster or program holds."""

from collections.abc import Sequence

from swarmtui.commands.local.ports.evidence.record import Evidence
from swarmtui.commands.local.ports.evidence.remedies import advise_move, auto_port_edit, published_port_in_file
from swarmtui.commands.local.ports.problems import PortProblem, describe_dependents
from swarmtui.commands.local.ports.start import Start
from swarmtui.commands.local.ports.taken.by_cluster import other_cluster_advice
from swarmtui.commands.local.ports.taken.port import TakenPort
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.health.port_advice import add_variable_advice
from swarmtui.inspection.port_holder import PortHolder
from swarmtui.objects.fixed_ports import auto_port_hint
from swarmtui.objects.specs import PortConfig, ServiceSpec
from swarmtui.util.prose import join_names


def judge_unmovable_port(start: Start, spec: ServiceSpec, target_port: int, holder: PortHolder) -> Evidence:
    """The ports move, but a process binds a taken port itself, as with "5432:5432". It could not run."""
    unmovable = describe_unmovable_port(spec, target_port, start.project)
    return Evidence(spec.name, PortProblem(f"{unmovable.cause}, and it is taken by {holder}", unmovable.remedy))


def describe_unmovable_port(spec: ServiceSpec, target_port: int, project: LoadedProject) -> PortProblem:
    """Describe a port that a process binds itself, such as the 80 of "8080:80". The remedy is then "8080:auto"."""
    cause = f"port {target_port} of {spec.name} cannot move, because the program listens on it itself"
    published_port = published_port_in_file(spec, target_port, project)
    return PortProblem(cause, auto_port_hint(PortConfig(published_port)))


def judge_port_of_other_cluster(start: Start, taken: TakenPort) -> Evidence:
    """The project is not running yet, and another cluster holds the published port of a dependency, such as `db`."""
    cause = f"{taken}, and {describe_dependents(taken.service, taken.port, start.callers)}"
    remedy = other_cluster_advice(taken, start.services[taken.service], is_running=False, typed=start.options.typed)
    return Evidence(taken.service, PortProblem(cause, remedy, advises_free_ports=True), may_lack_variables=True)


def judge_bound_port(start: Start, taken: TakenPort, *, is_held_by_cluster: bool) -> Evidence:
    """A dependency's process or engine would bind `taken.port`, and the server there would get its callers."""
    spec = start.services[taken.service]
    callers = start.callers_by_dependency()[taken.service]
    cause = f"{taken}, so {join_names(callers)} would use that server"
    if not is_held_by_cluster:  # the user may have started that server by hand, and want it
        problem = PortProblem(cause, f"stop it, or use it on purpose with: {_command_without(taken.service, start)}")
    elif spec.task_template.is_container:  # the engine can publish it at any number
        problem = advise_move(start, cause)
    else:  # a process's port can move only after this edit, and the next start then advises the move
        published_port = published_port_in_file(spec, taken.port, start.project)
        problem = PortProblem(cause, auto_port_edit(taken.service, published_port))
    return Evidence(taken.service, problem)


def _command_without(service: str, start: Start) -> str:
    """Return the command that uses another server in place of this service."""
    typed = start.options.typed
    return typed.with_options(options=["--no-deps"] if typed.name == "run" else ["--scale", f"{service}=0"])


def judge_old_port(
    taken: TakenPort, callers: Sequence[str], *, refuses_callers: bool, lacks_env_file: bool
) -> Evidence | None:
    """The ports move, but a caller may have an old number in its code, and another server listens there.

    That does no harm if the holder is a cluster that refuses the callers' connections. But a missing `.env` is then
    still reported, because it may be why they show no address.
    """
    is_harmless = refuses_callers and not lacks_env_file
    if is_harmless:
        return None
    verb = "shows" if len(callers) == 1 else "show"
    lack = f"{join_names(callers)} {verb} no address that follows the move"
    cause = f"{taken.holder} holds the old port {taken.port} of {taken.service}, and {lack}"
    problem = PortProblem(cause, add_variable_advice(taken.service, taken.port, callers))
    return Evidence(taken.service, problem, may_lack_variables=True)
