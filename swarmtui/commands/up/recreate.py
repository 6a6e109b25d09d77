"""Finds the services that get new tasks whatever the file says: for `up --force-recreate`, or for a newer image."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from swarmtui.client.changes import change_service
from swarmtui.commands.deploy.service_changes import Recreation
from swarmtui.commands.framework.command import Context
from swarmtui.commands.images.newer_images import newer_images
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.query.views import fetch
from swarmtui.objects.image_pins import built_image
from swarmtui.objects.records import Service
from swarmtui.objects.renewal import NO_RENEWAL, Renewal
from swarmtui.objects.run_state import RunState


def renewal_for(options: UpOptions, services: Collection[str], *, was_running: bool) -> Renewal:
    """Return what `--force-recreate` and `-V` renew. A cluster that was stopped gets new containers anyway."""
    if options.renew_anon_volumes or (options.force_recreate and was_running):
        return Renewal.of(options.names or services, with_volumes=options.renew_anon_volumes)
    return NO_RENEWAL


async def find_recreations(context: Context, names: Collection[str], renewal: Renewal) -> dict[str, Recreation]:
    """Return the services to recreate while the file is applied, by name.

    Applying the file starts a service that an earlier `up` left out, so that one gets its newer image right here.
    """
    services = [one for one in (await fetch(context, "service")).services if one.name in names]
    newer, found = await _newer_images(context, services), {}
    for service in services:
        name, image = service.name, newer.get(service.id, "")
        if service.run_state is RunState.LEFT_OUT:
            if image:
                await change_service(context.cluster, service, Recreation(newer_image=image).apply)
        elif image:
            found[name] = Recreation(f"updated {name}" if service.schedule else f"recreated {name}", image)
        elif name in renewal.names:
            found[name] = Recreation("" if service.schedule else f"recreated {name}")
    return found


async def _newer_images(context: Context, services: Sequence[Service]) -> dict[str, str]:
    """Return the newer images by service ID. Skip images that the project builds: applying the file updates those."""
    return await newer_images(context, (one for one in services if one.image_id != built_image(one.spec)))
