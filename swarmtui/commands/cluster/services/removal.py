"""Removes services, each before those that it depends on."""

from collections.abc import Iterable

from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.cluster.waiting.stop_start import wait_until_stopped
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Line
from swarmtui.objects.dependencies import starting_order
from swarmtui.objects.operations import Remove, Transaction
from swarmtui.objects.records import Service
from swarmtui.util.errors import ExpectedError


async def remove_services(context: Context, services: Iterable[Service]) -> None:
    """Remove the services. It is not an error if another client has just removed one."""
    for service in sorted(services, key=lambda service: service.name):
        try:
            await context.cluster.transact(Transaction((Remove(Service.TABLE, service.id),)))
        except ExpectedError as error:
            if not error.is_refusal:
                raise
            stored_services = (await fetch(context, "service", consistent=True)).services
            if any(stored.id == service.id for stored in stored_services):
                raise
        context.out.show(Line(f"removed {service.name}"))


async def remove_in_order(context: Context, services: Iterable[Service], all_services: Iterable[Service]) -> None:
    """Remove the services, and wait for each to stop before removing its dependencies."""
    for group in reversed(starting_order(services, all_services)):
        await remove_services(context, group)
        for service in group:
            await wait_until_stopped(context, service, hint_command="swarmtui ps")
