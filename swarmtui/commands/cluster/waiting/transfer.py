"""Waits for the result of a leadership transfer, for as long as the cluster's timings and links may delay it."""

import trio

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.util.errors import ExpectedError
lazy from swarmtui.client.cluster import Cluster

POLL_INTERVAL_S = 0.05
CATCH_UP_S = 1.0  # the leader gives the transfer up after this long (`RaftOptions.transfer_timeout_s`)
SLOW_MOTION_WAIT_S = 2.0
ELECTIONS_MAX = 10  # how many elections to wait for while the old leader has stepped down and no one has won


async def wait_for_transfer(cluster: Cluster, old_leader: str, wanted: str) -> str:
    """Return the name of the new leader, which must be `wanted` if that is given. Raises CommandFailed.

    In slow motion a transfer can take any length of time, so return "" if it is not over soon.
    """
    # The leader first brings the follower up to date, and then sends it the request to begin an election.
    request_s = CATCH_UP_S + await _longest_link_delay_s(cluster)
    election_s = 2 * cluster.manifest.raft.election_timeout_s  # the most that a candidate waits for votes
    began = trio.current_time()
    while True:
        waited_s = trio.current_time() - began
        leader = (await cluster.status()).leader
        if leader is not None and leader != old_leader and wanted in ("", leader):
            return leader
        elections = ELECTIONS_MAX if leader is None else 1
        is_overdue = waited_s >= request_s + elections * election_s
        if (is_overdue or waited_s >= SLOW_MOTION_WAIT_S) and await _is_in_slow_motion(cluster, old_leader):
            return ""
        if is_overdue:
            raise CommandFailed(f"{wanted or 'the chosen follower'} did not become the leader; see: swarmtui status")
        await trio.sleep(POLL_INTERVAL_S)


async def _longest_link_delay_s(cluster: Cluster) -> float:
    try:
        links = (await cluster.host.report()).links
    except ExpectedError:
        return 0.0
    delays_ms = (fault.delay_ms + fault.jitter_ms for faults in links.values() for fault in faults)
    return max(delays_ms, default=0.0) / 1000


async def _is_in_slow_motion(cluster: Cluster, node: str) -> bool:
    report = await cluster.report(node)
    return report is not None and report.pace > 1
