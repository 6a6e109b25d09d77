"""Gathers a command's facts for the list of problems (`health.problems`), and presents that list."""

from collections.abc import Sequence
from contextlib import suppress
from typing import Any

import msgspec
import trio

from swarmtui.health.headline import headline
from swarmtui.health.notes import HealthNote
from swarmtui.health.ports.troubles import ACCEPT_TIMEOUT_S
from swarmtui.health.problems import Problem
from swarmtui.health.status import ClusterStatus
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.host_calls import HostReport
from swarmtui.wire.node_calls import Records
lazy from swarmtui.client.cluster import Cluster

RELOAD_POLL_S = 0.25
LATE_HOST_S = 2.0


async def poll_after_reloads(cluster: Cluster) -> tuple[ClusterStatus, Records | None, HostReport | None]:
    """Poll the cluster once it is known whether the ports that have just closed or stalled were only reloading."""
    status, records, host = await cluster.status_with_sources()
    has_waited = False
    with suppress(ExpectedError), trio.move_on_after(ACCEPT_TIMEOUT_S + LATE_HOST_S):
        host = host or await cluster.host.report(LATE_HOST_S)  # the poll waits only briefly for the host
        while _is_undecided(host):
            has_waited = True
            await trio.sleep(RELOAD_POLL_S)
            host = await cluster.host.report()
    if not has_waited:
        return status, records, host
    status, records, newer_host = await cluster.status_with_sources()  # the task may have ended meanwhile
    return status, records, newer_host or host


def _is_undecided(host: HostReport) -> bool:
    if host.is_shutting_down:
        return False
    known_to_fail = {port.service for port in host.published if port.trouble}
    return host.has_outdated_ports or bool(set(host.reloading_services) - known_to_fail)


def problems_json(problems: Sequence[Problem], notes: Sequence[HealthNote] = ()) -> dict[str, Any]:
    """Return the fields that `status` has for the problems and the notes."""
    return {
        "healthy": not problems,
        "headline": str(headline(problems)),
        "problems": msgspec.to_builtins([*problems]),
        "notes": msgspec.to_builtins([*notes]),
    }


def result_fields(problems: Sequence[Problem], notes: Sequence[HealthNote] = ()) -> dict[str, Any]:
    """Return the same for the last line of a command, whose fields are capitalized like Docker's."""
    return {name.capitalize(): value for name, value in problems_json(problems, notes).items()}


def describe_stack(stack: str, problems: Sequence[Problem]) -> str:
    """Return the last line of a deploy that has not failed."""
    if problems:
        return f"stack {stack} is deployed, but not healthy ({headline(problems)})"
    return f"stack {stack} is healthy"
