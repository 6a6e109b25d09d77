"""Keeps a restart of the cluster from giving every replica the version with which an update has failed."""

from collections.abc import Iterable

from swarmtui.objects.dependencies import names_to_complete
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Service, Task
from swarmtui.objects.slots.lifecycle import ended_by_itself, is_runnable
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import Phase, apply_rollback, phase_of, update_failure


def needs_rollback(service: Service, services: Iterable[Service], tasks: Iterable[Task]) -> bool:
    """Whether its update is paused, and a replica ran the old version until the cluster stopped.

    The service must have been held since. An old migration or job must never run again.
    """
    if service.is_job or service.restarted or service.previous_spec is None or phase_of(service) is not Phase.PAUSED:
        return False
    kept = (task for task in tasks if task.service_id == service.id and is_runnable(task))
    started = (task for task in kept if task.status.state >= TaskState.RUNNING and not ended_by_itself(task))
    has_old_replica = any(not matches_spec(task, service) for task in started)
    return has_old_replica and service.name not in names_to_complete(services)


def rolled_back(service: Service, wall: float) -> Service:
    """A rollback from the file's version counts as automatic, so that the next `up` tries that version again."""
    assert service.update_status is not None
    failure = update_failure(service.update_status)
    automatic = apply_rollback(service, wall, failure)
    return automatic if automatic.file_spec != service.file_spec else apply_rollback(service, wall)
