"""Chooses the services that a deploy does not send, and reads what an earlier update has left on them. No I/O.

Docker takes every write for an update, even one of the same spec. It overwrites the spec that a rollback returns to,
and resumes a paused update, which stops another task of the last good release.
"""

from collections.abc import Iterable, Mapping

import attrs

from swarmtui.commands.docker_swarm.deploy.diff import Json, ServiceDiff
from swarmtui.commands.docker_swarm.deploy.plan import get_labels
from swarmtui.commands.docker_swarm.volumes.writing import CONSTRAINTS
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.replacement import Replacement
from swarmtui.docker_swarm.spec_diff import FieldChange
from swarmtui.objects.migrations import MIGRATION_LABEL
from swarmtui.objects.records import Service
from swarmtui.objects.states import UpdateState
from swarmtui.objects.volume_pins import without_pins

_AS_UPDATE = {
    UpdateState.ROLLBACK_STARTED: UpdateState.UPDATING,
    UpdateState.ROLLBACK_COMPLETED: UpdateState.COMPLETED,
}


def find_unchanged(diffs: Iterable[ServiceDiff]) -> set[str]:
    """Return the services that have the file's spec already. A job is never among them: a deploy runs it again."""
    return {diff.name for diff in diffs if not diff.fields and diff.replacement not in (None, Replacement.JOB)}


def is_new_release(diff: ServiceDiff) -> bool:
    """Whether the deploy changes what tasks are made from, or how they are updated, and so may repair a failure."""
    changes = (change for change in diff.fields if not only_changes_pins(change))
    return any(change.field[0] not in ("Mode", "Labels") for change in changes)


def only_changes_pins(change: FieldChange) -> bool:
    return change.field == CONSTRAINTS and without_pins(change.old or ()) == without_pins(change.new or ())


def describe_kept_pause(service: Json) -> str:
    """Return the error of a deploy that does not wait, for an unchanged service whose update has failed."""
    name = service["Spec"]["Name"]
    if MIGRATION_LABEL in get_labels(service):  # it has no old task left that a resumed update would replace
        step = f"run it again with: swarmtui service update --force --detach {name}"
    else:
        step = f"resume with: swarmtui service update {name}"
    return f"the update of {name} is still paused; deploy a corrected release, or once the cause is fixed, {step}"


def without_earlier_rollback(service: Service, unsent: Mapping[str, Json]) -> Service:
    """Present a rollback that preceded the deploy as an update, because it leads to the very spec that is deployed.

    `unsent` has the services that are not sent, as the preview has found them. Only a write would clear their status.
    """
    status = service.update_status
    earlier = JsonFields(unsent.get(service.name, {}))["UpdateStatus"]
    was_rollback = earlier.text("State") in (*_AS_UPDATE, UpdateState.ROLLBACK_PAUSED)  # its pause may be over
    if status is None or status.state not in _AS_UPDATE or not was_rollback:
        return service
    if status.started_at != earlier.time("StartedAt"):
        return service
    return attrs.evolve(service, update_status=attrs.evolve(status, state=_AS_UPDATE[status.state]))
