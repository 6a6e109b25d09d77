"""`offer` and `fill`: writes for experiments with the replicated log."""

from __future__ import annotations

from contextlib import suppress

import trio

from swarmtui.client.errors import Unknown
from swarmtui.commands.framework.command import Arguments, Command, Completes, Context, Risk, positional
from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line
from swarmtui.commands.verbs.kv import KEY
from swarmtui.objects.operations import Put, Transaction
from swarmtui.wire.node_calls import Fate, GetStatus, Propose

OFFER_S = 0.5  # for the answer, which a leader without a majority never gives
FILL_MAX = 1000
FILL_KEY = "count"


async def run_offer(context: Context, arguments: Arguments) -> None:
    node = arguments.text("node")
    # This also opens the connection, which on a busy machine may take longer than OFFER_S.
    if not (await context.cluster.ask(node, GetStatus())).raft_role:
        raise CommandFailed(f"{node} is a worker; name a manager")
    write = Transaction((Put(arguments.text("key"), arguments.text("value").encode()),))
    text = f"sent to {node}; not acknowledged yet"
    with trio.move_on_after(OFFER_S), suppress(Unknown):
        (outcome,) = (await context.cluster.ask(node, Propose.of(write))).outcomes
        # A refusal is a result of the experiment, so a lesson can show one and continue.
        text = "committed" if outcome.fate is Fate.DONE else f"not acknowledged by {node}: {outcome.reason}"
    context.out.show(Line(text, "Text"))


def parse_count(text: str) -> int:
    if not text.isdecimal() or int(text) > FILL_MAX:
        raise ValueError(f"invalid count {text!r}: expected a whole number, at most {FILL_MAX}")
    return int(text)


async def run_fill(context: Context, arguments: Arguments) -> None:
    count = arguments.get("count")
    for number in range(1, count + 1):
        await context.cluster.kv.put(FILL_KEY, str(number).encode())
    context.out.show(Line(f"wrote the key {FILL_KEY} {counted(count, 'time')}", "Text"))


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("offer",),
        summary="Send one write to one manager, without retrying",
        detail="Unlike kv put it does not look for the current leader, so it can give an entry to a leader that is cut off. "
        f"It prints what is known after {OFFER_S} s. Exit code 0 means that the write was sent, not that it was committed.",
        parameters=(positional("node", completes=Completes.NODE), KEY, positional("value")),
        run=run_offer,
        risk=Risk.CHANGE,
        examples=("offer n1 colour red",),
    ),
    Command(
        name=("fill",),
        summary=f"Add log entries by overwriting the key '{FILL_KEY}' repeatedly",
        parameters=(positional("count", f"Number of entries, at most {FILL_MAX}", reader=parse_count),),
        run=run_fill,
        risk=Risk.CHANGE,
        examples=("fill 40",),
    ),
)
