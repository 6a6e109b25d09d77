"""A client's connections to the nodes, with the last known leader and the unresponsive managers.

Single nodes are asked here. Which of them to ask, and what several answers come to, is for the modules that build on it.
"""

from __future__ import annotations

import contextlib
import math
from collections.abc import AsyncIterator, Awaitable, Callable
from functools import partial
from pathlib import Path

import trio

from swarmtui.client.compatibility import VersionCheck
from swarmtui.client.errors import (
    ClientError,
    NoCluster,
    NoHost,
    NoQuorum,
    NotReached,
    Refused,
    Unknown,
)
from swarmtui.client.routing.host import HostClient
from swarmtui.client.routing.links import Link
from swarmtui.client.routing.roster import Roster
from swarmtui.client.routing.suspects import Suspects
from swarmtui.datadir.host_info import running_host
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.membership import majority
from swarmtui.stretched_clock import StretchedClock
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.wire.calls import Answer, Call, PeerRole
from swarmtui.wire.certificates import Credentials
from swarmtui.wire.node_calls import GetStatus, NodeReport
from swarmtui.wire.rpc import Broken, CallRefused, NotSent

CALL_TIMEOUT_S = 5.0
REPORT_TIMEOUT_S = 1.0  # for how a node is, which it says from memory
QUICK_REPORT_S = 0.3  # for the same, where many are asked side by side
LEADER_GRACE_S = 0.03  # for the leader itself to answer, once a manager that hears a quorum has
QUIET_S = 1.0  # without an answer of a stream: whoever follows it may look whether it is worth following


