"""Searches the named contexts for the manager that should get the requests.

The current manager is probed first, and the others once it has failed or has had HEAD_START_S. So a slow response
alone causes no move. The search ends with the first of these:

1. A manager has a leader. It is chosen.
2. The current manager does not respond, and another has responded for LEADER_WAIT_S. That one is chosen without a
   leader, because Docker can take 20 s to say that it has none.
3. Every context has been probed, or SEARCH_LIMIT_S have passed. The current manager stays.

Until then the probes are repeated, so that a silent context does not hide the recovery of another.
"""

import math
from collections.abc import Mapping, Sequence

import attrs
import trio

from swarmtui.docker_swarm.engine import SwarmEngine
from swarmtui.docker_swarm.errors import NoSwarmLeader, SwarmError
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.util.exception_groups import open_unwrapping_nursery

HEAD_START_S = 1.0  # how long a search waits for the current manager before it asks the others
LEADER_WAIT_S = 1.0  # how long a manager that responds has to show that it has a leader
PROBE_INTERVAL_S = 2.0  # between the probes of one context, while a search waits for a slower one
SEARCH_LIMIT_S = 20.0  # enough to connect on a slow link, and for a ping to find that an ssh login has died


@attrs.frozen
class Finding:
    """What a search knows about one engine."""

    engine: SwarmEngine
    is_probed: bool = False  # whether its first probe has ended
    leader_due_at: float | None = None  # set while it responds, and may be a manager of this swarm
    cluster: JsonFields | None = None  # set if it has a leader


async def find_manager(current: SwarmEngine, others: Sequence[SwarmEngine], cluster_id: str) -> Finding:
    """Return the finding on the engine to use. `cluster_id` is that of the swarm, or "" if it is not known yet."""
    findings = {engine: Finding(engine) for engine in (current, *others)}
    send, receive = trio.open_memory_channel[Finding](math.inf)
    choice = None

    async def receive_finding() -> None:
        finding = await receive.receive()
        findings[finding.engine] = finding

    with trio.move_on_after(SEARCH_LIMIT_S):
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(_keep_probing, current, cluster_id, send, True)
            with trio.move_on_after(HEAD_START_S):
                while not findings[current].is_probed:
                    await receive_finding()
            if findings[current].cluster is None:
                for engine in others:
                    nursery.start_soon(_keep_probing, engine, cluster_id, send, False)
            while True:
                now = trio.current_time()
                choice = _choose(findings, current, now)
                if choice is not None:
                    break
                with trio.move_on_at(_next_due_time(findings, now)):
                    await receive_finding()
            nursery.cancel_scope.cancel()
    return choice or Finding(current)


def _choose(findings: Mapping[SwarmEngine, Finding], current: SwarmEngine, now: float) -> Finding | None:
    """Apply the rules at the top of this module. Return None if the search must go on."""
    for finding in findings.values():
        if finding.cluster is not None:
            return finding
    if findings[current].leader_due_at is None:
        for finding in findings.values():
            if finding.leader_due_at is not None and finding.leader_due_at <= now:
                return finding
    if all(finding.is_probed for finding in findings.values()) and _next_due_time(findings, now) == math.inf:
        return findings[current]
    return None


def _next_due_time(findings: Mapping[SwarmEngine, Finding], now: float) -> float:
    due_times = (finding.leader_due_at for finding in findings.values())
    return min((due_at for due_at in due_times if due_at is not None and due_at > now), default=math.inf)


async def _keep_probing(
    engine: SwarmEngine, cluster_id: str, findings: trio.MemorySendChannel[Finding], is_current: bool
) -> None:
    """Send a finding after each answer or failure. The current engine's usual connections may all be waiting."""
    finding = Finding(engine)
    while True:
        try:
            await engine.ping(skips_queue=is_current)
            if finding.leader_due_at is None:
                finding = attrs.evolve(finding, leader_due_at=trio.current_time() + LEADER_WAIT_S)
                findings.send_nowait(finding)
            cluster = await engine.fetch_cluster(skips_queue=is_current)
        except SwarmError as error:
            lacks_only_leader = isinstance(error, NoSwarmLeader) and engine.info.has_swarm_data
            leader_due_at = finding.leader_due_at if lacks_only_leader else None
            finding = Finding(engine, is_probed=True, leader_due_at=leader_due_at)
        else:
            is_same_swarm = cluster_id in ("", cluster.text("ID"))
            finding = Finding(engine, is_probed=True, cluster=cluster if is_same_swarm else None)
        findings.send_nowait(finding)
        await trio.sleep(PROBE_INTERVAL_S)
