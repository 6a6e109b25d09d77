"""Finds the leader and makes one attempt to deliver a batch of writes.

A call that was certainly not sent goes to the next manager. One that was sent but not answered has an unknown outcome,
and `writes` decides whether to send it again. The manager receives the call in `node.answers`.
"""

from __future__ import annotations

from collections.abc import Callable

import trio
from msgspec import Struct, field
from msgspec.structs import replace

from swarmtui.client.errors import NotReached, Refused
from swarmtui.client.routing.connections import Connections
from swarmtui.objects.manifest import NodeEntry
from swarmtui.wire.calls import Answer
from swarmtui.wire.node_calls import Fate, Outcome, Propose, Proposed
from swarmtui.wire.rpc import FAILED_RULES, Caller, CallFailed, CallRefused, NotSent
from swarmtui.wire.rules import CHECK_BEFORE_RETRY, LOST, NO_LEADER, NO_QUORUM, NOT_A_MANAGER, NOT_LEADER

DIAL_TIMEOUT_S = 1.0
SEARCHES_MAX = 3  # the most searches for a leader in one attempt
ANSWER_GRACE_S = 2.0  # added to a call's timeout, so that the node can report that it timed out
LEADER_SILENCE_MAX_S = 1.0  # a leader that has been silent for longer is checked before it gets a write
LEADER_RECHECK_S = 5.0  # how often to check who leads, so that writes stop going through a former leader
LEADER_LOST_S = 0.3  # for this long after the leader dies, writes are sent to any manager

ELSEWHERE_RULES = frozenset({NO_QUORUM, NO_LEADER, NOT_LEADER})
"""The refusals that a partitioned manager may give. After one of these, another manager is worth trying."""

HANDLER_FAILED_RULE = "fault"  # the handler crashed or its response was too large, so the write is not retried
NOT_ACCEPTED = Outcome(Fate.REFUSED, rule=NO_LEADER, reason="timed out before the leader accepted the write; try again")


class _Search(Struct, eq=False):
    """One search for the leader, shared by all concurrent writers."""

    done: trio.Event = field(default_factory=trio.Event)
    reachable_counts: dict[str, int] = field(default_factory=dict)


