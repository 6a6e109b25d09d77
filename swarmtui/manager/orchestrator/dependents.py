"""Restarts the services that depend on an updated one, as Compose does. Swarm has no dependencies."""

from functools import partial

from swarmtui.objects.dependencies import services_inheriting_mounts
from swarmtui.objects.engine_options import VOLUMES_FROM
from swarmtui.objects.matching import is_paused_halfway, matches_spec
from swarmtui.objects.operations import Operation, Update
from swarmtui.objects.records import Node, Service
from swarmtui.objects.slots.lifecycle import creation_order, has_ended
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import apply_restart
from swarmtui.store import Store


def restart_dependents(store: Store, service: Service) -> list[Operation]:
    """Return the updates that restart the services that depend on this one, because it is being updated.

    A dependent is restarted if its `depends_on` entry has `restart` set, or if it inherits this service's mounts
    (`volumes_from`) and those may change. It is skipped if all its tasks are already outdated or waiting, or if its
    own update is paused halfway.
    """
    heirs = (
        services_inheriting_mounts(service, list(store.all(Service))) if _may_change_mounts(store, service) else set()
    )
    restarts: list[Operation] = []
    for other in store.all(Service):
        follows_restarts = any(
            dependency.restart and dependency.service == service.name for dependency in other.spec.depends_on
        )
        if other.name not in heirs and not follows_restarts:
            continue
        if is_paused_halfway(other, store.tasks(service_id=other.id), partial(store.get, Node)):
            continue
        if _has_released_up_to_date_task(store, other):
            restarts.append(Update(apply_restart(other), version=other.version))
    return restarts


def _has_released_up_to_date_task(store: Store, service: Service) -> bool:
    """Whether one of the service's up-to-date tasks has been told to run, and has not ended."""
    return any(
        task.desired_state is TaskState.RUNNING
        and not has_ended(task)
        and matches_spec(task, service, store.get(Node, task.node_id))
        for task in store.tasks(service_id=service.id)
    )


def _may_change_mounts(store: Store, service: Service) -> bool:
    """Whether the service's next container may have other mounts than its newest one.

    The image counts too, because an image can declare volumes.
    """
    started = (task for task in store.tasks(service_id=service.id) if task.status.container_id)
    if (last := max(started, key=creation_order, default=None)) is None:
        return False
    old = last.spec.container_spec
    new = service.spec.task_template.container_spec
    before = (old.mounts, old.image, old.engine_options.get(VOLUMES_FROM), last.volumes_token)
    return before != (new.mounts, new.image, new.engine_options.get(VOLUMES_FROM), service.volumes_token)
