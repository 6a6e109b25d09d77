"""Makes one attempt to deliver a batch of writes to the leader, directly or through a manager that reaches it.

A call that was certainly not sent goes to the next manager. One that was sent but not answered has an unknown outcome,
and `writes` decides whether to send it again. The manager receives the call in `node.answers`.
"""

from collections.abc import Callable

import trio
from msgspec.structs import replace

from swarmtui.client.errors import Refused
from swarmtui.client.requests.write_watchdog import Watchdog
from swarmtui.client.routing.leader_search import LeaderSearch
from swarmtui.client.routing.survey import NO_LEADER_YET, Contact, ManagerReports
from swarmtui.wire.calls import Answer
from swarmtui.wire.node_calls import Fate, Outcome, Propose, Proposed
from swarmtui.wire.rpc import FAILED_RULES, Caller, CallFailed, CallRefused, NotSent
from swarmtui.wire.rules import CHECK_BEFORE_RETRY, LOST, NO_LEADER, NO_QUORUM, NOT_A_MANAGER, NOT_LEADER

SEARCHES_MAX = 3  # the most searches for a leader in one attempt
ANSWER_GRACE_S = 2.0  # added to a call's timeout, so that the node can report that it timed out
LEADER_SILENCE_MAX_S = 1.0  # a leader that has been silent for longer is checked before it gets a write
LEADER_RECHECK_S = 5.0  # how often to check who leads, so that writes stop going through a former leader
RELAY_RECHECK_S = 1.0  # how often to look for the leader while writes go through another manager
ELECTION_POLL_S = 0.1  # between searches while an election is due
LEADER_LOST_S = 0.3  # for this long after the leader dies, writes are sent to any manager

ELSEWHERE_RULES = frozenset({NO_QUORUM, NO_LEADER, NOT_LEADER})
"""The refusals that a partitioned manager may give. After one of these, another manager is worth trying."""

HANDLER_FAILED_RULE = "fault"  # the handler crashed or its response was too large, so the write is not retried
NOT_ACCEPTED = Outcome(Fate.REFUSED, rule=NO_LEADER, reason="timed out before the leader accepted the write; try again")
NOT_ELECTED = Outcome(Fate.REFUSED, rule=NO_LEADER, reason=NO_LEADER_YET)
LEADER_CHANGED = Outcome(
    Fate.UNKNOWN, rule=LOST, reason=f"sent to a manager that is no longer the leader; {CHECK_BEFORE_RETRY}"
)


class CallOutdated(Exception):
    """The call must no longer be sent, and no manager has accepted it."""


