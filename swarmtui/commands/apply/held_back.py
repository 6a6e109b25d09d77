"""Finds the processes that would start on another cluster's database, because that holds their dependency's port.

`up` refuses to start a cluster in that state (`commands.ports.facts`). On a running one, it applies the rest.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from swarmtui.commands.apply.steps import Action, ServiceDecision
from swarmtui.commands.ports.taken_ports import TakenPort, dependents_of


def find_held_back(decisions: Sequence[ServiceDecision], taken_ports: Sequence[TakenPort]) -> Mapping[str, str]:
    """Return why each of these services is not applied, by name: the new processes, and their dependency if it is new.

    A container reaches its dependency through their network, and so needs no published port.
    """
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
