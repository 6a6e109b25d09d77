"""Replaces the tasks of services whose file entry is unchanged: for `up --force-recreate`, or for a newer image."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from functools import partial

from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Line
from swarmtui.commands.images.newer_images import newer_images
from swarmtui.commands.query.views import fetch
from swarmtui.datadir.markers.recreate import request_recreate
from swarmtui.objects.dependencies import dependency_graph, topological_groups
from swarmtui.objects.image_pins import built_image
from swarmtui.objects.records import Service
from swarmtui.objects.updates import apply_restart, with_newer_image


async def mark_for_recreation(context: Context, names: Collection[str], *, force: bool) -> list[Service]:
    """Return the services to recreate. Call this before applying the file, or new tasks reuse old containers."""
    services = [one for one in (await fetch(context, "service")).services if one.name in names]
    for service in services:
        if force and service.spec.task_template.is_container:
            request_recreate(context.cluster.directory, service.name)
    newer = await _newer_images(context, services)
    return [one for one in services if one.id in newer or (force and not one.schedule)]


async def recreate(context: Context, marked: Sequence[Service]) -> None:
    """Replace the tasks of the marked services, unless applying the file has already replaced them."""
    from swarmtui.client.changes import change_service

    if not marked:
        return
    before, newer = {one.name: one.spec for one in marked}, await _newer_images(context, marked)
    now = {one.name: one for one in (await fetch(context, "service", consistent=True)).services}
    for group in topological_groups(before, dependency_graph(before.values())):
        for service in (now[name] for name in group if name in now):
            if service.spec.task_template == before[service.name].task_template:
                await change_service(context.cluster, service, partial(_with_new_tasks, newer.get(service.id)))
                context.out.show(Line(f"{'updated' if service.schedule else 'recreated'} {service.name}"))


async def _newer_images(context: Context, services: Sequence[Service]) -> dict[str, str]:
    """Return the newer images by service ID. Skip images that the project builds: applying the file updates those."""
    return await newer_images(context, (one for one in services if one.image_id != built_image(one.spec)))


def _with_new_tasks(newer_image: str | None, service: Service) -> Service:
    return with_newer_image(service, newer_image, service.spec) if newer_image else apply_restart(service)
