"""`node promote | demote | rm` and `swarm join | leave`: change the cluster's membership.

The messages are Docker's. A command waits until the change is complete, or with `-d` only until it is committed. The
cluster then completes the change by itself, even across leader changes.
"""

from collections.abc import Callable

from swarmtui.commands.cluster.query.target_effects import demote_effect, node_removal_effect, promote_effect
from swarmtui.commands.cluster.query.targets import UnknownTarget, resolve_node
from swarmtui.commands.cluster.query.views import fetch_view
from swarmtui.commands.framework.command import YES, Arguments, Command, Completes, Risk, flag, option, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.docker_text import demoted_text, promoted_text
from swarmtui.commands.framework.effects import TargetView
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.for_each import for_each
from swarmtui.commands.framework.options.node import AVAILABILITY, ROLE_TIMEOUT, parse_address
from swarmtui.commands.framework.options.risk import ACCEPT_RISK
from swarmtui.commands.framework.options.service import enum_parser, parse_label
from swarmtui.commands.framework.output import Line, Note, Output
from swarmtui.objects.notations import check_name
from swarmtui.objects.records import Node
from swarmtui.objects.states import Availability, NodeRole
from swarmtui.util.errors import ExpectedError
lazy from swarmtui.client.cluster import Cluster
lazy from swarmtui.commands.docker_swarm import nodes

NODES = positional("nodes", repeated=True, completes=Completes.NODE, metavar="NODE")
DETACH = flag("-d --detach", "Return immediately; the change continues in the background")
JOIN_ROLE = option(
    "--role", "Role of the node (default worker)", metavar="manager|worker", reader=enum_parser(NodeRole)
)
LABEL = option("--label", "Set a node label", metavar="KEY=VALUE", repeated=True, reader=parse_label)


def _timeout_s(arguments: Arguments) -> float:
    """Return how long to wait for the change to complete. 0 means only until it is committed."""
    return 0.0 if arguments.get(DETACH) else arguments.value(ROLE_TIMEOUT)


def progress_printer(out: Output) -> Callable[[str], None]:
    return lambda text: out.show(Note(text, is_progress=True))


async def run_promote(context: Context, arguments: Arguments) -> None:
    view = await fetch_view(context, "node")

    async def promote(word: str) -> None:
        target = resolve_node(word, view)
        changed = await context.cluster.nodes.promote(
            target.id, timeout_s=_timeout_s(arguments), say=progress_printer(context.out)
        )
        context.out.show(Line(promoted_text(target.name, changed)))

    await for_each(context.out, arguments.repeated(NODES), promote)


async def run_demote(context: Context, arguments: Arguments) -> None:
    view = await fetch_view(context, "node")

    async def demote(word: str) -> None:
        target = resolve_node(word, view)
        changed = await context.cluster.nodes.demote(
            target.id, timeout_s=_timeout_s(arguments), say=progress_printer(context.out)
        )
        context.out.show(Line(demoted_text(target.name, changed)))

    await for_each(context.out, arguments.repeated(NODES), demote)


async def run_rm(context: Context, arguments: Arguments) -> None:
    view = await fetch_view(context, "node")

    async def remove(word: str) -> None:
        id, name = _resolve_for_removal(context.cluster, word, view)
        await context.cluster.nodes.remove(id, force=arguments.get_flag("force"), say=progress_printer(context.out))
        context.out.show(Line(name))

    await for_each(context.out, arguments.repeated(NODES), remove)


def _resolve_for_removal(cluster: Cluster, word: str, view: TargetView) -> tuple[str, str]:
    """Return a node's ID and name, even if an interrupted removal deleted its record but left its directory."""
    try:
        target = resolve_node(word, view)
    except UnknownTarget:
        entry = cluster.manifest.node(word)
        if entry is None:
            raise
        return entry.id, entry.name
    return target.id, target.name


async def run_join(context: Context, arguments: Arguments) -> None:
    role = arguments.get(JOIN_ROLE) or NodeRole.WORKER
    node: Node = await context.cluster.nodes.join(
        name=arguments.get_text("name"),
        role=role,
        availability=arguments.get(AVAILABILITY) or Availability.ACTIVE,
        labels=dict(arguments.repeated(LABEL)),
        address=arguments.get_text("address"),
        timeout_s=_timeout_s(arguments),
        say=progress_printer(context.out),
    )
    context.out.show(Line(f"{node.name} joined the swarm as a {role}."))


