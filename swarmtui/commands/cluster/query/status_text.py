"""Formats the output of `status` as text and JSON."""

from collections.abc import Collection, Mapping, Sequence
from itertools import compress
from typing import TYPE_CHECKING, Any

import attrs

from swarmtui.commands.cluster.query.problems import problems_json
from swarmtui.health.faults import ActiveFault, paused_tasks, resume_advice
from swarmtui.health.headline import headline
from swarmtui.health.managers.quorum import QuorumHealth
from swarmtui.health.notes import HealthNote
from swarmtui.health.problems import Problem, ProblemKind
from swarmtui.health.status import quorum_from_status

if TYPE_CHECKING:
    from swarmtui.client.status import ClusterStatus, NodeStatus, ServiceStatus

HEADINGS = ("NODE", "ROLE", "STATE", "TERM", "COMMIT", "LAST", "AVAILABILITY", "STATUS", "PID")
RAFT_HEADINGS = ("STATE", "TERM", "COMMIT", "LAST")
LOCAL_HEADINGS = ("TERM", "COMMIT", "LAST", "PID")  # Docker does not report these
CLUSTER_KINDS = (ProblemKind.STOPPING, ProblemKind.SPLIT, ProblemKind.NODE)
PAST_STATES = ("failed", "rejected", "shutdown")  # of tasks that have been replaced, if nothing has a problem
SERVICE_KINDS = (ProblemKind.SERVICE, ProblemKind.MISSING_TASKS)


def status_json(
    status: ClusterStatus,
    problems: Sequence[Problem],
    notes: Sequence[HealthNote] = (),
    addresses: Mapping[str, Sequence[str]] = frozendict(),
) -> dict[str, Any]:
    """Return the JSON object of `status`, whose fields scripts rely on. A healthy service's `trouble` is ""."""
    values: dict[str, Any] = attrs.asdict(status)
    troubles = [problem for problem in problems if problem.kind in (ProblemKind.SERVICE, ProblemKind.PAUSED_TASK)]
    for service in values["services"]:
        service["trouble"] = "; ".join(trouble.cause for trouble in troubles if trouble.subject == service["name"])
        service["addresses"] = list(addresses.get(service["name"], ()))
    return values | problems_json(problems, notes)


def format_status(
    status: ClusterStatus,
    problems: Sequence[Problem],
    advice: str = "",
    waiting: Sequence[str] = (),
    faults: Sequence[ActiveFault] = (),
    *,
    notes: Sequence[HealthNote] = (),
    addresses: Mapping[str, str] = frozendict(),
    told_elsewhere: Collection[str] = (),
    is_local: bool = True,
) -> str:
    """Format `status` as text. Each problem stands beside its subject: the quorum, the nodes, a service or a fault.

    `advice` says how to restore a lost quorum, and `waiting` describes the services that are starting. `is_local` is
    false for a Docker swarm, which reports no Raft details.
    """
    quorum = status.quorum
    if status.leader:
        leader = f", leader {status.leader}"
    elif quorum.known:
        leader = ", no leader"
    else:
        leader = ""
    term = f", term {status.term}" if is_local and status.term else ""
    # If no manager has answered, there is not even a last known state.
    has_no_state = is_local and status.stale and not status.term and not status.services
    lines = [
        f"{status.name}: {headline(problems)}{leader}{term}",
        f"{quorum.reachable} of {quorum.voters} managers reachable, {quorum.needed} needed: {_describe_writes(status)}",
    ]
    is_single_manager = is_local and quorum.voters == 1 and quorum.held  # hide Raft details for a single manager
    if is_single_manager:
        lines = [f"{status.name}: {headline(problems)}"]
    lines += [f"NOTE: {note.text}" for note in notes]
    if status.stale and not has_no_state:
        lines.append("stale: showing the last known state, which may be out of date")
    lines += [f"NOTE: {problem}" for problem in problems if problem.kind in CLUSTER_KINDS]
    if not advice:  # the advice already says why each node is off
        subjects = {problem.subject for problem in problems if problem.kind is ProblemKind.NODE}
        lines += [f"NOTE: {node.name}: {node.why}" for node in status.nodes if node.why and node.name not in subjects]
    hidden_headings: Collection[str] = ()
    if is_single_manager:
        hidden_headings = RAFT_HEADINGS
    elif not is_local:
        hidden_headings = LOCAL_HEADINGS
    lines.append("")
    is_alone = is_single_manager and len(status.nodes) == 1 and not status.faults and not status.stale
    if not (is_alone and _has_plain_node(status, problems)):
        lines += [*_node_table(status, hidden_headings), ""]
    hidden_states = PAST_STATES if is_alone and not problems else ()
    counts = (f"{count} {state}" for state, count in status.tasks.items() if state not in hidden_states)
    tasks = ", ".join(counts) or "none"
    if status.services:
        words = ", ".join(map(_describe_service, status.services))
        lines.append(f"services: {words}")
    paused = paused_tasks(faults)
    untold = (problem for problem in problems if problem.subject not in told_elsewhere)
    lines += [f"  {problem}" for problem in untold if _is_listed_under_services(problem, paused)]
    lines += [f"  {line}" for line in waiting]
    lines.append("tasks: not known, because no manager answers" if has_no_state else f"tasks: {tasks}")
    lines += [f"{name} is at {text}" for name, text in sorted(addresses.items()) if text]
    lines += [f"fault: {fault}" for fault in status.faults]
    if advice:
        lines.append(advice)
    elif len(status.faults) > len(paused):  # `heal` ends every fault except a paused task
        lines.append("heal them with: swarmtui heal")
    if paused:
        lines.append(resume_advice(paused))
    return "\n".join(lines)


