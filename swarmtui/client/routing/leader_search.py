"""Finds the leader, or a manager that reaches it, by asking all managers at once.

A search ends as soon as the leader reports. While a manager is silent, it may be the leader, so the followers are asked
to have a read confirmed, and the first to succeed ends the search. A search therefore takes no longer with many
failed managers than with one. `survey` interprets the answers.
"""

import math

import trio
from msgspec import Struct, field

from swarmtui.client.routing.connections import QUICK_REPORT_S, NodeConnections
from swarmtui.client.routing.survey import Contact, ManagerReports, is_electing
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.wire.node_calls import NodeReport

LEADER_GRACE_S = 0.03  # how long to wait for the leader's report after another manager's


async def survey_managers(connections: NodeConnections, timeout_s: float = QUICK_REPORT_S) -> ManagerReports:
    """Ask the managers until one is shown to reach the leader, all have answered, or the time is up."""
    pending = [manager.name for manager in connections.manifest.managers]
    reports: dict[str, NodeReport] = {}
    relay = ""

    async def ask(name: str) -> None:
        nonlocal relay
        report = await connections.report(name, timeout_s)
        pending.remove(name)
        if not pending:
            nursery.cancel_scope.cancel()
        while report is not None and is_electing(report):  # the election may end before the silent ones time out
            reports[name] = report
            await trio.sleep(LEADER_GRACE_S)
            report = await connections.report(name, timeout_s)
        if report is None:
            return
        reports[name] = report
        if report.holds_quorum:
            nursery.cancel_scope.cancel()
        await trio.sleep(LEADER_GRACE_S)
        if report.leader_id and await connections.confirms_read(name, timeout_s):
            relay = name
            nursery.cancel_scope.cancel()

    async with open_unwrapping_nursery() as nursery:
        for name in pending:
            nursery.start_soon(ask, name)
    if not reports:
        connections.forget_slow_motion()
    return ManagerReports(reports, relay)


class _Search(Struct, eq=False):
    """A search in progress."""

    done: trio.Event = field(default_factory=trio.Event)
    survey: ManagerReports = ManagerReports({})


class LeaderSearch:
    """The searches of one client. They keep `connections.leader` and `connections.relay` up to date."""

    def __init__(self, connections: NodeConnections) -> None:
        self.connections = connections
        self.checked_at = -math.inf  # when the leader and the relay were last checked
        self._search: _Search | None = None

    async def find(self) -> ManagerReports:
        """Ask the known leader whether it still leads, and all managers unless it does."""
        link = self.connections.find_link(self.connections.leader)
        if link is not None and link.connected and link.name not in self.connections.suspects:
            report = await self.connections.report(link.name)
            if report is not None and report.holds_quorum:
                self.checked_at = trio.current_time()
                return ManagerReports({link.name: report})
        return await self.ask_all()

    async def ask_all(self) -> ManagerReports:
        """Ask all managers. Concurrent callers share one search."""
        search = self._search
        if search is None:
            search = _Search()
            self.connections.nursery.start_soon(self._run, search)  # raises if the client is closed
            self._search = search
        await search.done.wait()
        return search.survey

    async def _run(self, search: _Search) -> None:
        try:
            search.survey = await survey_managers(self.connections)
            self.connections.leader = search.survey.leader
            self.connections.relay = search.survey.relay
            self.checked_at = trio.current_time()
        finally:
            self._search = None
            search.done.set()

    async def has_better_route(self, manager: str, survey: ManagerReports) -> bool:
        """Whether to stop using `manager`: another one leads, or reaches the leader while it does not."""
        if survey.best_manager == manager or survey.best_contact < Contact.RELAYS:
            return False
        return bool(survey.leader) or not await self.connections.confirms_read(manager)
