"""`offer`, `ask` and `fill`: reads and writes for experiments with the replicated log."""

import math
from collections.abc import Awaitable, Callable

import trio

from swarmtui.client.errors import ClientError, Refused, Unknown
from swarmtui.commands.framework.command import Arguments, Command, Completes, Risk, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line
from swarmtui.commands.framework.request_log import UNSET, value_text
from swarmtui.commands.verbs.kv import KEY, STALE, read_request_label, requested_consistency
from swarmtui.objects.operations import Put, Transaction
from swarmtui.wire.node_calls import PROPOSAL_TIMEOUT_MAX_S, Fate, GetKey, GetStatus, Propose
from swarmtui.wire.rules import NO_QUORUM

RESPONSE_WAIT_S = 0.5  # how long to wait for a response; a leader without a quorum never sends one
RESPONSE_MAX_S = math.inf  # the node has its own timeout, which pauses while timers are stopped
FILL_MAX = 1000
FILL_KEY = "count"


async def run_offer(context: Context, arguments: Arguments) -> None:
    node = arguments.get_text("node")
    key = arguments.value(KEY)
    value = arguments.get_text("value").encode()

    async def write() -> str:
        call = Propose.of(Transaction((Put(key, value),)), timeout_s=PROPOSAL_TIMEOUT_MAX_S)
        with context.request_log.track("put", key, value, node=node):
            (outcome,) = (await context.cluster.ask(node, call, RESPONSE_MAX_S)).outcomes
            if outcome.fate is Fate.REFUSED:
                raise Refused(outcome.rule, outcome.reason)
            if outcome.fate is Fate.UNKNOWN:
                raise Unknown(outcome.reason)
        return "committed"

    await _send_request(context, node, write, "not acknowledged")


async def run_ask(context: Context, arguments: Arguments) -> None:
    node = arguments.get_text("node")
    key = arguments.value(KEY)

    async def read() -> str:
        with context.request_log.track(read_request_label(arguments), key, node=node) as request:
            response = await context.cluster.ask(node, GetKey(key, requested_consistency(arguments)), RESPONSE_MAX_S)
            if response.refused:
                raise Refused(NO_QUORUM, response.refused)
            record = next(iter(response.records), None)
            request.value_read = value_text(record)
        return f"{key} is {UNSET}" if record is None else f"{key} = {record.value.decode(errors='replace')}"

    await _send_request(context, node, read, "not answered")


async def _send_request(context: Context, node: str, request: Callable[[], Awaitable[str]], failure_text: str) -> None:
    """Send a request and print its result, or a notice if there is none after RESPONSE_WAIT_S.

    In a lesson the request then stays open, so that the lesson can show a late answer. `failure_text` is the phrase for
    a missing answer, such as "not acknowledged".
    """
    # The status request also opens the connection, so that connecting does not count against RESPONSE_WAIT_S.
    report = await context.cluster.ask(node, GetStatus())
    if not report.raft_role:
        raise CommandFailed(f"{node} is a worker; name a manager")
    text = f"sent to {node}; {failure_text} yet"
    finished = trio.Event()
    if report.raft_role != "leader" and not report.leader_id:
        text += f": {node} is not the leader and knows of none, so it can only wait for one"

    async def wait_for_response() -> None:
        nonlocal text
        try:
            text = await request()
        except ClientError as error:  # an expected result of the experiment, so a lesson must continue
            text = f"{failure_text} by {node}: {error}"
        finished.set()

    with trio.move_on_after(RESPONSE_WAIT_S):
        if context.request_log.nursery is None:
            await wait_for_response()
        else:
            context.request_log.nursery.start_soon(wait_for_response)
            await finished.wait()
    context.out.show(Line(text, "Text"))


def parse_count(text: str) -> int:
    if not text.isdecimal() or int(text) > FILL_MAX:
        raise ValueError(f"invalid count {text!r}: expected a whole number, at most {FILL_MAX}")
    return int(text)


COUNT = positional("count", f"Number of entries, at most {FILL_MAX}", reader=parse_count)


async def run_fill(context: Context, arguments: Arguments) -> None:
    count = arguments.value(COUNT)
    for number in range(1, count + 1):
        value = str(number).encode()
        with context.request_log.track("put", FILL_KEY, value):
            await context.cluster.kv.put(FILL_KEY, value)
    context.out.show(Line(f"wrote the key {FILL_KEY} {counted(count, 'time')}", "Text"))


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("offer",),
        summary="Send one write to one manager, without retrying",
        detail="Unlike kv put it does not look for the current leader, "
        "so it can give an entry to a leader that is cut off. "
        f"It prints what is known after {RESPONSE_WAIT_S} s. Exit code 0 means that the write was sent, "
        "not that it was committed.",
        parameters=(positional("node", completes=Completes.NODE), KEY, positional("value")),
        run=run_offer,
        risk=Risk.CHANGE,
        examples=("offer n1 colour red",),
    ),
    Command(
        name=("ask",),
        summary="Send one read to one manager, without retrying",
        detail="Unlike kv get it tries no other manager, so it shows how one that is cut off responds. "
        f"It prints what is known after {RESPONSE_WAIT_S} s. Exit code 0 means that the read was sent, "
        "not that it was answered.",
        parameters=(STALE, positional("node", completes=Completes.NODE), KEY),
        run=run_ask,
        examples=("ask n1 colour", "ask --stale n1 colour"),
    ),
    Command(
        name=("fill",),
        summary=f"Add log entries by overwriting the key '{FILL_KEY}' repeatedly",
        parameters=(COUNT,),
        run=run_fill,
        risk=Risk.CHANGE,
        examples=("fill 40",),
    ),
)
