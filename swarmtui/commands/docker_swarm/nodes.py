"""`drain`, `activate` and `node promote | demote | update` on a Docker swarm."""

from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial
from http import HTTPStatus

import attrs
import msgspec
import trio

from swarmtui.commands.cluster.query.drain_losses import drain_warnings
from swarmtui.commands.cluster.query.targets import find_node, resolve_node
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.cluster.waiting import empty_nodes
from swarmtui.commands.docker_swarm.confirmation import confirm
from swarmtui.commands.docker_swarm.hazards import review_hazards
from swarmtui.commands.docker_swarm.moves import (
    describe_waits_for_volumes,
    no_room_warnings,
    node_change_warnings,
    running_job_warnings,
    without_jobs_on,
)
from swarmtui.commands.docker_swarm.node_pins import NodePins, plan_node_pins
from swarmtui.commands.docker_swarm.patching import with_labels, write_change
from swarmtui.commands.docker_swarm.reader import read_view
from swarmtui.commands.docker_swarm.waiting import retry_through_outages, wait_until
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.docker_text import demoted_text, promoted_text
from swarmtui.commands.framework.effects import (
    TargetView,
    predict_demotion,
    predict_drain,
    predict_node_loss,
    predict_promotion,
)
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.for_each import for_each
from swarmtui.commands.framework.options import node as node_options
from swarmtui.commands.framework.output import Line, Note
from swarmtui.docker_swarm.changes import SwarmChange, begin_change
from swarmtui.docker_swarm.client import filters
from swarmtui.docker_swarm.errors import ChangeUnconfirmed, SwarmRefused
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.records import read_task
from swarmtui.docker_swarm.spec_fields import Field
from swarmtui.docker_swarm.specs import read_node_spec
from swarmtui.objects.records import Node, Service
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import Availability, NodeRole, NodeState, UpdateOrder

ROLE = ("Role",)
AVAILABILITY = ("Availability",)
ROLE_TIMEOUT_S = 30.0  # for `node update`, which has no --timeout

# The new values for fields of a node's spec.
Values = Mapping[Field, str]


async def drain(context: Context, arguments: Arguments) -> None:
    if arguments.get(node_options.DRAIN_ORDER) is UpdateOrder.START_FIRST:
        raise CommandFailed(
            "--order start-first is not available on a Docker swarm, where a drain stops tasks first; "
            "to keep a service up, first give it a task on another node, with: swarmtui service scale SERVICE=2"
        )
    values: Values = {AVAILABILITY: Availability.DRAIN}
    if not empty_nodes.asks_to_wait(arguments):
        await _change_nodes(context, arguments, "drain", values)
        empty_nodes.warn_of_unused_timeout(context.out, arguments)
        return
    before = await fetch(context, "node", "service", "task")
    node_ids = await _change_nodes(context, arguments, "drain", values)
    nodes = empty_nodes.EmptyingNodes(node_ids, before, stops_jobs=False)
    empty_nodes.warn_of_down_nodes(context.out, nodes)
    read = partial(_read_with_leftover_tasks, context, node_ids)
    timeout_s = empty_nodes.drain_timeout_s(arguments)
    await retry_through_outages(context, partial(empty_nodes.wait_until_empty, context, nodes, read, timeout_s))


async def _read_with_leftover_tasks(context: Context, node_ids: Collection[str]) -> TableSnapshot:
    """Read the swarm, with the tasks that removed services still have on these nodes. A snapshot leaves those out."""
    tables = await fetch(context, "node", "service", "task")
    known_ids = {service.id for service in tables.services}
    listed_ids = sorted(tables.node_names.keys() & node_ids)  # Docker rejects a filter for a removed node
    listing = await context.swarm.get("/tasks", filters(node=listed_ids)) if listed_ids else ()
    leftovers = []
    for fields in map(JsonFields, listing or ()):
        service_id = fields.text("ServiceID")
        if service_id and service_id not in known_ids:
            # Docker names such a task after its service's ID too.
            leftovers.append(read_task(fields, Service(id=service_id, spec=ServiceSpec(service_id))))
    return msgspec.structs.replace(tables, tasks=(*tables.tasks, *leftovers))


