"""Chooses the services that a deploy does not send, and reads what an earlier update has left on them. No I/O.

Docker takes every write for an update, even one of the same spec. It overwrites the spec that a rollback returns to,
and resumes a paused update, which stops another task of the last good release.
"""

from collections.abc import Iterable, Mapping

import attrs

from swarmtui.commands.docker_swarm.deploy.diff import Deployed, Json, ServiceDiff, has_unfinished_update
from swarmtui.commands.docker_swarm.deploy.plan import get_labels
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.replacement import Replacement
from swarmtui.objects.migrations import MIGRATION_LABEL
from swarmtui.objects.records import Service
from swarmtui.objects.states import UpdateState

_AS_UPDATE = {
    UpdateState.ROLLBACK_STARTED: UpdateState.UPDATING,
    UpdateState.ROLLBACK_COMPLETED: UpdateState.COMPLETED,
}


def find_unchanged(diffs: Iterable[ServiceDiff]) -> set[str]:
    """Return the services that have the file's spec already. A job is never among them: a deploy runs it again."""
    return {diff.name for diff in diffs if not diff.fields and diff.replacement not in (None, Replacement.JOB)}


def find_login_renewals(diffs: Iterable[ServiceDiff], deployed: Deployed) -> set[str]:
    """Return the unchanged services that can be sent with a new login, because that replaces no task."""
    names = find_unchanged(diff for diff in diffs if diff.replacement is Replacement.NONE)
    return {name for name in names if not has_unfinished_update(deployed.services[name])}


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
    if status is None or status.state not in _AS_UPDATE or earlier.text("State") not in _AS_UPDATE:
        return service
    if status.started_at != earlier.time("StartedAt"):
        return service
    return attrs.evolve(service, update_status=attrs.evolve(status, state=_AS_UPDATE[status.state]))
