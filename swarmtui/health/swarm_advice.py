"""The next step for a service in trouble on a Docker swarm, where it differs from that on a local cluster.

Docker updates a stack's other services although its migration fails. A rollback of that migration would run the
previous one again, and leave a stack that looks healthy with new code on the old schema. Docker does not store
`depends_on`, so only a deploy knows for certain which service is a migration.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from swarmtui.health.convergence import Convergence
from swarmtui.health.troubles import Trouble, TroubleKind
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Service, Task
from swarmtui.objects.slots.crash_loops import failure_hint, list_exits
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.objects.states import RestartCondition, TaskState

KEEP_MIGRATION_ADVICE = "set the migration's deploy.update_config.failure_action to continue"
"""What keeps Docker from rolling back a migration that succeeds."""


def with_swarm_advice(trouble: Trouble, service: Service, tasks: Sequence[Task], convergence: Convergence) -> Trouble:
    """Return the trouble of a service that is not known to be a migration, with a next step that suits a swarm."""
    name = service.name
    if trouble.kind is TroubleKind.FAILED and convergence.failures and not list_exits(convergence.accounts):
        return replace(trouble, see=f"its restart policy is no; use: swarmtui restart {name}")
    if not _may_be_migration(service, tasks):
        return trouble
    is_paused = trouble.kind is TroubleKind.PAUSED
    is_update_stuck = trouble.kind is TroubleKind.STUCK and convergence.updating
    if not (is_paused or is_update_stuck or trouble.kind is TroubleKind.FAILED):
        return trouble
    advice = migration_advice(trouble.kind, service, convergence)
    has_completed_before = any(task.status.state is TaskState.COMPLETE for task in tasks)
    if (is_paused or is_update_stuck) and service.previous_spec is not None and not has_completed_before:
        advice += f"; only if it is not a migration, roll back with: swarmtui service rollback {name}"
    return replace(trouble, see=advice)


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
    return f"{hint}; deploy a corrected release, or fix the cause and try again with: {rerun}"


def _may_be_migration(service: Service, tasks: Sequence[Task]) -> bool:
    """Whether it stays ended after a success, and nothing shows that it is a server."""
    if service.spec.task_template.restart_policy.condition is RestartCondition.ANY or service.spec.endpoint_spec.ports:
        return False
    return not any(is_running(task) and not matches_spec(task, service) for task in tasks)
