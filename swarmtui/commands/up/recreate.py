"""Replaces the tasks of services whose file entry is unchanged: for `up --force-recreate`, or for a newer image."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from functools import partial

from swarmtui.client.changes import change_service
from swarmtui.commands.deploy.renew import change_and_renew
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Line
from swarmtui.commands.images.newer_images import newer_images
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.query.views import fetch
from swarmtui.objects.dependencies import dependency_graph, topological_groups
from swarmtui.objects.image_pins import built_image
from swarmtui.objects.records import Service
from swarmtui.objects.renewal import NO_RENEWAL, Renewal
from swarmtui.objects.run_state import RunState
from swarmtui.objects.updates import apply_recreate, with_newer_image


def renewal_for(options: UpOptions, services: Collection[str], *, was_running: bool) -> Renewal:
    """Return what `--force-recreate` and `-V` renew. A cluster that was stopped gets new containers anyway."""
    if options.renew_anon_volumes or (options.force_recreate and was_running):
        return Renewal.of(options.names or services, with_volumes=options.renew_anon_volumes)
    return NO_RENEWAL


async def mark_for_recreation(context: Context, names: Collection[str], renewal: Renewal) -> list[Service]:
    """Return the services to recreate, as they are before the file is applied.

    Applying the file starts a service that an earlier `up` left out, so that one gets its newer image right here.
    """
    services = [one for one in (await fetch(context, "service")).services if one.name in names]
    newer, marked = await _newer_images(context, services), []
    for service in services:
        if service.run_state is RunState.LEFT_OUT:
            if service.id in newer:
                await change_service(context.cluster, service, partial(_with_new_tasks, newer[service.id]))
        elif service.id in newer or service.name in renewal.names:
            marked.append(service)
    return marked


async def recreate(context: Context, marked: Sequence[Service], renewal: Renewal) -> None:
    """Replace the tasks of the marked services, unless applying the file has already replaced them."""
    if not marked:
        return
    before, newer = {one.name: one.spec for one in marked}, await _newer_images(context, marked)
    now = {one.name: one for one in (await fetch(context, "service", consistent=True)).services}
    for group in topological_groups(before, dependency_graph(before.values())):
        for service in (now[name] for name in group if name in now):
            if service.spec.task_template == before[service.name].task_template:
                await change_and_renew(context, service, partial(_with_new_tasks, newer.get(service.id)), renewal)
                if not service.schedule:
                    context.out.show(Line(f"recreated {service.name}"))
                elif service.id in newer:
                    context.out.show(Line(f"updated {service.name}"))


async def _newer_images(context: Context, services: Sequence[Service]) -> dict[str, str]:
    """Return the newer images by service ID. Skip images that the project builds: applying the file updates those."""
    return await newer_images(context, (one for one in services if one.image_id != built_image(one.spec)))


def _with_new_tasks(newer_image: str | None, service: Service) -> Service:
    if newer_image:
        return with_newer_image(service, newer_image, service.spec)
    return apply_recreate(service)