class LeaderFinder:
    """Chooses a manager for each Propose call and sends it. Only connected managers are chosen: a search dials all."""

    def __init__(self, search: LeaderSearch) -> None:
        self._connections = search.connections
        self._search = search
        self._watchdog = Watchdog(search)
        self._leader_lost_at = float("-inf")  # when the leader's connection broke during a write
        self._lost_leader_id = ""  # that leader's ID

    async def propose(self, call: Propose, is_outdated: Callable[[], bool] = lambda: False) -> tuple[Outcome, ...]:
        """Send a call to the leader and return its outcomes. Raises NoHost or NoQuorum if no manager responds.

        A manager that refuses because it has no quorum or leader may be partitioned, so others are tried too.
        `is_outdated` is asked before each of them, and makes this raise CallOutdated.
        """
        clock = self._connections.clock
        began = trio.current_time()
        deadline = clock.now() + call.timeout_s
        refusals: tuple[Outcome, ...] | None = None
        if managers := self._choose_without_search():
            outcomes = await self._send_to_first(managers, call, began, is_outdated)
            if outcomes is not None and not _should_try_elsewhere(outcomes):
                return outcomes
            refusals = outcomes
            if refusals is None and clock.now() >= deadline:
                return (NOT_ACCEPTED,) * call.count
        for _ in range(SEARCHES_MAX):
            survey = await self._survey(deadline)
            # A manager has refused already. Try another only if there is time, and one has a leader or is electing one.
            if refusals and (survey.best_contact < Contact.ELECTING or clock.now() >= deadline):
                break
            silent = [name for name in self._connected_managers() if name not in survey.reports]
            call = replace(call, timeout_s=max(0.0, deadline - clock.now()))
            outcomes = await self._send_to_first(survey.ranked() + silent, call, began, is_outdated)
            if outcomes is not None and not _should_try_elsewhere(outcomes):
                return outcomes
            refusals = outcomes or refusals
        if refusals is None:
            raise self._connections.unreachable_error(len(self._connections.manifest.managers))
        # The manager that refused saw no quorum, but the search shows that enough managers are there to elect a leader.
        if refusals[0].rule == NO_QUORUM and survey.may_have_quorum:
            return (NOT_ELECTED,) * call.count
        return refusals

    # ---- choosing ----

    def _choose_without_search(self) -> list[str]:
        """Return the leader or relay if it was checked recently, or any managers if the leader has just died."""
        connections = self._connections
        now = trio.current_time()
        link = connections.find_link(connections.leader or connections.relay)  # None if it has left the cluster
        recheck_s = LEADER_RECHECK_S if connections.leader else RELAY_RECHECK_S
        is_checked = now - self._search.checked_at < recheck_s
        if link is not None and is_checked and now - link.heard_at < LEADER_SILENCE_MAX_S:
            return [link.name]
        if self._has_just_lost_leader():
            return self._connected_managers()  # each waits for the next leader, so a search would only add delay
        return []

    async def _survey(self, deadline: float) -> ManagerReports:
        """Search, waiting for a first connection or for an election that is due. Raises NoHost or NoQuorum."""
        connections = self._connections
        survey = await self._search.find()
        if not self._connected_managers():
            if not await connections.reach_any(deadline - connections.clock.now()):
                raise connections.unreachable_error(len(connections.manifest.managers))
            survey = await self._search.ask_all()
        while survey.is_election_due and connections.clock.now() < deadline:
            await trio.sleep(ELECTION_POLL_S)
            survey = await self._search.ask_all()
        return survey

    def _has_just_lost_leader(self) -> bool:
        return trio.current_time() < self._leader_lost_at + LEADER_LOST_S

    def _connected_managers(self) -> list[str]:
        return [node.name for node in self._connections.managers() if self._open_caller(node.name) is not None]

    def _open_caller(self, manager: str) -> Caller | None:
        link = self._connections.find_link(manager)
        return None if link is None else link.open_caller

    # ---- sending ----

    async def _send_to_first(
        self, managers: list[str], call: Propose, began: float, is_outdated: Callable[[], bool]
    ) -> tuple[Outcome, ...] | None:
        """Return the outcomes from the first manager that the call can be sent to, or None if there is none."""
        if self._has_just_lost_leader():
            call = replace(call, lost=self._lost_leader_id)
        for manager in managers:
            if is_outdated():
                raise CallOutdated
            outcomes = await self._send(manager, call, began)
            if outcomes is None or _should_try_elsewhere(outcomes):
                self._connections.stop_preferring(manager)
            if outcomes is not None:
                return outcomes
        return None

    async def _send(self, manager: str, call: Propose, began: float) -> tuple[Outcome, ...] | None:
        """Send the call to one manager. Return the outcomes, or None if the call was certainly not sent."""
        caller = self._open_caller(manager)
        if caller is None:
            return None
        attempt = self._watchdog.begin(manager, began)
        try:
            with attempt.scope:
                answer = await caller.call(call, call.timeout_s * self._connections.clock.factor + ANSWER_GRACE_S)
                self._watchdog.record_answer(attempt)
                return self._to_outcomes(caller, call, answer)
        except CallFailed as error:
            return self._to_outcomes(caller, call, error)
        finally:
            self._watchdog.end(attempt)
        return (LEADER_CHANGED,) * call.count  # the watchdog has cancelled the attempt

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
            self._connections.stop_preferring(manager)  # it may be paused or partitioned
            if caller.connection.ended is not None:  # the manager has probably died
                self._leader_lost_at = trio.current_time()
                self._lost_leader_id = peer.node_id
            return _unknown_outcomes(manager, str(answer), call)
        return _unknown_outcomes(manager, f"the response was an unexpected {type(answer).__name__}", call)


def _should_try_elsewhere(outcomes: tuple[Outcome, ...]) -> bool:
    return all(outcome.fate is Fate.REFUSED and outcome.rule in ELSEWHERE_RULES for outcome in outcomes)


def _unknown_outcomes(manager: str, reason: str, call: Propose, rule: str = LOST) -> tuple[Outcome, ...]:
    lost = Outcome(Fate.UNKNOWN, rule=rule, reason=f"sent to {manager}, but {reason}; {CHECK_BEFORE_RETRY}")
    return (lost,) * call.count
