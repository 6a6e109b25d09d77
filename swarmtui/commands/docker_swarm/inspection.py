"""`service inspect` and `node inspect` on a Docker swarm: Docker's own JSON, with environment values hidden."""

from typing import Any

import attrs

from swarmtui.commands.cluster.query.listing_options import look_up_all, report_missing
from swarmtui.commands.cluster.query.listings import manager_status
from swarmtui.commands.cluster.query.pretty import pretty_node, pretty_service
from swarmtui.commands.cluster.query.targets import find_node, find_service, resolve_node
from swarmtui.commands.docker_swarm.reader import read_view
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Inspection
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.specs import read_service_spec
from swarmtui.objects.records import Node, Service
from swarmtui.objects.specs import ServiceSpec


async def inspect_services(context: Context, arguments: Arguments) -> None:
    known = await context.swarm.services()
    services, missing = look_up_all(arguments.get_texts("services"), lambda word: find_service(word, known))
    objects = [await context.swarm.get(f"/services/{service.id}", {"insertDefaults": "true"}) for service in services]
    pretty = (
        pretty_service(attrs.evolve(service, spec=_pretty_spec(raw["Spec"], service)), on_docker=True)
        for service, raw in zip(services, objects, strict=True)
    )
    context.out.show(Inspection(objects, "\n\n".join(pretty) if arguments.get_flag("pretty") else ""))
    report_missing(context.out, missing)


def _pretty_spec(raw: dict[str, Any], record: Service) -> ServiceSpec:
    """Return the spec for --pretty, with the network names and assigned ports from `record`.

    A missing stop signal stays empty, because Docker then uses the image's stop signal, which is unknown here.
    """
    spec = read_service_spec(raw)
    signal = JsonFields(raw)["TaskTemplate"]["ContainerSpec"].text("StopSignal")
    networks = record.spec.task_template.container_spec.networks
    container = attrs.evolve(spec.task_template.container_spec, stop_signal=signal, networks=networks)
    template = attrs.evolve(spec.task_template, container_spec=container)
    return attrs.evolve(spec, task_template=template, endpoint_spec=record.spec.endpoint_spec)


async def inspect_nodes(context: Context, arguments: Arguments) -> None:
    view = await read_view(context.swarm, tasks=False)

    def find(word: str) -> Node:
        return find_node(context.swarm.node_id if word == "self" else resolve_node(word, view).id, view.nodes)

    nodes, missing = look_up_all(arguments.get_texts("nodes"), find)
    objects = [await context.swarm.get(f"/nodes/{node.id}") for node in nodes]
    pretty = (pretty_node(node, manager_status(node, view.status)) for node in nodes)
    context.out.show(Inspection(objects, "\n\n".join(pretty) if arguments.get_flag("pretty") else ""))
    report_missing(context.out, missing)