async def run_leave(context: Context, arguments: Arguments) -> None:
    view = await fetch_view(context, "node")
    force = arguments.get_flag("force")

    async def leave(word: str) -> None:
        target = resolve_node(word, view)
        node = await context.cluster.nodes.inspect(target.id)
        if NodeRole.MANAGER in (node.role, node.spec.role):
            if not force:
                raise CommandFailed(
                    f"{node.name} is a manager; demote it first with: swarmtui node demote {node.name}, or demote and "
                    f"remove it with: swarmtui swarm leave --force {node.name}"
                )
            await context.cluster.nodes.demote(node.id, say=progress_printer(context.out))
        await _try_graceful_stop(context, node.name)
        await context.cluster.nodes.remove(node.id, force=True)
        context.out.show(Line(f"{node.name} left the swarm."))

    await for_each(context.out, arguments.repeated(NODES), leave)


async def _try_graceful_stop(context: Context, name: str) -> None:
    """Try to stop a node gracefully, so that its tasks move before it is removed."""
    try:
        await context.cluster.host.power(name, "stop")
    except ExpectedError as error:
        context.out.show(Note(f"cannot stop {name} gracefully: {error}"))


def parse_node_name(text: str) -> str:
    return check_name(text, "node name")


# The handlers for --docker are imported only when they run.


async def run_docker_promote(context: Context, arguments: Arguments) -> None:
    await nodes.promote(context, arguments)


async def run_docker_demote(context: Context, arguments: Arguments) -> None:
    await nodes.demote(context, arguments)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("node", "promote"),
        summary="Promote nodes to managers",
        detail="Their tasks keep running, unless a constraint allows them only on workers.",
        parameters=(DETACH, ROLE_TIMEOUT, ACCEPT_RISK, YES, NODES),
        run=run_promote,
        on_docker=run_docker_promote,
        risk=Risk.CHANGE,
        undo="node demote NODE",
        effect=promote_effect,
    ),
    Command(
        name=("node", "demote"),
        summary="Demote managers to workers, unless quorum would be lost",
        detail="A leader transfers leadership first. The node deletes its log once its removal is final; if "
        "promoted again, it joins as a new Raft member.",
        parameters=(DETACH, ROLE_TIMEOUT, ACCEPT_RISK, YES, NODES),
        run=run_demote,
        on_docker=run_docker_demote,
        risk=Risk.CHANGE,
        undo="node promote NODE",
        effect=demote_effect,
    ),
    Command(
        name=("node", "rm"),
        summary="Remove down nodes from the swarm and from this machine",
        detail="With --force, also removes a worker that is ready, or a manager that is down (after demoting it).",
        parameters=(flag("-f --force", "Remove a node that is ready, or a manager that is down"), YES, NODES),
        run=run_rm,
        risk=Risk.DESTROYS,
        effect=node_removal_effect,
    ),
    Command(
        name=("swarm", "join"),
        summary="Create a node on this machine and join it to the swarm",
        detail="A manager joins as a learner and becomes a voter once it has caught up. No token is needed: anyone "
        "with access to the cluster's directory can add nodes.",
        parameters=(
            JOIN_ROLE,
            option("--name", "Node name (default: the next of n1, n2 …)", metavar="NAME", reader=parse_node_name),
            AVAILABILITY,
            LABEL,
            option("--address", "Listen address (default: a free port)", metavar="HOST:PORT", reader=parse_address),
            DETACH,
            ROLE_TIMEOUT,
        ),
        run=run_join,
        risk=Risk.CHANGE,
        undo="swarm leave NODE",
        examples=("swarm join --role manager --name n8 --label zone=b",),
    ),
    Command(
        name=("swarm", "leave"),
        summary="Stop nodes gracefully and remove them from the swarm",
        parameters=(flag("-f --force", "Allow a manager to leave by demoting it first"), YES, NODES),
        run=run_leave,
        risk=Risk.DESTROYS,
        effect=node_removal_effect,
    ),
)