class LeaderFinder:
    """Tracks the leader and sends Propose calls to it."""

    def __init__(self, connections: Connections) -> None:
        self._connections = connections
        self._checked_at = float("-inf")  # when the leader was last checked
        self._leader_lost_at = float("-inf")  # when the leader's connection broke during a write
        self._lost_leader_id = ""  # that leader's ID
        self._search: _Search | None = None

    async def propose(self, call: Propose, on_send: Callable[[str], None] = lambda _: None) -> tuple[Outcome, ...]:
        """Send a call to the leader and return its outcomes. Raises NoHost or NoQuorum if no manager responds.

        A manager that refuses because it has no quorum or leader may be partitioned, so others are tried too. `on_send`
        is called with a manager's name before the call is sent to it.
        """
        last_refusals: tuple[Outcome, ...] = ()
        deadline = self._connections.clock.now() + call.timeout_s
        if (leader := self._confirmed_leader_caller()) is not None:
            outcomes = await self._call(leader, call, on_send)
            if outcomes is not None and not _should_try_elsewhere(outcomes):
                return outcomes
            last_refusals = outcomes or ()
            self._connections.leader = ""
            if self._connections.clock.now() >= deadline:
                return last_refusals or (NOT_ACCEPTED,) * call.count
        for _ in range(SEARCHES_MAX):
            managers, reachable_counts = await self._rank_managers(deadline, was_refused=bool(last_refusals))
            call = replace(call, timeout_s=max(0.0, deadline - self._connections.clock.now()))
            if last_refusals and max(reachable_counts.values(), default=0) < last_refusals[0].needed:
                return last_refusals  # no other manager can reach a quorum either
            for manager in managers:
                outcomes = await self._connect_and_call(manager.name, call, on_send)
                if outcomes is None:
                    continue
                if not _should_try_elsewhere(outcomes):
                    return outcomes
                last_refusals = outcomes
                self._connections.leader = ""
                break
            else:
                raise self._connections.unreachable_error(len(managers))
        return last_refusals

    async def _connect_and_call(
        self, manager: str, call: Propose, on_send: Callable[[str], None]
    ) -> tuple[Outcome, ...] | None:
        """Connect to a manager and send the call. Return the outcomes, or None if the call was certainly not sent."""
        if self._has_just_lost_leader():
            call = replace(call, lost=self._lost_leader_id)
        try:
            caller = await self._connections.link(manager).caller(DIAL_TIMEOUT_S)
        except NotReached:
            return None
        return await self._call(caller, call, on_send)

    async def _call(self, caller: Caller, call: Propose, on_send: Callable[[str], None]) -> tuple[Outcome, ...] | None:
        """Send the call on an open connection. Return the outcomes, or None if the call was certainly not sent."""
        on_send(caller.connection.identity.name)
        try:
            answer: Answer | CallFailed = await caller.call(
                call, call.timeout_s * self._connections.clock.factor + ANSWER_GRACE_S
            )
        except CallFailed as error:
            answer = error
        return self._to_outcomes(caller, call, answer)

    def _to_outcomes(self, caller: Caller, call: Propose, answer: Answer | CallFailed) -> tuple[Outcome, ...] | None:
        """Convert an answer or failure to outcomes, or to None if the call had no effect. Raises Refused."""
        peer = caller.connection.identity
        manager = peer.name or peer.node_id
        if isinstance(answer, Proposed) and len(answer.outcomes) == call.count:
            return answer.outcomes
        if isinstance(answer, NotSent):
            return None
        if isinstance(answer, CallRefused):
            if answer.rule in FAILED_RULES:
                return _unknown_outcomes(manager, str(answer), call, HANDLER_FAILED_RULE)
            if answer.rule == NOT_A_MANAGER:
                return None  # the manager has just been demoted
            raise Refused(answer.rule, answer.reason)
        if isinstance(answer, CallFailed):
            self._connections.leader = ""  # the manager may be paused or partitioned, so search before the next write
            if caller.connection.ended is not None:  # the manager has probably died
                self._leader_lost_at, self._lost_leader_id = trio.current_time(), peer.node_id
            return _unknown_outcomes(manager, str(answer), call)
        return _unknown_outcomes(manager, f"the response was an unexpected {type(answer).__name__}", call)

    def _confirmed_leader_caller(self) -> Caller | None:
        """Return the connection to the leader, if the leader was confirmed recently enough to need no check."""
        link = self._connections.find_link(self._connections.leader)  # None if it has left the cluster
        if link is None:
            return None
        now = trio.current_time()
        is_fresh = now - link.heard_at < LEADER_SILENCE_MAX_S and now - self._checked_at < LEADER_RECHECK_S
        return link.open_caller if is_fresh else None

    async def _rank_managers(self, deadline: float, *, was_refused: bool) -> tuple[list[NodeEntry], dict[str, int]]:
        """Return the managers in the order to try them, and the number of voters that each queried manager reaches.

        The leader comes first, then the best-connected managers. `was_refused` means that a manager has already
        refused this call. Raises NoHost or NoQuorum if no manager is connected by the deadline.
        """
        connections = self._connections
        if await self._confirm_leader():
            return connections.managers(), {}
        if not was_refused and self._has_just_lost_leader():
            return connections.managers(), {}  # connected managers come first
        reachable_counts = await self.search()
        if not self._is_connected():
            if not await connections.reach_any(deadline - self._connections.clock.now()):
                raise connections.unreachable_error(len(connections.manifest.managers))
            reachable_counts = await self.search()
        order = sorted(
            connections.managers(),
            key=lambda node: (node.name != connections.leader, -reachable_counts.get(node.name, -1)),
        )
        return order, reachable_counts

    def _has_just_lost_leader(self) -> bool:
        """Whether the leader has just died and another manager is connected."""
        is_recent = trio.current_time() < self._leader_lost_at + LEADER_LOST_S
        return is_recent and self._is_connected()

    def _is_connected(self) -> bool:
        return any(self._connections.link(node.name).connected for node in self._connections.manifest.managers)

    async def search(self) -> dict[str, int]:
        """Query the managers, update `connections.leader`, and return how many voters each manager can reach.

        Concurrent callers share one search.
        """
        search = self._search
        if search is None:
            search = _Search()
            self._connections.nursery.start_soon(self._run_search, search)  # raises if the client is closed
            self._search = search
        await search.done.wait()
        return search.reachable_counts

    async def _run_search(self, search: _Search) -> None:
        connections = self._connections
        try:
            reports = await connections.reports(for_writing=True)
            search.reachable_counts = {report.name: len(report.heard) for report in reports}
            connections.leader = next((report.name for report in reports if report.holds_quorum), "")
            self._checked_at = trio.current_time()
        finally:
            self._search = None
            search.done.set()

    async def _confirm_leader(self) -> bool:
        """Whether the known leader still leads, querying it unless it was confirmed recently."""
        leader = self._connections.leader
        if self._confirmed_leader_caller() is not None:
            return True
        if not leader or not self._connections.link(leader).connected:
            return False
        now = trio.current_time()
        report = await self._connections.report(leader)
        self._checked_at = now
        return report is not None and report.holds_quorum


def _should_try_elsewhere(outcomes: tuple[Outcome, ...]) -> bool:
    return all(one.fate is Fate.REFUSED and one.rule in ELSEWHERE_RULES for one in outcomes)


def _unknown_outcomes(manager: str, why: str, call: Propose, rule: str = LOST) -> tuple[Outcome, ...]:
    lost = Outcome(Fate.UNKNOWN, rule=rule, reason=f"sent to {manager}, but {why}; {CHECK_BEFORE_RETRY}")
    return (lost,) * call.count
