"""What `up`, `run` and `stack deploy` do to a cluster's services. This does no I/O, so a refusal changes nothing.

Each service that the command selects gets the first action that applies:

    REJECT      it lacks a secret, cannot become what the file says, or the store has refused it;
                or something else holds the port of one of its dependencies, in the cases of `held_back`
    CREATE      the cluster does not have it
    UPDATE      its entry in the file has changed, or the value of one of its secrets or configs has
    RUN_AGAIN   it has finished or failed for good, an earlier `up` left it out, or it is stopped and is to start;
                or another program has stopped one of its containers, or it has crashed and awaits its restart;
                or, unless one of the next two applies, its update is paused
    RECREATE    its image's tag names a newer image, or --force-recreate was given
    RESTART     its process would get other variables from this shell and `.env`, or PATH leads to another program;
                or it depends on such a service (`restart_order`); or a file that its container mounts has changed;
                or it is one of the project's own programs, and older than an edit (`edited_programs`);
                or it runs, but has failed a verdict and has not come up since (`retries`)
    LEAVE       otherwise

An update replaces the tasks whose settings or values change, and also runs the service again if that applies.

A service is stopped either by the user or because it is left out. `up` and `run` start both kinds, as Compose does. A
deploy and a restore keep the user's stop.

What the user has changed by hand, such as the number of replicas, stays until the file changes the same key.

A service is never written before its dependencies, because their old tasks would satisfy its `depends_on`. For the same
reason, one that requires a rejected service, even indirectly, gets no new version. The others are still applied.
"""

from collections.abc import Collection, Sequence

import attrs
from msgspec.structs import replace

from swarmtui.commands.framework.refusal import CommandRefusal, RefusalReason
from swarmtui.commands.local.apply.file_specs import find_orphans, merge_with_file, reset_to_file, without_file_labels
from swarmtui.commands.local.apply.held_back import held_back_by_clusters, held_back_updates
from swarmtui.commands.local.apply.inputs import ApplyFacts, ApplyRequest, Verb
from swarmtui.commands.local.apply.reassigned_ports import find_reassigned_ports, published_ports
from swarmtui.commands.local.apply.records import needs_write
from swarmtui.commands.local.apply.restart_order import stops_before_restart
from swarmtui.commands.local.apply.steps import (
    Action,
    ApplyPlan,
    EndTask,
    LeaveOut,
    MarkerFile,
    RemoveOrphans,
    RunAgain,
    ServiceDecision,
    Step,
    WriteServices,
)
from swarmtui.engine.one_writer import how_to_allow
from swarmtui.health.troubles import stopped_container_trouble
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.dependencies import dependency_graph, starting_order, topological_groups
from swarmtui.objects.failed_updates import needs_rollback
from swarmtui.objects.fixed_ports import why_limited_to_one_task
from swarmtui.objects.health import fails_health_check
from swarmtui.objects.records import Service
from swarmtui.objects.renewal import Renewal
from swarmtui.objects.run_state import RunState
from swarmtui.objects.slots.lifecycle import has_ended, is_runnable
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import current_update, tasks_digest
from swarmtui.project.compose.modes import with_setting
from swarmtui.util.prose import join_names


def plan_apply(
    request: ApplyRequest, facts: ApplyFacts, *, is_prepared: bool = False, done: Collection[str] = ()
) -> ApplyPlan | CommandRefusal:
    """Return the plan, or why the command is refused.

    An earlier plan of the same command may have made the preparation, and written the services that are `done`.
    """
    services = facts.tables.services
    removed_orphans = find_orphans(services, request.file, request.stack) if request.remove_orphans else []
    if refusal := _refusal(facts, [*removed_orphans, *facts.orphans_at_start], is_prepared):
        return refusal
    decisions = decide_services(request, facts)
    preparation = [] if is_prepared else _preparation(request, facts, removed_orphans)
    preparation += stops_before_restart(request, facts, decisions)
    steps: list[Step] = [MarkerFile.PROJECT, *facts.new_values, MarkerFile.SERVICES]
    # What is held back must not start in its old version either, when the holds are released.
    held_back = {decision.name for decision in decisions if decision.is_held_back}
    steps += [LeaveOut(service) for service in services if service.held and service.name in held_back]
    if not request.stack:
        steps += find_reassigned_ports(services, facts.wanted_specs)
    steps += _transactions([decision for decision in decisions if needs_write(decision) and decision.name not in done])
    releases_holds = request.verb is not Verb.DEPLOY and any(service.held for service in services)
    return ApplyPlan(decisions=decisions, preparation=preparation, steps=steps, releases_holds=releases_holds)


