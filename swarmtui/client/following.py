"""Watches records through the leader, or else through a manager that reaches it.

The stream of a paused or partitioned manager stays open and looks idle. So when a stream has been idle for a while, the
client checks that its manager leads, and otherwise looks for a better one. If there is none, it keeps its stream.
"""

from collections.abc import AsyncGenerator
from contextlib import aclosing

import trio

from swarmtui.client.errors import NotReached, Refused
from swarmtui.client.routing.leader_search import LeaderSearch
from swarmtui.client.routing.survey import Contact
from swarmtui.wire.node_calls import RecordsChanged, WatchRecords
from swarmtui.wire.rules import NOT_A_MANAGER

RETRY_DELAY_S = 0.1  # before resuming a lost stream on another manager
RETRY_DELAY_MAX_S = 5.0  # the delay doubles up to this while streams keep ending quickly


class Backoff:
    """Exponential backoff between a watcher's streams, so that watchers do not flood an overloaded manager."""

    def __init__(self) -> None:
        self._delay_s = RETRY_DELAY_S / 2  # `sleep` doubles it before the first wait
        self._began = trio.current_time()

    async def sleep(self) -> None:
        """Wait before the next stream: briefly if the last one lasted long, and otherwise twice as long as before."""
        lasted_s = trio.current_time() - self._began
        if lasted_s > RETRY_DELAY_MAX_S:
            self._delay_s = RETRY_DELAY_S
        else:
            self._delay_s = min(RETRY_DELAY_MAX_S, 2 * self._delay_s)
        await trio.sleep(self._delay_s)
        self._began = trio.current_time()


async def follow_records(search: LeaderSearch, call: WatchRecords) -> AsyncGenerator[RecordsChanged]:
    """Yield one manager's changes until it fails or another is better. Call this again to continue.

    Raises NoHost or NoCluster if the cluster is stopped or deleted.
    """
    connections = search.connections
    source = (await search.find()).best_manager
    if not source:
        connections.check_runs()
        return

    async def switch_if_cut_off() -> None:
        if await _has_better_source(search, source):
            connections.suspect(source)
            raise NotReached(source, "another manager has better contact with the leader")

    try:
        async with aclosing(connections.stream(source, call, when_quiet=switch_if_cut_off)) as changes:
            async for change in changes:
                if isinstance(change, RecordsChanged):
                    yield change
    except NotReached:
        return
    except Refused as error:
        if error.rule != NOT_A_MANAGER:
            raise


async def _has_better_source(search: LeaderSearch, source: str) -> bool:
    """Whether another manager is in better contact with the leader than `source`, which serves the stream now."""
    report = await search.connections.report(source)
    if report is not None and report.holds_quorum:
        return False
    survey = await search.ask_all()
    if survey.best_contact is Contact.FOLLOWS:
        # In slow motion or over slow links, no manager can prove in time that it reaches the leader. One that at least
        # names a leader is then better than one that does not.
        return survey.contact(source) < Contact.FOLLOWS
    return await search.has_better_route(source, survey)
