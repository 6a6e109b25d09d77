"""Formats the output of `status` as text and JSON."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from itertools import compress
from typing import TYPE_CHECKING, Any

import attrs

from swarmtui.health.faults import ActiveFault, paused_tasks, resume_advice
from swarmtui.health.headline import Replicas, headline
from swarmtui.health.quorum import QuorumHealth
from swarmtui.health.status import quorum_from_status
from swarmtui.health.troubles import Trouble, TroubleKind

if TYPE_CHECKING:
    from swarmtui.client.status import ClusterStatus, NodeStatus, ServiceStatus

HEADINGS = ("NODE", "ROLE", "STATE", "TERM", "COMMIT", "LAST", "AVAILABILITY", "STATUS", "PID")
RAFT_HEADINGS = ("STATE", "TERM", "COMMIT", "LAST")
LOCAL_HEADINGS = ("TERM", "COMMIT", "LAST", "PID")  # Docker does not report these


def status_json(status: ClusterStatus, troubles: Sequence[Trouble] = ()) -> dict[str, Any]:
    """Return the JSON object of `status`, whose fields scripts rely on. A healthy service's `trouble` is ""."""
    values: dict[str, Any] = attrs.asdict(status)
    for service in values["services"]:
        service["trouble"] = "; ".join(trouble.text for trouble in troubles if trouble.service == service["name"])
    return values


def headline_text(status: ClusterStatus, troubles: Sequence[Trouble] = (), faults: Sequence[ActiveFault] = ()) -> str:
    quorum = quorum_from_status(status)
    if quorum.health is QuorumHealth.UNKNOWN:
        return str(quorum.health.value)
    replicas = (
        Replicas(service.name, service.running, service.wanted, service.completed, bool(service.job))
        for service in status.services
    )
    return str(headline(quorum, troubles, replicas, faults))


def format_status(
    status: ClusterStatus,
    advice: str = "",
    troubles: Sequence[Trouble] = (),
    waiting: Sequence[str] = (),
    faults: Sequence[ActiveFault] = (),
    *,
    is_local: bool = True,
) -> str:
    """Format `status` as text.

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
        f"{status.name}: {headline_text(status, troubles, faults)}{leader}{term}",
        f"{quorum.reachable} of {quorum.voters} managers reachable, {quorum.needed} needed: {_describe_writes(status)}",
    ]
    is_single_manager = is_local and quorum.voters == 1 and quorum.held  # hide Raft details for a single manager
    if is_single_manager:
        lines = [f"{status.name}: {headline_text(status, troubles, faults)}"]
    if status.stale and not has_no_state:
        lines.append("stale: showing the last known state, which may be out of date")
    lines += [f"NOTE: {node.disk}" for node in status.nodes if node.disk]
    trouble_texts = {trouble.text for trouble in troubles}
    lines += [f"NOTE: {text}" for text in status.ports if text not in trouble_texts]
    if not advice:  # the advice already says why each node is off
        lines += [f"NOTE: {node.name}: {node.why}" for node in status.nodes if node.why]
    hidden_headings: Collection[str] = ()
    if is_single_manager:
        hidden_headings = RAFT_HEADINGS
    elif not is_local:
        hidden_headings = LOCAL_HEADINGS
    lines.append("")
    lines += _node_table(status, hidden_headings)
    lines.append("")
    tasks = ", ".join(f"{count} {state}" for state, count in status.tasks.items()) or "none"
    if status.services:
        words = ", ".join(map(_describe_service, status.services))
        lines.append(f"services: {words}")
    lines += [f"  {trouble}" for trouble in troubles if trouble.kind is not TroubleKind.TASK_PAUSED]
    lines += [f"  {line}" for line in waiting]
    lines.append("tasks: not known, because no manager answers" if has_no_state else f"tasks: {tasks}")
    lines += [f"fault: {fault}" for fault in status.faults]
    paused = paused_tasks(faults)
    if advice:
        lines.append(advice)
    elif len(status.faults) > len(paused):  # `heal` ends every fault except a paused task
        lines.append("heal them with: swarmtui heal")
    if paused:
        lines.append(resume_advice(paused))
    return "\n".join(lines)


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