# ---- each service ----


def decide_services(request: ApplyRequest, facts: ApplyFacts) -> list[ServiceDecision]:
    """Return a decision for each selected service, dependencies first."""
    verdicts = {verdict.service.name: verdict for verdict in facts.tables.verdicts()}
    to_start = {service.name for service in _stopped_services_to_start(request, facts)}
    groups = topological_groups(facts.wanted_specs, dependency_graph(facts.wanted_specs.values()))
    names = [*group for group in groups]
    decisions = [
        _decide(request, facts, facts.wanted_specs[name], verdicts.get(name), name in to_start) for name in names
    ]
    return _reject_dependents(_hold_back(decisions, facts))


def _hold_back(decisions: Sequence[ServiceDecision], facts: ApplyFacts) -> list[ServiceDecision]:
    reasons = {**held_back_updates(decisions, facts)}
    reasons |= held_back_by_clusters(decisions, facts.taken_by_clusters)
    result = []
    for decision in decisions:
        if decision.name in reasons:
            decision = replace(_rejection(decision.file, decision.stored, reasons[decision.name]), is_held_back=True)
        result.append(decision)
    return result


def _reject_dependents(decisions: Sequence[ServiceDecision]) -> list[ServiceDecision]:
    """Reject the new versions of the services that require a rejected one. `decisions` has dependencies first."""
    causes: dict[str, str] = {}  # for each service that is or requires a rejected one, the name of that one
    result = []
    for decision in decisions:
        required = (dependency.service for dependency in decision.file.depends_on if dependency.required)
        cause = next((causes[name] for name in required if name in causes), "")
        if decision.action is Action.REJECT:
            causes[decision.name] = decision.name
        elif cause:
            causes[decision.name] = cause
            if _brings_new_version(decision):
                reason = f"not applied, because it depends on {cause}, which was not applied"
                decision = _rejection(decision.file, decision.stored, reason)
        result.append(decision)
    return result


def _brings_new_version(decision: ServiceDecision) -> bool:
    """Whether the decision would make the service run another spec, image or program than it does now."""
    if decision.stored is None or decision.run_again.image_id or decision.action is Action.RESTART:
        return True
    return tasks_digest(decision.spec) != tasks_digest(decision.stored.spec)


def _rejection(file: ServiceSpec, stored: Service | None, reason: str) -> ServiceDecision:
    return ServiceDecision(action=Action.REJECT, reason=reason, file=file, spec=file, stored=stored)


def _stopped_services_to_start(request: ApplyRequest, facts: ApplyFacts) -> list[Service]:
    """Return the selected services that the user has stopped, and that this command starts."""
    if request.verb is Verb.DEPLOY or request.is_restore:
        return []
    stopped = (service for service in facts.tables.services if service.run_state is RunState.STOPPED)
    return [service for service in stopped if service.name in facts.wanted_specs]