def _has_plain_node(status: ClusterStatus, problems: Sequence[Problem]) -> bool:
    """Whether the table of the only node would say nothing of use."""
    (node,) = status.nodes
    is_usable = node.status == "ready" and node.availability == "active"
    return is_usable and not any(problem.kind in CLUSTER_KINDS for problem in problems)


def _is_listed_under_services(problem: Problem, paused: Sequence[str]) -> bool:
    """`paused` names the tasks that are listed as faults instead. One that another program has paused is no fault."""
    if problem.kind is ProblemKind.PAUSED_TASK:
        return not any(name.startswith(f"{problem.subject}.") for name in paused)
    return problem.kind in SERVICE_KINDS


def _node_table(status: ClusterStatus, hidden_headings: Collection[str]) -> list[str]:
    """Return the lines of the table of nodes, without the columns that have these headings."""
    is_shown = [heading not in hidden_headings for heading in HEADINGS]
    full_rows = [HEADINGS, *(_node_row(node, status.stale) for node in status.nodes)]
    rows = [list(compress(row, is_shown)) for row in full_rows]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return ["  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip() for row in rows]


def _describe_service(service: ServiceStatus) -> str:
    if service.job and not service.stopped:
        word = f"({service.job})"
    elif service.running:
        word = f"{service.running}/{service.wanted}"
    elif service.stopped:
        word = "stopped"
    else:
        word = "complete" if 0 < service.wanted <= service.completed else f"0/{service.wanted}"
    return f"{service.name} {word}"


def _describe_writes(status: ClusterStatus) -> str:
    quorum = quorum_from_status(status)
    if quorum.health is QuorumHealth.NO_QUORUM:
        return "no writes until more are reachable"
    if quorum.health.stops_writes:
        return "no writes until a leader is elected"
    if quorum.health is QuorumHealth.UNKNOWN:
        return "quorum unknown; try again"
    return quorum.tolerance


def _node_row(node: NodeStatus, is_stale: bool) -> tuple[str, ...]:
    is_unrecorded = is_stale and node.state in ("down", "stopped")  # no leader is there to mark the node down
    return (
        node.name,
        node.role,
        node.state_name,
        *(("-" if value is None else str(value)) for value in (node.term, node.commit, node.last)),
        node.availability,
        "down" if is_unrecorded else node.status,
        str(node.pid or "-"),
    )
