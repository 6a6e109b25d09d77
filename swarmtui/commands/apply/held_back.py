"""Finds the processes that would start on the wrong database, because something else holds their dependency's port.

A container reaches its dependency through their network, and so needs no published port.
The rule depends on the holder:

another cluster    `up` refuses to start a stopped cluster (`commands.ports.facts`). On a running one, it holds back the
                   new processes that depend on the service, and the service too if it is new.
another program    `up` holds back every process that requires the service and would get a task, and whatever requires
                   such a process. The service is applied, so that the user can stop it and use that program instead.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence

from swarmtui.commands.apply.steps import Action, ServiceDecision
from swarmtui.commands.ports.foreign_ports import ForeignPort
from swarmtui.commands.ports.taken_ports import TakenPort, dependents_of
from swarmtui.objects.specs import ServiceSpec, replicas_of
from swarmtui.parsing.tables import join_names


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


def held_back_by_programs(
    decisions: Sequence[ServiceDecision], foreign_ports: Sequence[ForeignPort], staying_stopped: Collection[str]
) -> Mapping[str, ForeignPort]:
    """Return the port for which each service is held back, by name.

    `staying_stopped` names the services that the user has stopped, and that this command does not start. The user may
    be running such a service by hand, or one without replicas, so its port holds nothing back.
    """
    active = {
        decision.name: decision
        for decision in decisions
        if decision.name not in staying_stopped and replicas_of(decision.spec.mode) != 0
    }
    specs = [decision.file for decision in decisions]
    held_back: dict[str, ForeignPort] = {}
    for foreign in foreign_ports:
        if foreign.service not in active:
            continue
        for name in names_that_need_port(foreign.service, specs):
            if name in active and _gets_tasks(active[name]):
                held_back.setdefault(name, foreign)
    return held_back


def _gets_tasks(decision: ServiceDecision) -> bool:
    """Whether the service may get a new task. A held one does when it is released, whatever the decision is."""
    if decision.stored is not None and decision.stored.held:
        return True
    return decision.action not in (Action.LEAVE, Action.REJECT)


def names_that_need_port(dependency: str, specs: Collection[ServiceSpec]) -> list[str]:
    """Name the processes that require `dependency`, and the services that require one of those, even indirectly."""
    processes = (spec for spec in specs if not spec.task_template.is_container)
    names = _names_requiring(dependency, processes)
    for name in names:  # The list grows during the loop.
        names += [other for other in _names_requiring(name, specs) if other not in names]
    return names


def _names_requiring(name: str, specs: Iterable[ServiceSpec]) -> list[str]:
    return [
        spec.name
        for spec in specs
        if any(dependency.service == name and dependency.required for dependency in spec.depends_on)
    ]


def describe_hold_back(foreign: ForeignPort, names: Sequence[str]) -> str:
    verb = "is" if len(names) == 1 else "are"
    return f"{join_names(names)} {verb} held back, because {foreign}"


def hold_back_advice(command: str, names: Sequence[str]) -> str:
    """`command` is "up" or "run". What was held back does not start by itself when the port becomes free."""
    on_purpose = f"swarmtui {command} --no-deps {' '.join(names)}"
    return f"free the port and repeat this command; or, to use that server on purpose, run: {on_purpose}"
