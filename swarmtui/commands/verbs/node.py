"""`node ls | inspect | ps | update`, and the shortcuts `drain` and `activate`."""

from collections.abc import Callable
from functools import partial

import attrs
from msgspec.structs import replace

from swarmtui.client.changes import change_spec
from swarmtui.commands.cluster.query.drain_losses import drain_warnings
from swarmtui.commands.cluster.query.filters import NODE_FILTERS, apply_filters
from swarmtui.commands.cluster.query.inspect_json import manager_fields, to_api_json
from swarmtui.commands.cluster.query.listing_options import (
    CONSISTENT,
    FILTER,
    INSPECT_FORMAT,
    NO_RESOLVE,
    NO_TRUNC,
    QUIET,
    look_up_all,
    report_missing,
    show_tasks,
)
from swarmtui.commands.cluster.query.listings import STALE, manager_status, node_listing
from swarmtui.commands.cluster.query.pretty import pretty_node
from swarmtui.commands.cluster.query.target_effects import drain_effect
from swarmtui.commands.cluster.query.targets import find_node, resolve_node
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch, fetch_for_listing, fetch_view
from swarmtui.commands.cluster.waiting import empty_nodes
from swarmtui.commands.framework.command import YES, Arguments, Command, Completes, Risk, flag, positional
from swarmtui.commands.framework.concurrently import gather
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.effects import (
    PredictedEffect,
    TargetView,
    predict_demotion,
    predict_drain,
    predict_promotion,
)
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.for_each import for_each
from swarmtui.commands.framework.options.node import (
    ADDRESS,
    AVAILABILITY,
    DRAIN_DETACH,
    DRAIN_ORDER,
    DRAIN_TIMEOUT,
    LABEL_ADD,
    LABEL_RM,
    ROLE,
)
from swarmtui.commands.framework.options.risk import ACCEPT_RISK
from swarmtui.commands.framework.output import Inspection, Line, Note
from swarmtui.commands.verbs.members import progress_printer
from swarmtui.commands.verbs.rebalance import TABLES, wait_for_drain
from swarmtui.objects.records import Node
from swarmtui.objects.specs import NodeSpec, with_availability
from swarmtui.objects.states import Availability, NodeRole, UpdateOrder
lazy from swarmtui.commands.docker_swarm import inspection, nodes

SELF = "self"
NODE = positional("node", completes=Completes.NODE)
NODES = positional("nodes", repeated=True, completes=Completes.NODE, metavar="NODE")


async def run_ls(context: Context, arguments: Arguments) -> None:
    async def fetch_tables() -> TableSnapshot:
        return await fetch_for_listing(context, arguments, "node")

    tables, status = await gather(fetch_tables, context.state.status)
    nodes = apply_filters(tables.nodes, arguments.repeated(FILTER), NODE_FILTERS)
    context.out.show(node_listing(nodes, status, tables.row_format(context, arguments), tables.responder_id))


async def run_inspect(context: Context, arguments: Arguments) -> None:
    async def fetch_tables() -> TableSnapshot:
        return await fetch_for_listing(context, arguments, "node")

    tables, status = await gather(fetch_tables, context.state.status)
    view = TargetView(status, tables.nodes)
    nodes, missing = look_up_all(
        arguments.repeated(NODES), lambda word: find_node(_resolve_node_id(word, tables, view), tables.nodes)
    )
    objects = []
    pretty_texts = []
    for node in nodes:
        reachability = manager_status(node, status)
        objects.append({**to_api_json(node), **manager_fields(node, reachability), **(STALE if tables.stale else {})})
        pretty_texts.append(pretty_node(node, reachability))
    context.out.show(Inspection(objects, "\n\n".join(pretty_texts) if arguments.get_flag("pretty") else ""))
    report_missing(context.out, missing)


def _resolve_node_id(word: str, tables: TableSnapshot, view: TargetView) -> str:
    """Resolve a node argument to an ID. Docker's `self` means the manager that responded."""
    return tables.responder_id if word == SELF and tables.responder_id else resolve_node(word, view).id


