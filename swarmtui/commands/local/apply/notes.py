"""What the user is told about a plan that was carried out."""

from collections.abc import Iterator, Sequence

from swarmtui.commands.cluster.waiting.stop_start import describe_stopped
from swarmtui.commands.framework.output import Item, Line, Note
from swarmtui.commands.local.apply.file_specs import find_orphans
from swarmtui.commands.local.apply.inputs import ApplyFacts, ApplyRequest
from swarmtui.commands.local.apply.steps import Action, ServiceDecision
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.comparing.spec_merging import differing_keys
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ReplicatedMode, replicas_of


def describe_write(decision: ServiceDecision) -> Iterator[Item]:
    """Yield the lines that report a service that was just written."""
    action = decision.action
    if decision.stored is not None and decision.stored.schedule and action is not Action.UPDATE:
        # A scheduled job gets no task until its next run, so only a newer image is worth reporting.
        action = Action.UPDATE if decision.run_again.image_id else Action.LEAVE
    idle_text = "" if action in (Action.LEAVE, Action.UPDATE) else _describe_idle_service(decision)
    if idle_text:
        yield Line(idle_text)
    elif action is Action.RESTART:
        yield Line(f"{action.value} {decision.name}: {decision.reason}")
    elif action is not Action.LEAVE:
        yield Line(f"{action.value} {decision.name}")
    if decision.overridden:
        yield Note(f"{decision.name}: the file overrides manual changes to: {', '.join(decision.overridden)}")


def _describe_idle_service(decision: ServiceDecision) -> str:
    """Say why a service that was to get new tasks of the same spec gets none now, or return ""."""
    stored = decision.stored
    if stored is None:
        return ""
    if stored.run_state is RunState.STOPPED:
        return f"{decision.name} stays stopped, and gets new tasks when it starts"
    if replicas_of(stored.mode) == 0 and decision.action is not Action.RUN_AGAIN:
        return f"{decision.name} has no replicas to replace"
    return ""


def describe_remaining_differences(
    request: ApplyRequest, facts: ApplyFacts, decisions: Sequence[ServiceDecision]
) -> Iterator[str]:
    """Yield a note for each remaining difference between the cluster and the file, with the command that ends it."""
    yield from facts.port_notes
    for shared in facts.orphan_data:
        if shared.is_running:
            yield f"{shared.writer.name} and {shared.orphan.name} both write to {shared.writer.data}"
    verdicts = {verdict.service.name: verdict for verdict in facts.tables.verdicts()}
    for decision in decisions:
        name = decision.name
        if changes := _manual_changes(decision):
            yield f"{name} differs from the file: {', '.join(changes)}; revert with: swarmtui up --reset {name}"
        if decision.action is Action.LEAVE and verdicts[name].has_completed:
            yield f"{name} has already completed; to run it again: swarmtui start {name}"
        if decision.stored is not None and decision.stored.run_state is RunState.STOPPED:
            yield describe_stopped(name)
    # A seeming orphan may belong to a file that this command has not read.
    if request.reads_all_kept_files and not request.file.ignores_orphans:
        for orphan in find_orphans(facts.tables.services, request.file, request.stack):
            state = _describe_state(verdicts[orphan.name])
            if orphan.name in request.file.jobs:
                problem = f"{orphan.name} is now a job without a schedule, but its service {state}"
            else:
                problem = f"{orphan.name} is no longer in the file and {state}"
            yield f"{problem}; remove it with: swarmtui service rm {orphan.name}"


def _manual_changes(decision: ServiceDecision) -> list[str]:
    changes = list(differing_keys(decision.file, decision.spec))
    mode = decision.spec.mode
    file_mode = decision.file.mode
    if "replicas" in changes and isinstance(mode, ReplicatedMode) and isinstance(file_mode, ReplicatedMode):
        changes[changes.index("replicas")] = f"replicas {mode.replicas} (the file says {file_mode.replicas})"
    return changes


def _describe_state(verdict: ServiceVerdict) -> str:
    if verdict.service.stopped:
        return "is stopped"
    return "has ended" if verdict.has_exited else "keeps running"
