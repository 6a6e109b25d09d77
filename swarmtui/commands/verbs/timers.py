"""`pace` and `timeout`: slow down the nodes' timers, or make election timers expire."""

from contextlib import suppress

import trio

from swarmtui.commands.cluster.query.targets import resolve_node
from swarmtui.commands.cluster.query.views import fetch_view
from swarmtui.commands.framework.command import Arguments, Command, Completes, Risk, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.output import Line
from swarmtui.commands.verbs.faults import FOR
from swarmtui.objects.faults.fault_kinds import FaultKind
from swarmtui.objects.faults.slow_motion import PACE_MAX
from swarmtui.wire.node_calls import ExpireTimer

PACE_STEPS = {"slower": 1, "faster": -1}
STOP = "stop"


def parse_pace(text: str) -> float | str:
    """Return the factor by which to slow down, or one of the words `slower`, `faster` and `stop`."""
    if text in (*PACE_STEPS, STOP):
        return text
    with suppress(ValueError):
        pace = float(text.removesuffix("x"))
        if 1 <= pace <= PACE_MAX:
            return pace
    raise ValueError(
        f"invalid pace {text!r}: expected a number from 1 (full speed) to {PACE_MAX}, slower, faster or stop"
    )


FACTOR = positional("factor", required=False, reader=parse_pace)


async def run_pace(context: Context, arguments: Arguments) -> None:
    pace = arguments.get(FACTOR)
    for_s = arguments.get(FOR)
    host = context.cluster.host
    hold = context.stays_connected and for_s is None  # the pace lasts until the console disconnects
    if pace == STOP:
        text = await host.pace(stop=True, for_s=for_s, hold=hold)
    elif isinstance(pace, str):
        text = await host.pace(steps=PACE_STEPS[pace], for_s=for_s, hold=hold)
    elif pace is not None:
        text = await host.pace(pace, for_s=for_s, hold=hold)
    elif for_s is not None:
        raise WrongUsage("--for needs a pace, for example: swarmtui pace 20 --for 1m")
    else:
        report = await host.report()
        text = next((fault.text for fault in report.faults if fault.kind == FaultKind.PACE), "pace 1")
    context.out.show(Line(text, "Text"))


async def run_timeout(context: Context, arguments: Arguments) -> None:
    view = await fetch_view(context)  # also connects to every node, so that the timers expire at the same time
    names = list(dict.fromkeys(resolve_node(word, view).name for word in arguments.get_texts("nodes")))
    for node in view.status.nodes:
        if node.name in names and node.state not in ("follower", "candidate"):
            raise CommandFailed(
                f"{node.name} ({node.state}) has no election timer running; name followers or candidates"
            )
    async with trio.open_nursery() as nursery:
        for name in names:
            nursery.start_soon(context.cluster.ask, name, ExpireTimer())
    for name in names:
        context.out.show(Line(name))


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("pace",),
        summary="Run all nodes in slow motion",
        detail=f"Multiplies timers and delays by FACTOR: 1 (full speed) to {PACE_MAX}, `slower` or `faster`. Without "
        "FACTOR, shows the current pace. Slow motion counts as a fault, so undo and heal end it, but the console's "
        "key H does not. It lasts 10 minutes of real time unless --for is given; if set in the console, it lasts "
        "until you quit. `pace stop` stops all timers until the pace is changed again; messages still arrive.",
        parameters=(FOR, FACTOR),
        run=run_pace,
        risk=Risk.FAULT,
        undo="pace 1",
        examples=("pace 20", "pace 5 --for 30s", "pace stop"),
    ),
    Command(
        name=("timeout",),
        summary="Make managers' election timers expire simultaneously",
        detail="Managers that still hear from their leader refuse to vote. To cause a split vote, run pace 20, kill "
        "the leader, and time out all remaining managers.",
        parameters=(positional("nodes", repeated=True, completes=Completes.NODE, metavar="NODE"),),
        run=run_timeout,
        risk=Risk.CHANGE,
        examples=("timeout n2 n3",),
    ),
)