def _decide(
    request: ApplyRequest, facts: ApplyFacts, file: ServiceSpec, verdict: ServiceVerdict | None, should_start: bool
) -> ServiceDecision:
    """Decide for one service, whose entry in the file is `file`. `verdict` is None if the cluster does not have it.

    `should_start` is true if the service starts although the user has stopped it.
    """
    stored = verdict.service if verdict else None
    first_spec = file
    file = attrs.evolve(file, mode=request.modes_in_file.get(file.name, file.mode))
    decision = ServiceDecision(action=Action.CREATE, reason="it is new", file=file, spec=first_spec, stored=stored)
    decision = replace(decision, follows_compose=request.file.follows_compose)
    if request.no_deps:
        skipped = tuple(
            dependency.service for dependency in file.depends_on if dependency.service not in facts.wanted_specs
        )
        decision = replace(decision, skipped=skipped)
    if reason := facts.lacking_values.get(file.name) or facts.refused_writes.get(file.name):
        return _rejection(file, stored, reason)
    if verdict is None or stored is None:
        # After -V, even a new service must not get the volumes of Compose's containers.
        run_again = RunAgain(renewal=request.recreate) if request.recreate.with_volumes else RunAgain()
        return replace(decision, run_again=run_again)

    if reason := _why_incompatible(stored, file):
        return _rejection(file, stored, reason)
    spec, overridden = _with_manual_changes(request, stored, file)
    limit = why_limited_to_one_task(spec)
    if limit and not why_limited_to_one_task(stored.spec):
        return _rejection(file, stored, f"the file conflicts with a change made by hand: {limit}")

    action, reason, run_again = _action_for_same_spec(request, facts, verdict, should_start)
    if spec != without_file_labels(stored.spec):  # a new value of a secret has a new ID, which is part of the spec
        action = Action.UPDATE
        reason = "the file, a secret or a config has changed"
    return replace(decision, action=action, reason=reason, spec=spec, run_again=run_again, overridden=overridden)


def _why_incompatible(stored: Service, file: ServiceSpec) -> str:
    """Return why the stored service cannot be updated to what the file says, or "" if it can."""
    stack = stack_of(stored.spec.labels)
    if stack != stack_of(file.labels):
        owner = f"the stack {stack}" if stack else "no stack"
        return f"a service with that name already exists and belongs to {owner}"
    if type(stored.spec.mode) is not type(file.mode):
        advice = f"remove it first, which leaves it only its named volumes: swarmtui service rm {file.name}"
        return f"cannot change the mode of a service; {advice}"
    return ""


def _with_manual_changes(
    request: ApplyRequest, stored: Service, file: ServiceSpec
) -> tuple[ServiceSpec, tuple[str, ...]]:
    """Return the spec to write, and the keys of the manual changes that end. A stack and `up --reset` keep none."""
    if request.stack or file.name in request.reset:
        spec, overridden = reset_to_file(stored, file)
    else:
        spec, overridden = merge_with_file(stored, file)
    if file.name in request.scale:
        spec = attrs.evolve(spec, mode=with_setting(spec.mode, "replicas", request.scale[file.name]))
    return spec, overridden


