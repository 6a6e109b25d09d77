"""Checks the networks that a file declares before `up` or `stack deploy` changes anything."""

import contextlib
from collections.abc import Iterable, Mapping
from operator import methodcaller

import attrs

from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.cluster.resources.cluster_networks import cluster_networks
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.framework.place import Place
from swarmtui.engine.address import NoEngine, find_engine
from swarmtui.engine.labels import network_name
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.networks import BUILT_IN_NETWORKS, NetworkSpec
from swarmtui.objects.specs import ServiceSpec, replicas_of
lazy from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
lazy from swarmtui.engine.api import Engine, EngineAway, EngineRefused
lazy from swarmtui.engine.networks import enable_mac_addresses, find_network


async def with_cluster_networks(
    context: Context, services: Mapping[str, ServiceSpec], stack: str
) -> Mapping[str, ServiceSpec]:
    """Replace each external network that the engine lacks with the cluster's network of that name, if it has one."""
    attachments = (
        attachment for service in services.values() for attachment in service.task_template.container_spec.networks
    )
    external_names = {attachment.network.name for attachment in attachments if attachment.network.external}
    external_names -= set(BUILT_IN_NETWORKS)
    if not external_names:
        return services
    manifest = context.cluster.manifest
    replacements = {}
    for network in await cluster_networks(context.cluster, (await fetch(context, "service", consistent=True)).services):
        if network.name not in external_names or network.spec.external:
            continue
        if await ask_engine(context.place, methodcaller("network", network.name)):
            cluster_network_name = network_name(network.spec, manifest, network.stack)
            if cluster_network_name != network.name:
                context.out.show(
                    Note(f"external network {network.name} is the engine's, not the cluster's {cluster_network_name}")
                )
        else:
            replacements[network.name] = network.spec_for_stack(stack, manifest)
    return {name: _with_networks(service, replacements) for name, service in services.items()}


def _with_networks(service: ServiceSpec, replacements: Mapping[str, NetworkSpec]) -> ServiceSpec:
    task = service.task_template
    attachments = []
    for attachment in task.container_spec.networks:
        if attachment.network.external:
            network = replacements.get(attachment.network.name, attachment.network)
            attachment = attrs.evolve(attachment, network=network)
        attachments.append(attachment)
    container = attrs.evolve(task.container_spec, networks=tuple(attachments))
    return attrs.evolve(service, task_template=attrs.evolve(task, container_spec=container))


async def find_network_problem(
    place: Place, services: Iterable[ServiceSpec], manifest: Manifest | None, stack: str = ""
) -> str:
    """Return an error if the services cannot join their networks as they are declared, or else "".

    `manifest` is None if the cluster has no networks, as after `down`. Only the external networks are looked up then.
    """
    networks = {}
    with_mac_address = {}
    for service in services:
        if not service.task_template.is_container:
            continue
        attachments = service.task_template.container_spec.attachments
        for attachment in attachments:
            network = attachment.network
            if manifest or network.external:
                networks[network.key, network.name] = network
            if attachment.mac_address and replicas_of(service.mode) != 0:
                with_mac_address[service.name] = attachments
    if not networks and not with_mac_address:
        return ""
    try:
        async with contextlib.aclosing(Engine(find_engine(place.environment))) as engine:
            for network in networks.values():
                await find_network(engine, network, manifest, stack)
            for name, attachments in with_mac_address.items():
                await enable_mac_addresses(engine, name, attachments)
    except NoEngine, EngineAway:
        pass  # each task reports an unreachable engine and repeats the check later
    except EngineRefused as error:
        return str(error)
    return ""
