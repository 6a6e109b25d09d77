"""The changes that the leader makes to an update's status: begin, complete, pause and roll back.

Each transition returns the service record to write. See `objects.updates` for the transitions that users cause.
"""

import attrs

from swarmtui.manager.orchestrator.slots import Slots
from swarmtui.manager.orchestrator.update_outcomes import why_failed
from swarmtui.manager.tasks import task_name
from swarmtui.objects.causes import with_brief_exit
from swarmtui.objects.records import Service, Task, UpdateStatus
from swarmtui.objects.specs import UpdateConfig
from swarmtui.objects.states import FailureAction, UpdateState
from swarmtui.objects.updates import (
    IN_PROGRESS,
    ROLLBACK_COMPLETED,
    apply_rollback,
    current_update,
    failure_message,
    has_open_update,
    has_unreported_placement,
    is_automatic_rollback,
    tasks_digest,
    update_start_version,
)

COMPLETED = {
    UpdateState.UPDATING: (UpdateState.COMPLETED, "update completed"),
    UpdateState.ROLLBACK_STARTED: (UpdateState.ROLLBACK_COMPLETED, ROLLBACK_COMPLETED),
}
"""Maps each in-progress update state to its final state and Docker's message."""

PAUSED = {
    UpdateState.UPDATING: UpdateState.PAUSED,
    UpdateState.ROLLBACK_STARTED: UpdateState.ROLLBACK_PAUSED,
}


def begin_update(slots: Slots, status: UpdateStatus | None, outdated: int, placed: int) -> Service:
    """Return the service with the update's start and slot counts recorded.

    `outdated` is the number of slots to update, and `placed` the number of slots that have a node. `status` is the open
    update, if any. A user's command may have opened it before those numbers were known.
    """
    service = slots.service
    if status is None:
        status = UpdateStatus(UpdateState.UPDATING, message=IN_PROGRESS)
    if not status.state.is_rollback:
        status = attrs.evolve(status, started_at=slots.moment.wall)
    counted = attrs.evolve(
        status, tasks=tasks_digest(service.spec), since=update_start_version(service), slots=outdated, placed=placed
    )
    return attrs.evolve(service, update_status=counted)


def complete_update(slots: Slots) -> Service | None:
    """Return the service with its update completed, or None if there is nothing to report."""
    service = slots.service
    status = service.update_status
    if status is None or not has_open_update(service):
        return _complete_at_once(slots) if has_unreported_placement(service) else None
    is_rollback = status.state.is_rollback and current_update(service) is not None
    state, message = COMPLETED[UpdateState.ROLLBACK_STARTED if is_rollback else UpdateState.UPDATING]
    if status.state is UpdateState.ROLLBACK_STARTED and is_automatic_rollback(status):
        message += f": {status.message}"
    digest = tasks_digest(service.spec)
    completed = attrs.evolve(status, state=state, completed_at=slots.moment.wall, message=message, tasks=digest)
    if status.state is not UpdateState.ROLLBACK_STARTED and status.failure:
        completed = attrs.evolve(completed, failure="")  # the failure that paused the update no longer applies
    return attrs.evolve(service, update_status=completed)


def _complete_at_once(slots: Slots) -> Service:
    """Return the service with the status of an update that had no task to replace."""
    service = slots.service
    state, message = COMPLETED[UpdateState.UPDATING]
    wall = slots.moment.wall
    # The tasks stay, so their earlier failures still count (`restart_rule.is_attempt`).
    since = service.update_status.since if service.update_status else 0
    status = UpdateStatus(state, wall, wall, message, tasks_digest(service.spec), since)
    return attrs.evolve(service, update_status=status)


def end_retry(service: Service) -> Service:
    """Return the service with an update that may replace working tasks again."""
    assert service.update_status is not None
    return attrs.evolve(service, update_status=attrs.evolve(service.update_status, is_retrying=False))


def pause_or_roll_back(failed: Task, slots: Slots, status: UpdateStatus, config: UpdateConfig) -> Service:
    """Return the service record that pauses or rolls back its failed update."""
    service = slots.service
    name = task_name(failed, slots.node(failed.node_id))
    why = f"{name}: {why_failed(slots, failed)}"
    brief = with_brief_exit(why, failed.status)
    has_new_version = status.state is UpdateState.UPDATING and not service.restarted
    if config.failure_action is FailureAction.ROLLBACK and has_new_version:
        if service.previous_spec is not None:
            return apply_rollback(service, slots.moment.wall, why, brief)
        no_previous_spec = "; there is no previous spec to roll back to"
        why += no_previous_spec
        brief += no_previous_spec
    state = PAUSED[status.state]
    paused = attrs.evolve(status, state=state, message=failure_message(state, why), failure=brief)
    return attrs.evolve(service, update_status=paused)