def _action_for_same_spec(
    request: ApplyRequest, facts: ApplyFacts, verdict: ServiceVerdict, should_start: bool
) -> tuple[Action, str, RunAgain]:
    """Decide which tasks the service gets again even if its spec stays the same, and why."""
    service = verdict.service
    run_again = RunAgain(image_id=facts.newer_images.get(service.name, ""), renewal=_renewal(request, facts, service))
    if should_start or service.left_out:
        if not service.schedule:  # a scheduled job only resumes its schedule
            run_again = replace(run_again, tasks_to_revive=verdict.tasks)
        if reason := facts.outdated_processes.get(service.name):  # this command has stopped it
            return Action.RESTART, reason, run_again
        return Action.RUN_AGAIN, "it is stopped", run_again

    is_unchanged = not run_again.image_id and service.name not in request.recreate.names
    if service.held and is_unchanged and needs_rollback(service, facts.tables.services, verdict.tasks):
        return Action.LEAVE, "it is rolled back when its hold is released", RunAgain()

    action = Action.LEAVE
    reason = "it is up to date"
    if run_again.image_id:
        action = Action.RECREATE
        reason = "there is a newer image"
    elif service.name in request.recreate.names and not request.is_restore:
        action = Action.RECREATE
        reason = "an option asks for new containers"
    elif service.name in facts.outdated_processes:
        action = Action.RESTART
        reason = facts.outdated_processes[service.name]
    elif service.name in facts.changed_mounts:
        action = Action.RESTART
        reason = str(facts.changed_mounts[service.name])
    elif service.name in facts.edited_programs:
        action = Action.RESTART
        reason = facts.edited_programs[service.name]
    elif service.name in facts.retries:
        action = Action.RESTART
        reason = "it has not come up since a wait failed on it; if it is only slow, raise --wait-timeout"
    run_again = replace(run_again, replaces_running=action is not Action.LEAVE)
    if action is Action.LEAVE and _can_retry_update(verdict):
        action = Action.RUN_AGAIN
        reason = "its update is paused"
        run_again = replace(run_again, retries_update=True)

    # As in Compose, a finished migration runs again. `up --restore`, however, keeps what the backup had completed.
    if verdict.has_ended and not (request.is_restore and verdict.has_completed):
        return Action.RUN_AGAIN, "it has ended", replace(run_again, tasks_to_revive=verdict.tasks)
    if action is Action.LEAVE and not service.schedule and any(slot.has_failed_step for slot in verdict.slots):
        return Action.RUN_AGAIN, "a step has failed", replace(run_again, tasks_to_revive=verdict.tasks)
    if stopped_container_trouble(service, verdict.convergence):
        return Action.RUN_AGAIN, "a container was stopped", replace(run_again, tasks_to_revive=verdict.tasks)
    if _has_unrecorded_end(verdict) and not request.is_restore:
        return Action.RUN_AGAIN, "it has ended with the cluster", replace(run_again, replaces_running=True)
    if action is Action.LEAVE and request.verb is Verb.UP and _awaits_restart_after_crash(verdict):
        return Action.RUN_AGAIN, "it has crashed", replace(run_again, replaces_running=True)
    return action, reason, run_again


def _renewal(request: ApplyRequest, facts: ApplyFacts, service: Service) -> Renewal:
    """Return the command's request for new containers, or one for a service whose container no longer fits a mount."""
    mount = facts.changed_mounts.get(service.name)
    if mount is not None and mount.needs_new_container and service.name not in request.recreate.names:
        return Renewal.of([service.name])
    return request.recreate


def _awaits_restart_after_crash(verdict: ServiceVerdict) -> bool:
    """Whether its last task has crashed and no replica runs. The user may have removed the cause, and is waiting."""
    service = verdict.service
    if service.is_job or service.run_state is not RunState.RUNNING or current_update(service) is not None:
        return False
    if any(is_runnable(task) and task.status.state > TaskState.READY and not has_ended(task) for task in verdict.tasks):
        return False
    return any(slot.is_wanted and slot.exits and slot.exits[-1].failed for slot in verdict.slots)


def _has_unrecorded_end(verdict: ServiceVerdict) -> bool:
    """Whether a task of a held service has ended for good, as in a power cut.

    The leader leaves a held service alone, so it would record that only after this command has applied the file.
    """
    service = verdict.service
    if not service.held or service.schedule:
        return False
    slots = [slot for slot in verdict.slots if slot.is_wanted and slot.final is not None and not slot.has_ended]
    if service.is_job:  # Its run goes on after a task has completed.
        return any(slot.failure for slot in slots)
    return bool(slots)


def _can_retry_update(verdict: ServiceVerdict) -> bool:
    """Whether an update is paused, and a slot is left in which its version can be tried at no cost."""
    update = current_update(verdict.service)
    if update is None or not update.state.is_paused:
        return False
    attempts = [*slot.attempts for slot in verdict.slots if slot.is_wanted]
    # A task that still fails its health check would pause the update again at once.
    return bool(attempts) and not any(is_runnable(task) and fails_health_check(task) for task in attempts)


# ---- the whole project ----


