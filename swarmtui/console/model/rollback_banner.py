"""Reports a rollback in the banner, because the service looks healthy afterwards."""

from __future__ import annotations

from collections.abc import Iterable

from swarmtui.console.model.picture import Banner
from swarmtui.console.model.services import shorten_error
from swarmtui.objects.records import Service
from swarmtui.objects.states import UpdateState
from swarmtui.objects.versions import version_label

SHOWN_S = 300.0  # how long the banner stays after the rollback has completed


def prefer_rollback_banner(incident: Banner | None, services: Iterable[Service], now: float) -> Banner | None:
    """Return the newest of the incident's banner and the rollback banners. An unsettled incident always wins."""
    if incident is not None and not incident.settled:
        return incident
    banners = [incident, *(_banner(service, now) for service in services)]
    return max(filter(None, banners), key=lambda banner: banner.since, default=None)


def _banner(service: Service, now: float) -> Banner | None:
    status = service.update_status
    if status is None:
        return None
    is_done = status.state is UpdateState.ROLLBACK_COMPLETED and now - status.completed_at < SHOWN_S
    if not (is_done or status.state is UpdateState.ROLLBACK_STARTED):
        return None
    what = "rollback completed, back on" if is_done else "rolling back to"
    text = f"{service.name}: {what} version {version_label(service.spec.task_template)}"
    why = shorten_error(status.message.removeprefix("rollback completed").removeprefix(": "))
    return Banner((text,), is_done, "warn", status.started_at, (why,) if why else ())
