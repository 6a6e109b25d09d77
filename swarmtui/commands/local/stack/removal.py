"""`stack rm`: remove a stack's services, then the resources they used."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import partial

from swarmtui.commands.cluster.query.stacks import empty_stack_error
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.cluster.resources.cluster_networks import KEY_PREFIX, service_using, stored_networks
from swarmtui.commands.cluster.resources.secrets import collect_rejection, value_store
from swarmtui.commands.cluster.services.removal import remove_services
from swarmtui.commands.cluster.waiting.stop_start import wait_until_stopped
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.for_each import for_each
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.interactive.attach import TaskUnreachable
from swarmtui.datadir.markers.given.withheld import release_withheld_names
from swarmtui.objects.records import Service
from swarmtui.objects.secret_references import KINDS
from swarmtui.objects.stacks import stack_of
lazy from swarmtui.commands.interactive.containers import remove_stack_network


def stack_services(stack: str, services: Iterable[Service]) -> list[Service]:
    return [service for service in services if stack_of(service.spec.labels) == stack]


async def remove_stacks(context: Context, stacks: Sequence[str], *, detach: bool) -> None:
    await for_each(context.out, stacks, partial(_remove_stack, context, detach=detach))


async def _remove_stack(context: Context, stack: str, *, detach: bool) -> None:
    services = stack_services(stack, (await fetch(context, "service", consistent=True)).services)
    values = []
    for kind in KINDS:
        stored_values = await value_store(context.cluster, kind).list()
        values += [(kind, value.name) for value in stored_values if stack_of(value.labels) == stack]
    networks = [network for network in await stored_networks(context.cluster) if stack_of(network.labels) == stack]
    if not services and not values and not networks:
        raise empty_stack_error(stack)
    await remove_services(context, services)
    refusals: list[str] = []
    for kind, name in values:
        with collect_rejection(refusals):  # a service outside the stack may use the secret or config
            await value_store(context.cluster, kind).remove(name)
            context.out.show(Line(f"removed {kind} {name}"))
    if not refusals:
        with suppress(OSError):  # the variables then stay withheld
            release_withheld_names(context.cluster.directory, stack)
    other_services: Sequence[Service] = ()
    if networks:
        other_services = (await fetch(context, "service", consistent=True)).services
    for network in networks:
        if user := service_using(network, other_services, context.cluster.manifest):
            context.out.show(Note(f"kept network {network.name}, which service {user.name} uses"))
        else:
            await context.cluster.kv.delete(KEY_PREFIX + network.name)
            context.out.show(Line(f"removed network {network.name}"))
    if not detach:
        await _wait_and_remove_network(context, stack, services)
    if refusals:
        raise CommandFailed("; ".join(refusals))


async def _wait_and_remove_network(context: Context, stack: str, services: Sequence[Service]) -> None:
    for service in services:
        await wait_until_stopped(context, service, hint_command=f"swarmtui stack ps {stack}")
    if any(service.spec.task_template.is_container for service in services):
        try:
            await remove_stack_network(context.cluster.directory, context.cluster.manifest.id, stack)
        except TaskUnreachable as error:
            context.out.show(Note(f"cannot remove the network of {stack} until the cluster stops: {error}"))