async def run_ps(context: Context, arguments: Arguments) -> None:
    """List tasks by node. The default is all nodes, not Docker's `self`, because the CLI runs on no node."""
    tables = await fetch_for_listing(context, arguments, "task", "node")
    view = TargetView(await context.state.status(), tables.nodes)
    ids = {_resolve_node_id(word, tables, view) for word in arguments.get_texts("nodes")}
    await show_tasks(context, arguments, tables, [task for task in tables.tasks if task.node_id in ids or not ids])


async def run_update(context: Context, arguments: Arguments) -> None:
    word = arguments.value(NODE)
    if arguments.get(ADDRESS) is not None:
        await _change_address(context, word, arguments.get_text("address"))
        if not any(arguments.by_name(parameter.name) for parameter in (AVAILABILITY, LABEL_ADD, LABEL_RM, ROLE)):
            context.out.show(Line(word))
            return
    tables = await fetch(context, "node")
    node = find_node(word, tables.nodes)
    if (role := arguments.get(ROLE)) is not None:
        change = context.cluster.nodes.promote if role is NodeRole.MANAGER else context.cluster.nodes.demote
        await change(node.id, say=progress_printer(context.out))
        node = await context.cluster.nodes.inspect(node.id)
    losses = []
    if arguments.get(AVAILABILITY) is Availability.DRAIN:
        losses = await drain_warnings(context, node.id)
    await change_node(context, node, lambda spec: _updated_spec(spec, arguments))
    context.out.show(Line(word))
    for loss in losses:
        context.out.show(Note(str(loss)))


async def _change_address(context: Context, word: str, address: str) -> None:
    """Change a node's address. This needs no quorum, so it also works when the managers' ports are taken."""
    entry = context.cluster.manifest.node(word)
    if entry is not None:
        name = entry.name
    else:
        tables = await fetch(context, "node")
        name = find_node(word, tables.nodes).name
    new_address = await context.cluster.nodes.move(name, address)
    context.out.show(Note(f"{name} will listen on {new_address} once it is started: swarmtui start {name}"))


def _updated_spec(spec: NodeSpec, arguments: Arguments) -> NodeSpec:
    labels = dict(spec.labels)
    for key in arguments.repeated(LABEL_RM):
        if key not in labels:
            raise CommandFailed(f"key {key!r} doesn't exist in node's labels")
        del labels[key]
    labels |= dict(arguments.repeated(LABEL_ADD))
    if availability := arguments.get(AVAILABILITY):
        spec = with_availability(spec, availability)
    return attrs.evolve(spec, labels=labels)


async def change_node(context: Context, node: Node, change: Callable[[NodeSpec], NodeSpec]) -> None:
    """Apply `change` to a node's spec. Fails if another client has changed the same field since the node was read."""
    written = await change_spec(context.cluster, node, change, lambda node, spec: attrs.evolve(node, spec=spec))
    if written.spec == node.spec:
        await fetch(context, "node", consistent=True)  # nothing was written, so check for a quorum


def node_update_effect(view: TargetView, arguments: Arguments) -> PredictedEffect:
    """Predict the effect of `node update`, which may drain the node. A risky change of role takes precedence."""
    names = {resolve_node(arguments.value(NODE), view).name}
    role_change = PredictedEffect()
    if (role := arguments.get(ROLE)) is not None:
        role_change = predict_demotion(view, names) if role is NodeRole.WORKER else predict_promotion(view, names)
    drain = predict_drain(view, names) if arguments.get(AVAILABILITY) is Availability.DRAIN else PredictedEffect()
    return role_change if role_change.needs_confirmation else drain


async def run_drain(context: Context, arguments: Arguments) -> None:
    starts_first = arguments.get(DRAIN_ORDER) is UpdateOrder.START_FIRST
    if not starts_first and not empty_nodes.asks_to_wait(arguments):
        await _set_availability(context, arguments, Availability.DRAIN)
        empty_nodes.warn_of_unused_timeout(context.out, arguments)
        return
    read = partial(fetch, context, *TABLES)
    before = await read()
    node_ids = await _set_availability(context, arguments, Availability.DRAIN)
    if starts_first:
        await wait_for_drain(context, arguments, before, node_ids)
        return
    nodes = empty_nodes.EmptyingNodes(node_ids, before, stops_jobs=True)
    empty_nodes.warn_of_down_nodes(context.out, nodes)
    await empty_nodes.wait_until_empty(context, nodes, read, empty_nodes.drain_timeout_s(arguments))


