"""`explain`: collects facts from the nodes and shows the explanation that `swarmtui.explain` builds."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial

import attrs
import trio

from swarmtui.client.errors import ClientError
from swarmtui.commands.cluster.query.event_lines import event_line
from swarmtui.commands.cluster.query.targets import NodeTarget, ServiceTarget, TaskTarget, node_names, resolve
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.framework.command import Arguments, Command, Completes, positional
from swarmtui.commands.framework.concurrently import gather
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.effects import TargetView
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.output import Document
from swarmtui.explain.causal_order import in_causal_order
from swarmtui.explain.cluster import explain_cluster
from swarmtui.explain.elections import explain_term
from swarmtui.explain.entries import Copy, explain_entry
from swarmtui.explain.events import explain_event
from swarmtui.explain.explanation import Explanation
from swarmtui.explain.facts import Facts, ReportedRaftState
from swarmtui.explain.nodes import explain_node
from swarmtui.explain.services import explain_service
from swarmtui.explain.tasks import explain_task
from swarmtui.health.status import ClusterStatus
from swarmtui.objects.events import Event
from swarmtui.wire.node_calls import LogRange, NodeReport
lazy from swarmtui.client.cluster import Cluster

WIDTH = 74  # characters; fits the console's output page at 80 columns
RESPONSE_TIMEOUT_S = 2.0
HALTED_STATES = ("down", "stopped", "paused")
DIGITS_MAX = 18  # a log index or term has 64 bits

Explainer = Callable[[Facts], Explanation]


async def run_explain(context: Context, arguments: Arguments) -> None:
    facts, view = await _gather_facts(context)
    explain = await _choose_explainer(context.cluster, arguments.get_texts("what"), facts, view)
    facts = attrs.evolve(facts, events=in_causal_order(facts.events))  # not before, as an event is chosen by its stamp
    # The text shows the day of an older time. The JSON does not, because scripts rely on the format that it has had.
    value = _as_json(explain(attrs.evolve(facts, shows_days=False)))
    context.out.show(Document(value, "\n".join(explain(facts).lines(WIDTH))))


def _as_json(explanation: Explanation) -> dict[str, object]:
    headings = [heading.lower().replace(" ", "_") for heading in explanation.headings]
    return {
        "title": explanation.title,
        "answer": explanation.paragraphs,
        "rows": [dict(zip(headings, row, strict=True)) for row in explanation.rows],
        "rules": [attrs.asdict(rule) for rule in dict.fromkeys(explanation.rules)],
    }


async def _choose_explainer(cluster: Cluster, words: Sequence[str], facts: Facts, view: TargetView) -> Explainer:
    match words:
        case ():
            return explain_cluster
        case ("term", number):
            return partial(explain_term, _parse_number(number, "term"))
        case ("entry", number):
            return await _entry_explainer(cluster, _parse_number(number, "entry"), facts)
        case ("event", _, *_):
            return partial(explain_event, _find_event(words[1:], facts))
        case (word,) if word.isdecimal():
            return await _entry_explainer(cluster, _parse_number(word, "entry"), facts)
        case (word,) if word not in ("term", "entry", "event") or _is_service_name(word, view):
            match resolve(word, view):
                case NodeTarget(name=name):
                    return partial(explain_node, name)
                case ServiceTarget(service):
                    return partial(explain_service, service)
                case TaskTarget(task):
                    return partial(explain_task, facts.tasks[task.id])
    raise WrongUsage("expected one subject, for example: explain web, web.2, n3, 41, term 7, event n4 refused")


def _is_service_name(word: str, view: TargetView) -> bool:
    return any(service.name == word for service in view.services)


def _parse_number(word: str, label: str) -> int:
    if not word.isdecimal() or len(word) > DIGITS_MAX or not int(word):
        raise WrongUsage(f"invalid {label} {word!r}: expected a whole number of at least 1; see swarmtui raft log")
    return int(word)


def _find_event(words: Sequence[str], facts: Facts) -> Event:
    """Return the latest event whose line contains all the words. Raises CommandFailed."""
    for event in reversed(facts.events):
        line = event_line(event, facts.now).lower()
        if all(word.lower() in line for word in words):
            return event
    raise CommandFailed(f"no retained event matches {' '.join(words)!r}; see swarmtui events --no-follow")


async def _gather_facts(context: Context) -> tuple[Facts, TargetView]:
    cluster = context.cluster
    reports: list[NodeReport] = []

    async def fetch_tables() -> TableSnapshot:
        try:
            return await fetch(context, "cluster", "node", "service", "task", quiet=False)
        except ClientError:  # even without any manager, the nodes' events can explain what happened
            return TableSnapshot(0, stale=True)

    async def fetch_report(name: str) -> None:
        if (answer := await cluster.report(name, RESPONSE_TIMEOUT_S)) is not None:
            reports.append(answer)

    async def ask_nodes() -> tuple[ClusterStatus, list[Event]]:
        """The status tells a slow node from a silent one, so it decides which reports to wait for."""
        status = await cluster.status()
        async with trio.open_nursery() as nursery:
            for node in status.nodes:
                if node.state not in (*HALTED_STATES, "unknown"):
                    nursery.start_soon(fetch_report, node.name)
        return status, [event async for event in cluster.events(since=0.0, follow=False)]

    (status, events), tables = await gather(ask_nodes, fetch_tables)
    view = TargetView(status, tables.nodes, tables.services, tables.tasks, tables.stale)
    names = node_names(view)
    raft_states = {
        report.name: ReportedRaftState(
            report.raft_role,
            report.term,
            names.get(report.vote, report.vote),
            names.get(report.leader_id, ""),
            report.first,
            report.last,
            report.commit,
        )
        for report in reports
    }
    reports_with_voters = [report for report in reports if report.voters]
    newest_report = max(reports_with_voters, key=lambda report: report.commit, default=None)
    if newest_report:
        voters = [name for _, name in newest_report.voters]
    else:
        voters = [node.name for node in cluster.manifest.managers]
    facts = Facts(
        now=context.wall(),
        records=(*tables.clusters, *tables.nodes, *tables.services, *tables.tasks),
        events=events,
        pace=newest_report.pace if newest_report else 1.0,
        raft_states=raft_states,
        halted={node.name for node in status.nodes if node.state in HALTED_STATES},
        voters=voters,
        leader=status.leader if status.leader and status.leader in raft_states else "",
    )
    return facts, view


async def _entry_explainer(cluster: Cluster, index: int, facts: Facts) -> Explainer:
    """Fetch each manager's copy of the log entry at `index`, and return the function that explains them."""
    copies: dict[str, Copy] = {}

    async def fetch_entry(name: str) -> None:
        with trio.move_on_after(RESPONSE_TIMEOUT_S), suppress(ClientError):
            for line in (await cluster.ask(name, LogRange(index, index))).lines:
                copies[name] = Copy(
                    line.term,
                    line.kind,
                    line.text,
                    line.holders,
                    line.counted_index,
                    line.counted_term,
                    line.without_effect,
                    line.no_effects,
                )

    async with trio.open_nursery() as nursery:
        for name, raft_state in facts.raft_states.items():
            if raft_state.role:
                nursery.start_soon(fetch_entry, name)
    return partial(explain_entry, index, copies)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("explain",),
        summary="Explain a service, task, node, log entry, term or event",
        detail="Shows the rule that applied and the values it used, like `e` in the console. For a service, lists "
        "why each node was or was not chosen. A number selects a log entry. `event WORD…` selects the latest "
        "event whose line in `events` contains all the words, such as its time. Without WHAT, shows the "
        "leader and the outcome of the last fault.",
        parameters=(positional("what", required=False, repeated=True, completes=Completes.TARGET),),
        run=run_explain,
        examples=(
            "explain web",
            "explain web.2",
            "explain n3",
            "explain 41",
            "explain term 7",
            "explain event n4 refused",
        ),
    ),
)
