"""Replaces tasks although their service is unchanged: for `up --force-recreate`, or because a newer image was pulled."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress

from swarmtui.commands.deploy.spec_change import change_spec
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Line
from swarmtui.commands.query.views import fetch
from swarmtui.engine.labels import CLUSTER, NODE, SERVICE
from swarmtui.engine.recreate import request_recreate
from swarmtui.objects.dependencies import in_order, names_of
from swarmtui.objects.records import Service
from swarmtui.objects.specs import with_tasks_anew


async def mark_for_recreation(context: Context, names: Collection[str], *, force: bool) -> list[Service]:
    """Call this before the file is applied, so that no task started by that reuses its old container."""
    services = [one for one in (await fetch(context, "service")).services if one.name in names]
    if not force:
        services = await _with_newer_image(context, services)
    for service in services:
        if service.spec.task_template.is_container:
            request_recreate(context.cluster.directory, service.name)
    return services


async def recreate(context: Context, marked: Sequence[Service]) -> None:
    """Skips the services whose tasks the file has replaced already, and scheduled jobs, which would run early."""
    if not marked:
        return
    before = {one.name: one.spec for one in marked if not one.schedule}
    now = {one.name: one.spec.task_template for one in (await fetch(context, "service", consistent=True)).services}
    for group in in_order(before, names_of(before.values())):
        for name in group:
            if now.get(name) == before[name].task_template:
                await change_spec(context, name, with_tasks_anew)
                context.out.show(Line(f"recreated {name}"))


async def _with_newer_image(context: Context, services: Sequence[Service]) -> list[Service]:
    images = {
        one.name: one.spec.task_template.container_spec.image for one in services if one.spec.task_template.is_container
    }
    if not images:
        return []
    from swarmtui.commands.interactive.attach import NotReached
    from swarmtui.commands.interactive.containers import engine_at  # loads an HTTP client
    from swarmtui.engine.leftovers import node_engines

    outdated = set()
    for address in node_engines(context.cluster.directory):
        with suppress(NotReached):  # the tasks report an unreachable engine
            async with engine_at(address) as engine:
                current = {image: await engine.image(image) for image in set(images.values())}
                for container in await engine.list_containers(
                    {CLUSTER: context.cluster.manifest.id}, status=["running"]
                ):
                    name, is_task = container["Labels"].get(SERVICE), container["Labels"].get(NODE)
                    image = current[images[name]] if is_task and name in images else None
                    if image is not None and image["Id"] != container["ImageID"]:
                        outdated.add(name)
    return [service for service in services if service.name in outdated]
