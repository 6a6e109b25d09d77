"""Injects network faults and heals faults: `partition`, `cut`, `link`, `heal` and `undo`."""

from __future__ import annotations

from collections.abc import Sequence

from swarmtui.commands.framework.command import (
    YES,
    Arguments,
    Command,
    Completes,
    Context,
    Risk,
    flag,
    option,
    positional,
)
from swarmtui.commands.framework.effects import Effect, View, cutting, splitting
from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.commands.framework.output import Line
from swarmtui.commands.query.quorum_advice import only_way
from swarmtui.commands.query.targets import (
    resolve_node,
)
from swarmtui.commands.query.views import fetch_view
from swarmtui.objects.quantities import parse_duration_s
from swarmtui.parsing.tables import nearest
from swarmtui.wire.node_calls import DELAY_MS_MAX

LINK_WORDS = ("delay", "jitter", "loss")
SIDES = "/"  # between the groups of a partition


def _positive(text: str) -> float:
    seconds = parse_duration_s(text)
    if seconds <= 0:
        raise ValueError(f"duration {text!r} must be greater than zero")
    return seconds


FOR = option(
    "--for", "Undo automatically after this duration", metavar="DURATION", name="for_s", reader=_positive
)  # ----------------------------------------------------------------------------------------------------------------- links


def groups_of(words: Sequence[str], view: View) -> list[tuple[str, ...]]:
    """`A B / C D E` as groups of node names."""
    groups: list[list[str]] = [[]]
    for word in words:
        if word == SIDES:
            groups.append([])
        else:
            groups[-1].append(resolve_node(word, view).name)
    if not all(groups):
        raise WrongUsage("a group is empty; separate groups of nodes with /, for example: partition n1 n2 / n3 n4 n5")
    members = [name for group in groups for name in group]
    for name in members:
        if members.count(name) > 1:
            raise WrongUsage(f"{name} is named twice; a node can be in only one group")
    if len(groups) == 1 and len(members) == len(view.status.nodes):
        raise WrongUsage("all nodes are in the same group; leave out the nodes of the other side")
    return [tuple(group) for group in groups]


async def run_partition(context: Context, arguments: Arguments) -> None:
    view = await fetch_view(context)
    groups = groups_of(arguments.texts("nodes"), view)
    text = await context.cluster.host.partition(groups, for_s=arguments.get("for_s"))
    context.out.show(Line(text or " / ".join(" ".join(group) for group in groups), "Text"))


def partition_effect(view: View, arguments: Arguments) -> Effect:
    return splitting(view, groups_of(arguments.texts("nodes"), view))


async def run_cut(context: Context, arguments: Arguments) -> None:
    view = await fetch_view(context)
    source, target = _ends(arguments, view)
    one_way = arguments.flag("one_way")
    await context.cluster.host.link(source, target, one_way=one_way, cut=True, for_s=arguments.get("for_s"))
    context.out.show(Line(f"{source} {'->' if one_way else '<->'} {target}", "Text"))


def cut_effect(view: View, arguments: Arguments) -> Effect:
    return cutting(view, [_ends(arguments, view)])


def _ends(arguments: Arguments, view: View) -> tuple[str, str]:
    source = resolve_node(arguments.text("source"), view).name
    target = resolve_node(arguments.text("target"), view).name
    if source == target:
        raise WrongUsage(f"a link needs two different nodes; both are {source}")
    return source, target


def parse_link_word(text: str) -> tuple[str, float]:
    """`delay=200ms`, `jitter=50ms`, `loss=10%`: milliseconds, or a share from 0 to 1."""
    key, equals, value = text.partition("=")
    if not equals or key not in LINK_WORDS:
        raise ValueError(f"unknown link setting {text!r}; {nearest(key, [f'{word}=' for word in LINK_WORDS])}")
    if key == "loss":
        return "loss", _share(value)
    milliseconds = parse_duration_s(value) * 1000
    if milliseconds > DELAY_MS_MAX:
        raise ValueError(f"{text!r}: at most {DELAY_MS_MAX / 1000:g}s")
    return f"{key}_ms", milliseconds