async def activate(context: Context, arguments: Arguments) -> None:
    await _change_nodes(context, arguments, "activate", {AVAILABILITY: Availability.ACTIVE})


async def promote(context: Context, arguments: Arguments) -> None:
    await _change_nodes(context, arguments, "promote", {ROLE: NodeRole.MANAGER}, promoted_text)


async def demote(context: Context, arguments: Arguments) -> None:
    await _change_nodes(context, arguments, "demote", {ROLE: NodeRole.WORKER}, demoted_text)


async def update(context: Context, arguments: Arguments) -> None:
    if arguments.get(node_options.ADDRESS) is not None:
        raise CommandFailed(
            "--address is not available on a Docker swarm; on that node, run docker swarm leave, "
            "and then docker swarm join with --advertise-addr"
        )
    option_values = {ROLE: arguments.get(node_options.ROLE), AVAILABILITY: arguments.get(node_options.AVAILABILITY)}
    values: Values = {field: value for field, value in option_values.items() if value}
    await _change_nodes(context, arguments, "update", values)


async def _change_nodes(
    context: Context,
    arguments: Arguments,
    verb: str,
    values: Values,
    format_result: Callable[[str, bool], str] = lambda name, changed: name,
) -> list[str]:
    """Set `values` on the nodes that the arguments name, after one confirmation for all of them. Return their IDs.

    `verb` names the action in the prompt. `format_result` gets each node's name and whether the node had to be changed.
    """
    view = await read_view(context.swarm, tasks=False)
    words: tuple[str, ...] = arguments.if_declared("nodes") or (str(arguments.if_declared("node")),)
    nodes = [resolve_node(word, view) for word in words]
    changes = {}
    # Change the node that we are connected to last, because once demoted it accepts no more changes.
    for node in sorted(nodes, key=lambda node: node.id == context.swarm.node_id):
        change = await begin_change(context.swarm, Node.TABLE, node.id, node.name)
        changes[node.name] = with_labels(change.with_values(values), arguments)
    names = [name for name, change in changes.items() if change.is_needed]
    losses = []
    if values.get(AVAILABILITY) is Availability.DRAIN:
        for node in nodes:
            losses += await drain_warnings(context, node.id)
    if names:
        _check_role_change(values, names, view)
        details = [f"{name}: {line}" for name in names for line in changes[name].describe()]
        details += [loss.problem for loss in losses]  # these are always printed at the end
        warnings = []
        if values.get(ROLE) is NodeRole.WORKER and context.swarm.named_manager_ids <= {node.id for node in nodes}:
            warnings.append(
                f"the context {context.swarm.context} will stop working, because it points to a demoted node"
            )
        changed_nodes = [_node_after(changes[name], view) for name in names]
        pins = await plan_node_pins(context.swarm, changed_nodes)
        warnings += review_hazards(context, arguments, pins.findings.hazards)
        warnings += pins.findings.warnings
        await confirm(
            context,
            arguments,
            f"{verb} {', '.join(names)}",
            details,
            warnings=warnings,
            effects=partial(_describe_effects, values, changed_nodes, pins),
            quorum_effect=partial(_describe_role_change, values, names),
        )
        await pins.write(context)

    async def change_node(name: str) -> None:
        change = changes[name]
        if change.is_needed:
            await write_change(context, change)
        if ROLE in values and not arguments.if_declared("detach"):
            timeout_s = arguments.if_declared(node_options.ROLE_TIMEOUT)
            if timeout_s is None:
                timeout_s = ROLE_TIMEOUT_S
            await _wait_for_role(context, change, timeout_s)
        context.out.show(Line(format_result(name, change.is_needed)))

    await for_each(context.out, list(changes), change_node)
    for loss in losses:
        context.out.show(Note(str(loss)))
    return [node.id for node in nodes]


