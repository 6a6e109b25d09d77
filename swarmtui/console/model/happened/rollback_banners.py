"""Builds the row of "What happened" for a service that is rolling back, or has just done so."""

from collections.abc import Iterable

from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.objects.records import Service
from swarmtui.objects.states import UpdateState
from swarmtui.objects.updates import rollback_reason

ROLLBACK_SHOWN_S = 300.0  # how long the banner stays after the rollback has completed


def prefer_rollback_banner(incident: Banner | None, services: Iterable[Service], now: float) -> Banner | None:
    """Return the newest of the incident's banner and the rollback banners. An unsettled incident always wins."""
    if incident is not None and not incident.settled:
        return incident
    banners = [incident, *(rollback_banner(service, now) for service in services)]
    return max(filter(None, banners), key=lambda banner: banner.since, default=None)


def rollback_banner(service: Service, now: float) -> Banner | None:
    """Return a banner for a recent rollback, which is easy to miss because the service looks healthy again."""
    status = service.update_status
    if status is None:
        return None
    is_done = status.state is UpdateState.ROLLBACK_COMPLETED and now - status.completed_at < ROLLBACK_SHOWN_S
    if not (is_done or status.state is UpdateState.ROLLBACK_STARTED):
        return None
    if status.failure:
        text = f"{service.name} rolled back" if is_done else f"{service.name} is rolling back"
        return Banner((text, status.failure), is_done, "warn", status.started_at, failure=status.failure)
    if is_done:
        text = f"{service.name}: rollback completed, back on the previous version"
    else:
        text = f"{service.name}: rolling back to the previous version"
    why = rollback_reason(status)
    return Banner((text,), is_done, "warn", status.started_at, (why,) if why else ())