def _share(text: str) -> float:
    try:
        share = float(text.removesuffix("%")) / (100 if text.endswith("%") else 1)
    except ValueError:
        share = -1.0
    if not 0 <= share <= 1:
        raise ValueError(f"invalid loss {text!r}: expected 0% to 100%")
    return share


async def run_link(context: Context, arguments: Arguments) -> None:
    view = await fetch_view(context)
    source, target = _ends(arguments, view)
    amounts: dict[str, float] = dict(arguments.values["amounts"])
    one_way = arguments.flag("one_way")
    await context.cluster.host.link(
        source,
        target,
        one_way=one_way,
        delay_ms=amounts.get("delay_ms", 0.0),
        jitter_ms=amounts.get("jitter_ms", 0.0),
        loss=amounts.get("loss", 0.0),
        for_s=arguments.get("for_s"),
    )
    context.out.show(Line(f"{source} {'->' if one_way else '<->'} {target}", "Text"))


def link_effect(view: View, arguments: Arguments) -> Effect:
    """A link that loses everything is cut."""
    loses_all = dict(arguments.values["amounts"]).get("loss") == 1
    return cutting(view, [_ends(arguments, view)]) if loses_all else Effect()


# --------------------------------------------------------------------------------------------------------------- healing


async def run_heal(context: Context, arguments: Arguments) -> None:
    words = arguments.texts("nodes")
    names: list[str] = []
    if words:
        view = await fetch_view(context)
        names = [resolve_node(word, view).name for word in words]
    text = await context.cluster.host.heal(names) or "healed"
    healed, _, refused = text.partition("; ")
    if refused and (way := await only_way(context.cluster)):
        text = f"{healed}; {way}"
    context.out.show(Line(text, "Text"))


async def run_undo(context: Context, arguments: Arguments) -> None:
    context.out.show(Line(await context.cluster.host.undo() or "undone", "Text"))


ONE_WAY = flag("--one-way", "From A to B only")
NODES_OF_LINK = (
    positional("source", completes=Completes.NODE, metavar="A"),
    positional("target", completes=Completes.NODE, metavar="B"),
)

COMMANDS: tuple[Command, ...] = (
    Command(
        name=("partition",),
        summary="Split the network into isolated groups",
        detail="Unlisted nodes, and nodes that join later, belong to the last group. If you give only one group, "
        "the remaining nodes form a second.",
        parameters=(FOR, YES, positional("nodes", repeated=True, completes=Completes.NODE, metavar="NODE|/")),
        run=run_partition,
        risk=Risk.FAULT,
        undo="heal",
        effect=partition_effect,
        examples=("partition n1 n2 / n3 n4 n5", "partition leader --for 30s"),
    ),
    Command(
        name=("cut",),
        summary="Cut the link between two nodes",
        parameters=(ONE_WAY, FOR, YES, *NODES_OF_LINK),
        run=run_cut,
        risk=Risk.FAULT,
        undo="heal",
        effect=cut_effect,
    ),
    Command(
        name=("link",),
        summary="Make the link between two nodes slow or lossy",
        parameters=(
            ONE_WAY,
            FOR,
            YES,
            *NODES_OF_LINK,
            positional("amounts", repeated=True, reader=parse_link_word, metavar="delay=|jitter=|loss="),
        ),
        run=run_link,
        risk=Risk.FAULT,
        undo="heal",
        effect=link_effect,
        examples=("link n1 n2 delay=200ms jitter=50ms loss=10%",),
    ),
    Command(
        name=("heal",),
        summary="Undo all faults, or those of the given nodes",
        parameters=(positional("nodes", required=False, repeated=True, completes=Completes.NODE, metavar="NODE"),),
        run=run_heal,
        risk=Risk.CHANGE,
    ),
    Command(
        name=("undo",),
        summary="Undo the last fault",
        run=run_undo,
        risk=Risk.CHANGE,
    ),
)
