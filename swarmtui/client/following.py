"""Watches records through a manager that is in contact with the quorum.

The stream of a paused or partitioned manager stays open and looks idle. So when a stream has been idle for a while, the
client checks that manager's status and, if needed, switches to one that is in contact with the quorum. If there is no
such manager, no record can change, so the client keeps its stream.
"""

from __future__ import annotations

from collections.abc import AsyncIterator

import trio

from swarmtui.client.errors import NotReached, Refused
from swarmtui.client.routing.connections import Connections
from swarmtui.client.routing.hedged_requests import SILENT_S, HedgedRequest
from swarmtui.client.routing.suspects import reaches_quorum
from swarmtui.wire.node_calls import NodeReport, RecordsChanged, WatchRecords
from swarmtui.wire.rules import NOT_A_MANAGER

RETRY_DELAY_S = 0.1  # before resuming a lost stream on another manager
RETRY_DELAY_MAX_S = 5.0  # the delay doubles up to this while streams keep ending quickly


class Backoff:
    """Exponential backoff between a watcher's streams, so that watchers do not flood an overloaded manager."""

    def __init__(self) -> None:
        self._delay_s = RETRY_DELAY_S / 2
        self._began = trio.current_time()

    async def sleep(self) -> None:
        lasted_s = trio.current_time() - self._began
        self._delay_s = RETRY_DELAY_S if lasted_s > RETRY_DELAY_MAX_S else min(RETRY_DELAY_MAX_S, 2 * self._delay_s)
        await trio.sleep(self._delay_s)
        self._began = trio.current_time()


async def follow_records(cluster: Connections, call: WatchRecords) -> AsyncIterator[RecordsChanged]:
    """Yield one manager's changes until it fails or loses contact with the quorum. Call this again to continue.

    Raises NoHost or NoCluster if the cluster is stopped or deleted.
    """
    source = await most_current_manager(cluster)
    if source is None:
        cluster.check_runs()
        return

    async def switch_if_cut_off() -> None:
        report = await cluster.report(source.name, SILENT_S)
        if report is not None and reaches_quorum(report):
            return
        better = await most_current_manager(cluster)
        if better is not None and better.name != source.name and reaches_quorum(better):
            cluster.suspect(source.name)
            raise NotReached(source.name, "it is unresponsive or cut off from the other managers")

    try:
        async for change in cluster.stream(source.name, call, when_quiet=switch_if_cut_off):
            if isinstance(change, RecordsChanged):
                yield change
    except NotReached:
        return
    except Refused as error:
        if error.rule != NOT_A_MANAGER:
            raise


async def most_current_manager(cluster: Connections) -> NodeReport | None:
    """Return a manager that is in contact with the quorum, otherwise the most up-to-date one that responds."""
    responses = await HedgedRequest(cluster, cluster.report, reaches_quorum).get_responses()
    reports = [report for report in responses if report.raft_role]
    return max(reports, key=lambda report: (reaches_quorum(report), report.applied), default=None)