def _check_role_change(values: Values, names: Sequence[str], view: TargetView) -> None:
    """Raise CommandFailed if a demotion would lose the quorum, or if a worker to promote is not ready."""
    role = values.get(ROLE)
    if role is NodeRole.WORKER:
        effect = predict_demotion(view, names)
        if effect.loses_quorum:
            raise CommandFailed(f"cannot demote {', '.join(names)}: {effect.text}")
    elif role is NodeRole.MANAGER:
        for node in view.nodes:
            if node.name in names and node.role is NodeRole.WORKER and node.status.state is not NodeState.READY:
                raise CommandFailed(f"cannot promote {node.name} while its status is {node.status.state}")


def _node_after(change: SwarmChange, view: TargetView) -> Node:
    """Return the node as it will be after the change."""
    node = find_node(change.seen["ID"], view.nodes)
    spec = read_node_spec(msgspec.to_builtins(change.new_spec))
    return attrs.evolve(node, spec=attrs.evolve(spec, name=node.name), role=spec.role)


def _describe_effects(values: Values, changed_nodes: Sequence[Node], pins: NodePins, view: TargetView) -> list[str]:
    view = pins.applied_to(view)
    changed_nodes = pins.plan.labelled(changed_nodes)
    names = [node.name for node in changed_nodes]
    _check_role_change(values, names, view)  # a manager may have failed during the prompt
    lines = []
    if values.get(AVAILABILITY) is Availability.DRAIN:
        job_warnings = running_job_warnings(names, view)
        view = without_jobs_on(names, view)
        lines = [*_drain_effects(view, names), *job_warnings]
    return [*lines, *node_change_warnings(changed_nodes, view)]


def _describe_role_change(values: Values, names: Sequence[str], view: TargetView) -> str:
    if ROLE not in values:
        return ""
    predict = predict_promotion if values[ROLE] is NodeRole.MANAGER else predict_demotion
    return predict(view, names).text


def _drain_effects(view: TargetView, names: Sequence[str]) -> list[str]:
    waiting = dict(describe_waits_for_volumes(names, view))
    view = attrs.evolve(view, services=tuple(service for service in view.services if service.name not in waiting))
    stranded = predict_drain(view, names)
    moved = sorted(set(predict_node_loss(view, names).last_replicas).difference(stranded.last_replicas))
    down = f"{', '.join(moved)} will be down until a task has started on another node" if moved else ""
    return [*waiting.values(), stranded.text, down, *no_room_warnings(names, view, stranded.last_replicas)]


async def _wait_for_role(context: Context, change: SwarmChange, timeout_s: float) -> None:
    """Wait until the node has its new role. Raises ChangeUnconfirmed after `timeout_s`, unless that is 0."""
    role = change.values[ROLE]

    async def has_role() -> bool:
        try:
            status = (await context.swarm.get(change.path)).get("ManagerStatus")
        except SwarmRefused as error:
            if error.status < HTTPStatus.INTERNAL_SERVER_ERROR:
                raise
            # During its demotion, a manager fails with various errors. The last one says that it is not a manager.
            is_own_demotion = role is NodeRole.WORKER and change.seen["ID"] == context.swarm.node_id
            return is_own_demotion and error.status == HTTPStatus.SERVICE_UNAVAILABLE
        if role is NodeRole.WORKER:
            return not status
        return bool(status and status["Reachability"] == "reachable")

    with trio.move_on_after(timeout_s) as limit:
        await wait_until(context, has_role)
    if limit.cancelled_caught and timeout_s:
        raise ChangeUnconfirmed(
            f"{change.name} is not a {role} yet, and Docker keeps trying; check with: swarmtui node ls"
        )
