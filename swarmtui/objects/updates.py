"""Computes how a service record changes when it is updated, resumed or rolled back."""

from __future__ import annotations

import hashlib
import json

import attrs

from swarmtui.objects.fixed_ports import why_stop_first
from swarmtui.objects.records import Service, UpdateStatus
from swarmtui.objects.spec_merging import merged
from swarmtui.objects.specs import ServiceSpec, UpdateConfig, fields_for_digest, with_tasks_anew
from swarmtui.objects.states import UpdateOrder, UpdateState

DIGEST_LENGTH = 12

BY_HAND = "rollback requested"
"""The message of a rollback that no failure has begun."""


def tasks_digest(spec: ServiceSpec) -> str:
    """The same for specs whose tasks are the same, however many there are."""
    ports = attrs.asdict(spec.endpoint_spec, filter=lambda field, value: field.name != "published_range" or bool(value))
    wanted = [fields_for_digest(spec.task_template), ports]
    return hashlib.sha256(json.dumps(wanted, sort_keys=True).encode()).hexdigest()[:DIGEST_LENGTH]


def current_update(service: Service) -> UpdateStatus | None:
    """The update that is under way or paused, unless other tasks are wanted since: then there is to be another one."""
    status = service.update_status
    if status is None or not has_open_update(service):
        return None
    return status if status.tasks in ("", tasks_digest(service.spec)) else None


def config_of(service: Service) -> UpdateConfig:
    """The settings by which tasks are replaced now. Two tasks cannot share a fixed port or address, so there the old one stops first."""
    status = current_update(service)
    is_rollback = status is not None and status.state.is_rollback
    config = service.spec.rollback_config if is_rollback else service.spec.update_config
    return attrs.evolve(config, order=UpdateOrder.STOP_FIRST) if why_stop_first(service.spec) else config


def has_open_update(service: Service) -> bool:
    """An update or a rollback is under way or paused."""
    status = service.update_status
    return status is not None and (status.state.is_under_way or status.state.is_paused)


def respecified(service: Service, spec: ServiceSpec) -> Service:
    """The service with another spec, as it is to be written. What a rollback goes back to is the spec before, but never that of
    an update which did not come to its end: then it is the one before that, with the count of now. An order to restart changes
    nothing that one could go back from."""
    previous: ServiceSpec | None = service.spec
    if with_tasks_anew(service.spec) == spec:
        previous = service.previous_spec
    elif service.previous_spec is not None and _is_unfinished(service):
        previous = attrs.evolve(service.previous_spec, mode=spec.mode)
    return attrs.evolve(service, spec=spec, previous_spec=previous)


def _is_unfinished(service: Service) -> bool:
    status = service.update_status
    return (status is not None and status.state in (UpdateState.UPDATING, UpdateState.PAUSED)) or awaits_update(service)


def awaits_update(service: Service) -> bool:
    """Its tasks were changed, and the leader has yet to begin the update."""
    status, before = service.update_status, service.previous_spec
    if before is None or service.version != service.spec_version or service.wants_none or service.is_job:
        return False
    if status is not None and status.tasks == tasks_digest(service.spec):
        return False
    # Other constraints, and a start after a stop, may need no update at all.
    old, new = before.task_template, service.spec.task_template
    return old.force_update == new.force_update and attrs.evolve(old, placement=new.placement) != new


def resumed(service: Service) -> Service:
    """The service with an update that goes on if it had paused: with whatever is outdated, and as if nothing had failed."""
    status = service.update_status
    return attrs.evolve(service, update_status=None) if status is not None and status.state.is_paused else service


def rolled_back(service: Service, wall: float, why: str = "") -> Service:
    """The service on its way back to the spec before. By hand (no `why`) the two change places, so that twice is forward
    again; after a failure (`why`) there is no way back to what failed. Raises ValueError if there is no spec before."""
    before = service.previous_spec
    if before is None:
        raise ValueError(f"service {service.name} has no previous spec to roll back to")
    if service.is_job:  # nothing rolls, and the count of orders to run it never goes back
        template = attrs.evolve(before.task_template, force_update=service.spec.task_template.force_update)
        return attrs.evolve(service, spec=attrs.evolve(before, task_template=template), previous_spec=service.spec)
    status = UpdateStatus(
        UpdateState.ROLLBACK_STARTED,
        started_at=wall,
        message=why or BY_HAND,
        tasks=tasks_digest(before),
        since=service.version,
    )
    if why and service.file_spec is not None:
        # What the file asked for did not come about. The next `up` is to try it again, not take its absence for a person's wish.
        applied = merged(service.spec, service.file_spec, before)[0]
        service = attrs.evolve(service, file_spec=applied)
    return attrs.evolve(service, spec=before, previous_spec=None if why else service.spec, update_status=status)
