"""Answers `docker node`."""

from http import HTTPStatus

import attrs

from swarmtui.client.status import ClusterStatus
from swarmtui.commands.cluster.query.filters import NODE_FILTERS, apply_filters
from swarmtui.commands.cluster.query.inspect_json import manager_fields
from swarmtui.commands.cluster.query.listings import manager_status
from swarmtui.commands.docker_api.fields import NODE, split_known_fields
from swarmtui.commands.docker_api.reads import check_version, find_object, read_tables, versioned_json
from swarmtui.commands.framework.context import Context
from swarmtui.docker_swarm.api_messages import ApiError, HttpRequest, Json, Response
from swarmtui.docker_swarm.specs import read_node_spec
from swarmtui.objects.operations import Transaction, Update
from swarmtui.objects.records import Node
from swarmtui.objects.specs import NodeSpec, with_availability
from swarmtui.objects.states import NodeRole


async def list_all(context: Context, request: HttpRequest) -> Response:
    nodes = apply_filters((await read_tables(context, "node")).nodes, request.filters(), NODE_FILTERS)
    status = await context.cluster.status()
    return Response([_node_json(node, status) for node in nodes])


async def inspect(context: Context, request: HttpRequest) -> Response:
    return Response(_node_json(await _find_requested_node(context, request), await context.cluster.status()))


async def update(context: Context, request: HttpRequest) -> Response:
    node = await _find_requested_node(context, request)
    check_version(request, node)
    old_spec = node.spec
    posted = _posted_spec(request, node)
    if posted.role is not old_spec.role:  # change the role first, because that may be refused
        if posted.role is NodeRole.MANAGER:
            await context.cluster.nodes.promote(node.id)
        else:
            await context.cluster.nodes.demote(node.id)
        node = await _find_requested_node(context, request)
    spec = node.spec
    if posted.labels != old_spec.labels:
        spec = attrs.evolve(spec, labels=posted.labels)
    if posted.availability is not old_spec.availability:
        spec = with_availability(spec, posted.availability)
    if spec != node.spec:
        change = Update(attrs.evolve(node, spec=spec), spec_version=node.spec_version)
        await context.cluster.transact(Transaction((change,)))
    return Response()


async def remove(context: Context, request: HttpRequest) -> Response:
    node = await _find_requested_node(context, request)
    await context.cluster.nodes.remove(node.id, force=request.get_flag("force"))
    return Response()


def node_ip_address(node: Node) -> str:
    return node.status.address.rpartition(":")[0].strip("[]")


async def _find_requested_node(context: Context, request: HttpRequest) -> Node:
    return find_object("node", request.name, (await read_tables(context, "node")).nodes)


def _posted_spec(request: HttpRequest, node: Node) -> NodeSpec:
    fields, _ = split_known_fields(request.json(), NODE)
    if not {"Role", "Availability"} <= fields.keys():
        raise ApiError("a node's spec needs a Role and an Availability")
    if fields.get("Name", node.name) != node.name:
        raise ApiError("renaming nodes is not supported", HTTPStatus.NOT_IMPLEMENTED)
    try:
        return read_node_spec(fields, strict=True)
    except ValueError as error:
        raise ApiError(str(error)) from None


def _node_json(node: Node, status: ClusterStatus) -> Json:
    fields = versioned_json(node) | manager_fields(node, manager_status(node, status))
    fields["Status"]["Addr"] = node_ip_address(node)
    return fields
