"""The next step for a service in trouble on a Docker swarm, where it differs from that on a local cluster.

`swarm_rollback` decides whether a rollback may be advised.

A rollback of a migration would run the previous one again, and leave a stack that looks healthy with new code on the
old schema, so it is never advised.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from swarmtui.health.convergence import Convergence
from swarmtui.health.swarm_rollback import RollbackOutlook, RollbackVerdict, judge_rollback
from swarmtui.health.swarm_volumes import explain_wait_for_volume
from swarmtui.health.troubles import Trouble, TroubleKind, needs_forced_retry, waits_for_node
from swarmtui.objects.migrations import is_migration
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.crash_loops import end_advice, failure_hint, list_exits
from swarmtui.objects.slots.lifecycle import has_ended
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.states import RestartCondition

KEEP_MIGRATION_ADVICE = "set the migration's deploy.update_config.failure_action to continue"
"""What keeps Docker from rolling back a migration that succeeds."""
FAILING_KINDS = (TroubleKind.CRASHING, TroubleKind.NOT_STARTING, TroubleKind.UNHEALTHY, TroubleKind.FAILED)


def with_swarm_advice(
    trouble: Trouble, service: Service, tasks: Sequence[Task], nodes: Sequence[Node], convergence: Convergence
) -> Trouble:
    """Return the trouble with a next step that suits a swarm."""
    name = service.name
    if trouble.kind is TroubleKind.STUCK and (waiting := explain_wait_for_volume(trouble, service, nodes)):
        return waiting
    if trouble.kind is TroubleKind.FAILED and convergence.failures and not list_exits(convergence.accounts):
        caution = _lost_run_caution(convergence) if is_migration(service) else ""
        return replace(trouble, see=f"its restart policy is no; {caution}use: swarmtui restart {name}")
    rollback = judge_rollback(service, tasks, nodes)
    is_paused = trouble.kind is TroubleKind.PAUSED
    is_update_stuck = trouble.kind is TroubleKind.STUCK and convergence.updating
    if is_migration(service) and (is_paused or is_update_stuck or trouble.kind is TroubleKind.FAILED):
        advice = migration_advice(trouble.kind, service, convergence)
    elif is_paused:
        advice = paused_swarm_update_advice(service, rollback, convergence)
    elif trouble.kind is TroubleKind.STUCK and waits_for_node(service, convergence):
        advice = f"the update waits for a suitable node; {way_back(service, rollback)}"
    elif trouble.kind in FAILING_KINDS and rollback.serving:
        advice = f"{trouble.see}; {way_back(service, rollback)}"
    else:
        advice = trouble.see
    return replace(trouble, see=advice)


def paused_swarm_update_advice(service: Service, rollback: RollbackVerdict, convergence: Convergence) -> str:
    """Return the way back, and then the way on. While the cause lasts, that only stops more of the old tasks."""
    name = service.name
    if needs_forced_retry(service, convergence):
        hint = failure_hint(service, convergence.accounts)
        way_on = f"try again with: swarmtui service update --force {name}"
    else:
        hint = end_advice(convergence.accounts)
        way_on = f"resume with: swarmtui service update {name}"
    choice = f"{way_back(service, rollback)}, or once the cause is fixed, {way_on}"
    return "; ".join(filter(None, (hint, choice)))


def way_back(service: Service, rollback: RollbackVerdict) -> str:
    """Say how to get a version that works."""
    if rollback.is_advised:
        return f"roll back with: swarmtui service rollback {service.name}"
    step = "deploy a release that works"
    if rollback.serving:
        step = f"{rollback.serving} still serves, so deploy that release again"
    if rollback.outlook is RollbackOutlook.NO_PREVIOUS:
        return step
    reason = _describe_missing(service) or rollback.outlook.value
    return f"do not roll back, because {reason}; {step}"


def rollback_refusal(service: Service) -> str:
    """Say why a rollback could start no task, or return ""."""
    if not service.missing_for_rollback:
        return ""
    stack = stack_of(service.spec.labels) or "STACK"
    return (
        f"cannot roll back {service.name}, because {_describe_missing(service)}; nothing was changed; "
        f"deploy the earlier release again, with: swarmtui stack deploy {stack}"
    )


def _describe_missing(service: Service) -> str:
    missing = service.missing_for_rollback
    if not missing:
        return ""
    verb = "has" if len(missing) == 1 else "have"
    return f"the previous spec uses {' and '.join(missing)}, which {verb} been removed"


def rollback_warning(service: Service, rollback: RollbackVerdict) -> str:
    """Say what a rollback that is not advised will do, or return "" if it does no harm."""
    if rollback.outlook in (RollbackOutlook.GOOD, RollbackOutlook.MIGRATION) or service.is_job:
        return ""
    if rollback.outlook is RollbackOutlook.SAME and not rollback.serving:
        return ""
    effect = "this only continues the update" if rollback.outlook is RollbackOutlook.SAME else "this deploys it again"
    if not rollback.serving:
        return f"{rollback.outlook.value}, and {effect}"
    loss = f"which stops tasks of {rollback.serving}"
    return f"{rollback.outlook.value}, and {effect}, {loss}; to keep that release, deploy it again instead"


def migration_advice(kind: TroubleKind, service: Service, convergence: Convergence) -> str:
    """Return the next step for a migration that has failed, or cannot start."""
    name = service.name
    if kind is TroubleKind.STUCK:
        return f"see: swarmtui service ps --no-trunc {name}"
    status = service.update_status
    if status is not None and status.state.is_rollback:  # its spec is that of the previous release
        return f"see: swarmtui logs {name}; once the cause is fixed, deploy again"
    hint = failure_hint(service, convergence.accounts)
    if not convergence.ended and service.spec.task_template.restart_policy.condition is not RestartCondition.NONE:
        return f"{hint}; Docker keeps retrying it, so fix the cause or deploy a corrected release"
    # Without --detach, the command would fail if Docker pauses the update because the run has ended quickly.
    rerun = f"swarmtui service update --force --detach {name}"
    if caution := _lost_run_caution(convergence):
        return f"{caution}run it again with: {rerun}"
    return f"{hint}; deploy a corrected release, or fix the cause and try again with: {rerun}"


def _lost_run_caution(convergence: Convergence) -> str:
    """Return the words before the advice to run a migration again, or "" if its last run is known to have ended."""
    if all(slot.final is None or has_ended(slot.final) for slot in convergence.accounts):
        return ""
    return "its node may only be cut off, so once you are sure that it no longer runs there, "
