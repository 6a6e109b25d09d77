"""A client's connections to the nodes, with the last known leader and the unresponsive managers.

This module calls individual nodes. The modules above it decide which nodes to call and combine their answers.
"""

import contextlib
import math
from collections.abc import AsyncGenerator, Awaitable, Callable
from functools import partial
from pathlib import Path

import trio

from swarmtui.client.compatibility import VersionCheck
from swarmtui.client.errors import ClientError, NoCluster, NoHost, NoQuorum, NotReached, Refused, Unknown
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
from swarmtui.wire.node_calls import GetKey, GetStatus, NodeReport, Records
from swarmtui.wire.rpc import Broken, CallRefused, NotSent

CALL_TIMEOUT_S = 5.0
REPORT_TIMEOUT_S = 1.0  # for a status report, which a node serves from memory
QUICK_REPORT_S = 0.3  # for a status report when many nodes are queried at once
SUSPECT_REPORT_S = 10.0  # for the status report of a suspect; a paused process answers as soon as it is resumed
QUIET_S = 1.0  # how long a stream may be idle before `when_quiet` is called


class NodeConnections:
    """The connections of one client. Any number of tasks may use them concurrently."""

    def __init__(self, directory: Path, manifest: Manifest, credentials: Credentials, nursery: trio.Nursery) -> None:
        self.directory = directory
        self.nursery = nursery
        self.token = trio.lowlevel.current_trio_token()  # for calls from other threads
        self.is_closed = False  # set when the client begins to close
        self._role = credentials.identity.role
        self._roster = Roster(directory, manifest, credentials, nursery)
        self.host = HostClient(directory, credentials, nursery, lambda: self.manifest)
        self.versions = VersionCheck(directory)
        self.suspects = Suspects(nursery, self._has_recovered)
        self.leader = ""  # the name of the last known leader
        self.relay = ""  # the name of a manager that reached the leader when another, or this client, could not
        self.clock = StretchedClock()  # for timeouts; follows the slow motion that the nodes report
        self.index_seen = 0  # the highest log index reported to this client
        self.term_seen = 0  # the highest term in which a leader was seen to have a quorum

    @property
    def manifest(self) -> Manifest:
        """The cluster's settings and the current nodes on this machine."""
        return self._roster.manifest

    # ---- single nodes ----

    async def ask(self, node: str, call: Call, timeout_s: float | None = None) -> Answer:
        """Send one call to a node, by name or ID. Raises NotReached, Refused, Unknown."""
        if timeout_s is None:
            timeout_s = REPORT_TIMEOUT_S if isinstance(call, GetStatus) else CALL_TIMEOUT_S * self.clock.factor
        self.versions.check(call)
        return await self.link(node).ask(call, timeout_s)

    async def stream(
        self, node: str, call: Call, *, when_quiet: Callable[[], Awaitable[None]] | None = None
    ) -> AsyncGenerator[Answer]:
        """Yield a node's answers to a streaming call. Raises NotReached, Refused.

        `when_quiet` is called after each QUIET_S without an answer, and may raise. The default checks that the node
        still responds. A call with `follow` skips that check, because it loses nothing by waiting for a paused node.
        """
        self.versions.check(call)
        link = self.link(node)
        if when_quiet is None and not getattr(call, "follow", False):
            when_quiet = partial(self._check_responds, link.name)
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

    async def _check_responds(self, node: str) -> None:
        if await self.report(node, REPORT_TIMEOUT_S) is None:
            raise NotReached(node, "it stopped responding")

    def link(self, node: str) -> Link:
        """Return the link to a node, by name or ID. Raises Refused if there is no such node."""
        link = self.find_link(node)
        if link is None:
            raise Refused("absent", f"no such node: {node}; see swarmtui node ls")
        return link

    def find_link(self, node: str) -> Link | None:
        entry = self._roster.entry(node)
        return None if entry is None else self._roster.link(entry.id)

    async def report(self, node: str, timeout_s: float = QUICK_REPORT_S) -> NodeReport | None:
        """Return a node's status report, or None if it does not respond in time."""
        with trio.move_on_after(timeout_s):
            try:
                answer = await self.ask(node, GetStatus(), timeout_s)
            except NotReached, Unknown, Refused:
                return None
            if isinstance(answer, NodeReport):
                self._record_report(answer)
                return answer
        return None

    def _record_report(self, report: NodeReport) -> None:
        """Learn the log's progress, the pace of slow motion and the leader's term from a node's report."""
        self.index_seen = max(self.index_seen, report.store_index or report.applied)
        if report.pace != self.clock.factor:
            self.clock.set(report.pace)
        if report.holds_quorum:
            self.term_seen = max(self.term_seen, report.term)
            self.suspects.discard(report.name)

    async def confirms_read(self, manager: str, timeout_s: float = QUICK_REPORT_S) -> bool:
        """Whether the manager completes a linearizable read in time, which proves that it reaches a working leader."""
        if self.clock.factor > 1:
            return False  # in slow motion the read would be late, and add messages to those that the user is watching
        try:
            answer = await self.ask(manager, GetKey("", timeout_s=timeout_s), timeout_s)
        except NotReached, Refused:
            return False
        if not isinstance(answer, Records) or answer.stale:
            return False
        self.term_seen = max(self.term_seen, answer.term)
        self.suspects.discard(manager)
        return True

    async def reports(self, timeout_s: float = QUICK_REPORT_S) -> list[NodeReport]:
        """Return the status reports of the managers that respond in time."""
        reports: list[NodeReport] = []

        async def ask(name: str) -> None:
            if (report := await self.report(name, timeout_s)) is not None:
                reports.append(report)

        async with open_unwrapping_nursery() as nursery:
            for manager in self.manifest.managers:
                nursery.start_soon(ask, manager.name)
        if not reports:
            self.forget_slow_motion()
        return reports

    def forget_slow_motion(self) -> None:
        """Return to normal timeouts, because no manager is left to report the end of slow motion."""
        if self.clock.factor != 1:
            self.clock.set(1)

    # ---- managers ----

    def managers(self) -> list[NodeEntry]:
        """Return the managers in the order to try them: leader, relay, connected ones, the rest, and suspects."""

        def priority(node: NodeEntry) -> tuple[bool, bool, bool, bool, str]:
            connected = self._roster.link(node.id).connected
            name = node.name
            return name in self.suspects, name != self.leader, name != self.relay, not connected, name

        return sorted(self.manifest.managers, key=priority)

    async def reach_any(self, timeout_s: float) -> bool:
        """If managers are being dialled, wait until any manager is connected, and return whether one was in time.

        A dial can take long when many clients connect at once, because a node handles handshakes one at a time.
        """
        links = [self._roster.link(node.id) for node in self.manifest.managers]
        dialling = [link for link in links if link.is_dialling]
        if dialling and any(link.connected for link in links):
            return True  # the remaining dials may be to managers that are paused or cut off
        reached = False

        async def reach(link: Link) -> None:
            nonlocal reached
            with contextlib.suppress(ClientError):
                await link.caller(timeout_s)
                reached = True
                nursery.cancel_scope.cancel()

        async with open_unwrapping_nursery() as nursery:
            for link in dialling:
                nursery.start_soon(reach, link)
        return reached

    def heard_at(self, node: str) -> float:
        """Return when data last arrived from the node, on trio's clock (-inf if not connected)."""
        link = self.find_link(node)
        return link.heard_at if link is not None else -math.inf

    def suspect(self, node: str) -> None:
        """Mark a node as slow or out of date, so that it is tried last until it recovers."""
        self.suspects.add(node)
        self.stop_preferring(node)

    def stop_preferring(self, node: str) -> None:
        """Forget that a node is the leader or the relay, so that the next write begins with a search."""
        if self.leader == node:
            self.leader = ""
        if self.relay == node:
            self.relay = ""

    async def _has_recovered(self, suspect: str) -> bool:
        """Whether a suspect would no longer delay a request: it works again, or it fails or refuses at once."""
        try:
            report = await self.ask(suspect, GetStatus(), SUSPECT_REPORT_S)
        except NotReached as error:
            return error.refused  # a dead node refuses immediately, which delays no request
        except ClientError:
            return True  # the node has left the cluster
        if not isinstance(report, NodeReport) or not report.raft_role or report.holds_quorum:
            return True
        return bool(report.leader_id) and await self.confirms_read(suspect)

    @property
    def is_deleted(self) -> bool:
        return self._roster.is_deleted

    @property
    def _cluster_may_be_running(self) -> bool:
        """Whether the cluster may be running. Always true inside a task, which cannot check the host."""
        return self._role is PeerRole.TASK or running_host(self.directory) is not None

    def check_runs(self) -> None:
        """Raise NoHost or NoCluster if the cluster is stopped or deleted."""
        if self.is_deleted or not self._cluster_may_be_running:
            raise self.unreachable_error(0)

    def unreachable_error(self, asked: int) -> ClientError:
        """Return the error to raise when none of `asked` managers responded."""
        if self.is_deleted:
            return NoCluster(f"the cluster {self.manifest.name} was deleted: {self.directory} is gone")
        if not self._cluster_may_be_running:
            return NoHost(f"the cluster {self.manifest.name} is not running; start it with swarmtui up")
        links = [self._roster.link(manager.id) for manager in self.manifest.managers]
        for link in links:
            if link.overload_message:
                return NotReached(link.name, link.overload_message)
        # A manager that refused the connection is certainly down, but a silent one may just be slow. The quorum is
        # known to be lost only if the silent ones are too few to form it.
        silent = sum(not link.is_refused for link in links)
        return NoQuorum(0, majority(asked), asked, known=silent < majority(asked))