async def run_activate(context: Context, arguments: Arguments) -> None:
    await _set_availability(context, arguments, Availability.ACTIVE)


async def _set_availability(context: Context, arguments: Arguments, availability: Availability) -> list[str]:
    """Set the availability of the nodes that the arguments name, and return their IDs."""
    view = await fetch_view(context, "node")
    order = arguments.if_declared(DRAIN_ORDER) or UpdateOrder.STOP_FIRST
    stops_tasks = availability is Availability.DRAIN and order is UpdateOrder.STOP_FIRST
    node_ids: list[str] = []

    async def change(word: str) -> None:
        node = find_node(resolve_node(word, view).id, view.nodes)
        losses = []
        if stops_tasks:
            losses = await drain_warnings(context, node.id)
        await change_node(context, node, lambda spec: with_availability(spec, availability, order))
        node_ids.append(node.id)
        context.out.show(Line(node.name))
        for loss in losses:
            context.out.show(Note(str(loss)))

    await for_each(context.out, arguments.repeated(NODES), change)
    return node_ids


# The handlers for --docker are imported only when they run.


async def run_docker_inspect(context: Context, arguments: Arguments) -> None:
    await inspection.inspect_nodes(context, arguments)


async def run_docker_update(context: Context, arguments: Arguments) -> None:
    await nodes.update(context, arguments)


async def run_docker_drain(context: Context, arguments: Arguments) -> None:
    await nodes.drain(context, arguments)


async def run_docker_activate(context: Context, arguments: Arguments) -> None:
    await nodes.activate(context, arguments)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("node", "ls"),
        summary="List nodes",
        parameters=(FILTER, QUIET, CONSISTENT),
        run=run_ls,
        on_docker=run_ls,
        brief=True,
    ),
    Command(
        name=("node", "inspect"),
        summary="Show detailed information on one or more nodes",
        detail="`self` is the responding manager, which `node ls` marks with an asterisk.",
        parameters=(flag("--pretty", "Print readable text instead of JSON"), INSPECT_FORMAT, CONSISTENT, NODES),
        run=run_inspect,
        on_docker=run_docker_inspect,
        brief=True,
    ),
    Command(
        name=("node", "ps"),
        summary="List the tasks on one or more nodes (default: all)",
        parameters=(FILTER, QUIET, NO_TRUNC, NO_RESOLVE, CONSISTENT, replace(NODES, required=False)),
        run=run_ps,
        on_docker=run_ps,
        brief=True,
    ),
    Command(
        name=("node", "update"),
        summary="Change a node's availability, labels, role or address",
        parameters=(AVAILABILITY, LABEL_ADD, LABEL_RM, ROLE, ADDRESS, ACCEPT_RISK, YES, NODE),
        run=run_update,
        on_docker=run_docker_update,
        risk=Risk.CHANGE,
        undo="node update with the previous values",
        effect=node_update_effect,
    ),
    Command(
        name=("drain",),
        summary="Drain nodes, replacing their tasks on other nodes",
        detail="A drained node gets no new tasks. As in Docker, tasks stop before their replacements start, and the "
        "command returns immediately. With --detach=false, it waits until the nodes are empty. With --order "
        "start-first, each task runs until its replacement is healthy, and the command waits by default.",
        parameters=(DRAIN_ORDER, DRAIN_DETACH, DRAIN_TIMEOUT, ACCEPT_RISK, YES, NODES),
        examples=("drain n3", "drain --detach=false n3", "drain --order start-first n3"),
        run=run_drain,
        on_docker=run_docker_drain,
        risk=Risk.CHANGE,
        undo="activate NODE",
        effect=drain_effect,
    ),
    Command(
        name=("activate",),
        summary="Make nodes available for tasks again",
        parameters=(ACCEPT_RISK, YES, NODES),
        run=run_activate,
        on_docker=run_docker_activate,
        risk=Risk.CHANGE,
        undo="drain NODE",
    ),
)