def _refusal(facts: ApplyFacts, ending_orphans: Collection[Service], is_prepared: bool) -> CommandRefusal | None:
    """Refuse to replace a container for another service's sake, or to start on what a remaining orphan uses."""
    if names := facts.replaced_for_ports:
        problem = f"a process needs a new port of {join_names(names)}, and so a new container"
        loss = "which lacks the old one's files outside volumes"
        advice = f"to accept that, run this and then try again: swarmtui up -d --force-recreate {' '.join(names)}"
        return CommandRefusal(RefusalReason.IN_USE, f"{problem}, {loss}; {advice}")
    for shared in facts.orphan_data:
        writer = shared.writer
        if writer.is_database and shared.is_running and shared.orphan not in ending_orphans:
            name = shared.orphan.name
            problem = (
                f"{name} is not in the file, but still writes to {writer.data}, on which {writer.name} would start"
            )
            advice = f"that may be a database, so first stop {name} with: swarmtui stop {name}"
            return CommandRefusal(RefusalReason.IN_USE, f"{problem}; {advice}; {how_to_allow(writer.source)}")
    for old in facts.old_tasks:
        # Waiting cannot end a task on a node that is down, and the preparation has already waited for the others.
        if old.is_node_down or is_prepared:
            problem = f"the old {old.task.name_on(old.node)} on {old.node} may still write to {old.writer.data}"
            advice = f"end that node with all its tasks, and then repeat this command: swarmtui kill {old.node}"
            return CommandRefusal(RefusalReason.IN_USE, f"{problem}, on which {old.writer.name} would start; {advice}")
    for orphan_port in facts.orphan_ports:
        if orphan_port.orphan not in ending_orphans:
            name = orphan_port.orphan.name
            problem = (
                f"{orphan_port.taker} would get PORT {orphan_port.port}, "
                f"on which {name} listens although it has left the file"
            )
            return CommandRefusal(RefusalReason.PORT_TAKEN, f"{problem}; stop it first: swarmtui stop {name}")
    return None


def _preparation(request: ApplyRequest, facts: ApplyFacts, removed_orphans: Sequence[Service]) -> list[Step]:
    """Return the steps that free the orphans' ports and data, and that let what was stopped start again."""
    steps: list[Step] = []
    for group in reversed(starting_order(facts.orphans_at_start, facts.tables.services)):
        steps += [LeaveOut(service, waits=True) for service in group if not service.stopped]
    if removed_orphans:
        waits = request.verb is not Verb.DEPLOY  # Compose's `up` waits for them to stop, and `stack deploy` does not
        steps.append(RemoveOrphans(removed_orphans, waits=waits))
    steps += facts.old_tasks
    for task in facts.tables.tasks:
        if task.service_name in facts.wanted_specs and task.status.stopped_from_outside and is_runnable(task):
            steps.append(EndTask(task))
    # A `start` of all services must not bring an orphan back on a database that has a new writer.
    for shared in facts.orphan_data:
        if shared.writer.is_database and not shared.is_running and shared.orphan not in removed_orphans:
            steps.append(LeaveOut(shared.orphan))
    # End the user's stop of all of them first. If this command is then interrupted, the next `up` starts the rest.
    steps += map(LeaveOut, _stopped_services_to_start(request, facts))
    return steps


def _transactions(decisions: Sequence[ServiceDecision]) -> list[WriteServices]:
    """Return one transaction for all services, and then one for each, so that a rejected one does not block others."""
    groups: list[list[ServiceDecision]] = []
    for decision in decisions:
        # A port can move between two services only in one transaction. Those between them join it, to keep the order.
        group = [decision]
        ports = _ports(decision)
        while ports and any(ports & _ports(earlier) for others in groups for earlier in others):
            group = groups.pop() + group
        groups.append(group)
    transactions = list(map(WriteServices, groups))
    # First try to write everything at once. Each task then starts with the ports of all services known, and no write
    # has to wait for a node that is busy with the tasks of the earlier ones.
    if len(groups) > 1:
        transactions.insert(0, WriteServices(decisions, is_optional=True))
    return transactions


def _ports(decision: ServiceDecision) -> set[tuple[int, str]]:
    """Return the published ports before and after the write."""
    before = published_ports(decision.stored.spec) if decision.stored else []
    return {*before, *published_ports(decision.spec)}
