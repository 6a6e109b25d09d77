"""Finds the changes that `up` does not apply, because something else holds the port of a dependency.

The nodes keep a process from starting while another program holds a forwarded port (`objects.port_waits`). That leaves
two cases to the command:

another cluster holds the port    The new processes that depend on the service are held back, and so is the service if
                                  it is new. This also covers a port that a program or the engine binds itself. `up`
                                  refuses to start a stopped cluster then (`commands.ports.facts`).
a process runs already            Its update is held back, because it would stop tasks whose successors cannot start.
"""

from collections.abc import Iterator, Mapping, Sequence

from swarmtui.commands.local.apply.inputs import ApplyFacts
from swarmtui.commands.local.apply.steps import Action, ServiceDecision
from swarmtui.commands.local.ports.taken.port import TakenPort, dependents_of
from swarmtui.health.port_advice import taken_port_choices
from swarmtui.objects.port_waits import guarded_dependencies, index_by_name
from swarmtui.objects.records import Service


def held_back_by_clusters(decisions: Sequence[ServiceDecision], taken_ports: Sequence[TakenPort]) -> Mapping[str, str]:
    """Return why each service is held back, by name."""
    starting = {
        decision.name: decision.file
        for decision in decisions
        if decision.stored is None or _runs_stored_service_again(decision)
    }
    processes = [spec for spec in starting.values() if not spec.task_template.is_container]
    reasons = {}
    for taken in taken_ports:
        dependents = dependents_of(taken.service, processes)
        for spec in dependents:
            reasons[spec.name] = f"not applied, because it would connect to another cluster: {taken}"
        if dependents and taken.service in starting:
            reasons[taken.service] = f"not applied, because {taken}"
    return reasons


def _runs_stored_service_again(decision: ServiceDecision) -> bool:
    """Whether a service that is stopped or has ended gets tasks, with or without a new spec."""
    if decision.run_again.tasks_to_revive is not None:
        return True
    return decision.action is Action.UPDATE and bool(decision.stored and decision.stored.left_out)


def held_back_updates(decisions: Sequence[ServiceDecision], facts: ApplyFacts) -> Mapping[str, str]:
    """Return why each service with a running process keeps its tasks, by name."""
    reasons = {}
    for name, taken in _find_waiting(decisions, facts):
        if name in facts.running_processes:
            advice = taken_port_choices(taken.service, [name])
            reasons[name] = f"not applied, so that its tasks keep running: {taken}; {advice}"
    return reasons


def _find_waiting(decisions: Sequence[ServiceDecision], facts: ApplyFacts) -> Iterator[tuple[str, TakenPort]]:
    """Yield the name of each service that gets a task which would have to wait, with the port that is the cause."""
    ports = [*facts.taken_by_programs, *facts.taken_by_clusters]
    if not ports:
        return
    services = [Service(id="", spec=decision.spec, skipped_dependencies=decision.skipped) for decision in decisions]
    find = index_by_name(services)
    for decision, service in zip(decisions, services, strict=True):
        if decision.action in (Action.LEAVE, Action.REJECT) or service.wants_none:
            continue
        guarded_names = {dependency.name for dependency in guarded_dependencies(service, find)}
        if taken := next((port for port in ports if port.service in guarded_names), None):
            yield service.name, taken
