"""Decides which services stop before `up` restarts the processes whose variables have changed.

A database inherits the same variables as its callers, so it restarts with them. PostgreSQL waits for its clients when
it is asked to stop, and would be killed after its grace period. So its callers stop first. A Procfile does not say
which line calls which, so all its restarting lines stop together.
"""

from collections.abc import Sequence

from swarmtui.commands.cluster.query.targets import has_process
from swarmtui.commands.local.apply.inputs import ApplyFacts, ApplyRequest
from swarmtui.commands.local.apply.steps import Action, ServiceDecision, StopForRestart
from swarmtui.objects.dependencies import dependency_graph, starting_order, with_all_dependencies
from swarmtui.objects.records import Service
from swarmtui.objects.run_state import RunState
from swarmtui.objects.updates import current_update


def stops_before_restart(
    request: ApplyRequest, facts: ApplyFacts, decisions: Sequence[ServiceDecision]
) -> list[StopForRestart]:
    """Return the groups of services to stop, callers first."""
    if not facts.outdated_processes:
        return []
    accepted = [decision.stored for decision in decisions if decision.stored and decision.action is not Action.REJECT]
    outdated_names = {service.name for service in accepted}.intersection(facts.outdated_processes)
    graph = dependency_graph(service.spec for service in facts.tables.services)
    running_ids = {task.service_id for task in facts.tables.tasks if has_process(task)}
    reasons = {}
    for service in accepted:
        if service.id not in running_ids or not _may_stop(service):
            continue
        own_reason = facts.outdated_processes.get(service.name, "")
        if called := outdated_names & with_all_dependencies(graph[service.name], graph):
            reasons[service.name] = own_reason or f"it depends on {min(called)}, which restarts"
        elif own_reason and request.is_procfile and len(outdated_names) > 1:
            reasons[service.name] = own_reason
    groups = starting_order((service for service in accepted if service.name in reasons), facts.tables.services)
    return [StopForRestart(group, {service.name: reasons[service.name] for service in group}) for group in groups[::-1]]


def _may_stop(service: Service) -> bool:
    """A job's run is left to end. After a stop, a paused update would give every replica the version that failed."""
    update = current_update(service)
    is_paused = update is not None and update.state.is_paused
    return service.run_state is RunState.RUNNING and not service.is_job and not is_paused