class Connections:
    """Those of one client. Every method may be called by any number of tasks at once."""

    def __init__(self, directory: Path, manifest: Manifest, credentials: Credentials, nursery: trio.Nursery) -> None:
        self.directory = directory
        self.nursery = nursery
        self._role = credentials.identity.role
        self._roster = Roster(directory, manifest, credentials, nursery)
        self.host = HostClient(directory, credentials, nursery, lambda: self.manifest)
        self.versions = VersionCheck(directory)
        self.suspects = Suspects(nursery, self.ask)
        self.leader = ""  # the name of whoever led when we last heard
        self.clock = StretchedClock()  # of our patience: in slow motion as slow as the nodes last said
        self.index_seen = 0  # the highest log index that anybody told of
        self.term_seen = 0  # the highest term in which somebody said to lead with a quorum

    @property
    def manifest(self) -> Manifest:
        """What the cluster was created as, and the nodes of this machine as they are now."""
        return self._roster.manifest

    # ------------------------------------------------------------------------------------------------- single nodes

    async def ask(self, node: str, call: Call, timeout_s: float | None = None) -> Answer:
        """One call to one node, by name or id. Raises NotReached, Refused, Unknown."""
        if timeout_s is None:
            timeout_s = REPORT_TIMEOUT_S if isinstance(call, GetStatus) else CALL_TIMEOUT_S * self.clock.factor
        self.versions.check(call)
        return await self.link(node).ask(call, timeout_s)

    async def stream(
        self, node: str, call: Call, *, when_quiet: Callable[[], Awaitable[None]] | None = None
    ) -> AsyncIterator[Answer]:
        """The answers of one node to a stream call. Raises NotReached, Refused; ends with the stream or its connection. After
        each QUIET_S without one `when_quiet` is called, and may raise. By default a node that is silent is waited for only by
        who follows what happens there: nothing does meanwhile."""
        self.versions.check(call)
        link = self.link(node)
        if when_quiet is None and not getattr(call, "follow", False):
            when_quiet = partial(self._check_speaks, link.name)
        caller = await link.caller()
        try:
            async with caller.stream(call) as answers:
                while True:
                    with trio.move_on_after(math.inf if when_quiet is None else QUIET_S) as waiting:
                        answer = await anext(answers, None)
                    if waiting.cancelled_caught:
                        assert when_quiet is not None
                        await when_quiet()
                    elif answer is None:
                        return
                    else:
                        yield answer
        except CallRefused as error:
            raise Refused(error.rule, error.reason) from None
        except (NotSent, Broken) as error:
            raise NotReached(link.name, str(error)) from None

    async def _check_speaks(self, node: str) -> None:
        if await self.report(node, REPORT_TIMEOUT_S) is None:
            raise NotReached(node, "it stopped responding")

    def link(self, node: str) -> Link:
        """The way to this node, by name or id. Raises Refused if there is none."""
        link = self.find_link(node)
        if link is None:
            raise Refused("absent", f"no such node: {node}; see swarmtui node ls")
        return link

    def find_link(self, node: str) -> Link | None:
        """`link`, or None if there is no such node."""
        entry = self._roster.entry(node)
        return None if entry is None else self._roster.link(entry.id)

    async def report(self, node: str, timeout_s: float = QUICK_REPORT_S) -> NodeReport | None:
        """What this node says of itself; None if it does not answer in time."""
        with trio.move_on_after(timeout_s):
            try:
                answer = await self.ask(node, GetStatus(), timeout_s)
            except (NotReached, Unknown, Refused):
                return None
            if isinstance(answer, NodeReport):
                self._take_note(answer)
                return answer
        return None

    def _take_note(self, report: NodeReport) -> None:
        self.index_seen = max(self.index_seen, report.store_index or report.applied)
        if report.pace != self.clock.factor:
            self.clock.set(report.pace)
        if report.holds_quorum:
            self.term_seen = max(self.term_seen, report.term)

    async def reports(self, *, for_writing: bool = False, timeout_s: float = QUICK_REPORT_S) -> list[NodeReport]:
        """What the managers say of themselves, those that answer in time. `for_writing`: no longer than it takes to find
        one that leads with a quorum, and hardly longer than to find one that hears a quorum: it will know of the leader,
        or wait for the next one."""
        found: list[NodeReport] = []
        async with open_unwrapping_nursery() as nursery:

            async def ask(name: str) -> None:
                report = await self.report(name, timeout_s)
                if report is None:
                    return
                found.append(report)
                if for_writing and report.holds_quorum:
                    nursery.cancel_scope.cancel()
                elif for_writing and len(report.heard) > len(report.voters) // 2:
                    soon = trio.current_time() + LEADER_GRACE_S
                    nursery.cancel_scope.deadline = min(nursery.cancel_scope.deadline, soon)

            for manager in self.manifest.managers:
                nursery.start_soon(ask, manager.name)
        if not found and self.clock.factor != 1:
            self.clock.set(1)  # nobody is left to say that slow motion has ended
        return found

    # ----------------------------------------------------------------------------------------------------- managers

    def managers(self) -> list[NodeEntry]:
        """The managers, whoever led last first, those with a connection next, and last those that were of no use."""

        def use(node: NodeEntry) -> tuple[bool, bool, bool, str]:
            connected = self._roster.link(node.id).connected
            return node.name in self.suspects, node.name != self.leader, not connected, node.name

        return sorted(self.manifest.managers, key=use)

    async def reach_any(self, timeout_s: float) -> bool:
        """Wait for the first connection to a manager that none has answered yet; False if there is none in this time, or nobody is
        dialled any more. Where many clients come in the same moment each is let in after a while."""
        coming = [link for node in self.manifest.managers if (link := self._roster.link(node.id)).is_dialled]
        reached = False

        async def reach(link: Link) -> None:
            nonlocal reached
            with contextlib.suppress(ClientError):
                await link.caller(timeout_s)
                reached = True
                nursery.cancel_scope.cancel()

        async with open_unwrapping_nursery() as nursery:
            for link in coming:
                nursery.start_soon(reach, link)
        return reached

    def heard_at(self, node: str) -> float:
        """When this node was last heard (trio's clock), whatever it said; -inf without a connection."""
        link = self.find_link(node)
        return link.heard_at if link is not None else -math.inf

    def suspect(self, node: str) -> None:
        """It kept somebody waiting, or knows less than others: it is asked last until it is back."""
        if node not in self.suspects:
            self.suspects.add(node)
            if self.leader == node:
                self.leader = ""

    @property
    def is_deleted(self) -> bool:
        """Its data is gone, so it will never answer again."""
        return self._roster.is_deleted

    @property
    def _may_run(self) -> bool:
        """False if nothing of this cluster can run. A task, which runs itself, knows nothing of the host."""
        return self._role is PeerRole.TASK or running_host(self.directory) is not None

    def check_runs(self) -> None:
        """Raises NoHost or NoCluster if nothing of this cluster can answer any more."""
        if not self._may_run:
            raise self.unreachable_error(0)

    def unreachable_error(self, asked: int) -> ClientError:
        """What it means that none of so many managers answers."""
        if self.is_deleted:
            return NoCluster(f"the cluster {self.manifest.name} was deleted: {self.directory} is gone")
        if not self._may_run:
            return NoHost(f"the cluster {self.manifest.name} is not running; start it with swarmtui up")
        links = [self._roster.link(manager.id) for manager in self.manifest.managers]
        for link in links:
            if link.crowded:
                return NotReached(link.name, link.crowded)
        silent = sum(not link.is_refused for link in links)
        return NoQuorum(0, majority(asked), asked, known=silent < majority(asked))
