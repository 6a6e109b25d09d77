"""Maintains the agent's session with the leader, reconnecting whenever it is lost.

After registering, the agent sends heartbeats and status reports, and applies assignments one at a time. A session ends
when either side closes it or a send fails. It also ends when the leader stops answering, because the manager that
relays the session may be paused or cut off. The agent gives up early enough to connect through another manager before
this node is marked Down.

Reconnecting backs off with jitter from RECONNECT_S_MIN, since an election takes only about 0.1 s. Each new session
reports every status again.
"""

import random
from collections.abc import Awaitable, Callable
from contextlib import suppress

import trio

from swarmtui.agent.reports import StatusReports
from swarmtui.agent.session import AgentSession, SessionConnector, SessionLost
from swarmtui.objects.dispatch import (
    Assignment,
    Beat,
    Register,
    Registered,
    ReportReceived,
    SessionEnded,
    StatusReport,
    ValueGiven,
    ValueWanted,
)
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import Narrate
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.manifest import NodeEntry
from swarmtui.objects.records import NodeDescription
from swarmtui.stretched_clock import NODE_CLOCK

RECONNECT_S_MIN = 0.02
RECONNECT_S_MAX = 0.25
REGISTER_LIMIT_S = 2.0  # if registering takes longer, another manager is tried
COALESCE_S = 0.004  # how long a status waits to be batched with others
TRANSIENT_S = 0.03  # states below RUNNING are reported after this delay, unless the next state replaces them
GAP_S = 0.5  # A timer that fires this late means that the machine was suspended or the node was paused.
HEARTBEAT_S_MIN = 0.05


class LeaderSession:
    """The agent's side of the session. It sends the statuses in `reports`, and passes on each assignment."""

    def __init__(
        self,
        node: NodeEntry,
        description: NodeDescription,
        connect: SessionConnector,
        reports: StatusReports,
        on_assignment: Callable[[Assignment], Awaitable[None]],
        narrate: Narrate,
    ) -> None:
        self._node = node
        self._description = description
        self._connect = connect
        self._reports = reports
        self._on_assignment = on_assignment
        self._narrate = narrate
        self._woken = trio.Event()
        self._all_acknowledged = trio.Event()
        self._leave_reason = ""  # why the node is leaving, once `leave` has been called
        self._has_left = trio.Event()
        self._answered_at = 0.0  # when the leader last showed that it hears this node
        self._silence_max_s = 0.0  # how long the leader may be silent; known once the node has registered
        self._current_session: tuple[AgentSession, str] | None = None
        self.on_value: Callable[[ValueGiven], None] = lambda response: None
        self.is_open = False

    def wake(self) -> None:
        """Wake the task that sends status reports."""
        self._woken.set()

    async def request_secret_or_config(self, task_id: str, id: str) -> None:
        """Request a secret or config from the leader, if connected. The response is passed to `on_value`."""
        if self.is_open and self._current_session is not None:
            session, session_id = self._current_session
            with suppress(SessionLost):
                await session.send(ValueWanted(session_id, task_id, id))

    def on_gap(self) -> None:
        """Restart the timeout for the leader's messages, because this process was suspended or paused."""
        self._answered_at = NODE_CLOCK.now()

    async def wait_until_acknowledged(self) -> None:
        """Wait until the leader has stored all reports."""
        while not self._reports.is_all_acknowledged:
            if self._all_acknowledged.is_set():
                self._all_acknowledged = trio.Event()
            await self._all_acknowledged.wait()

    async def leave(self, reason: str) -> None:
        """Wait until all reports are acknowledged, then tell the leader that the node stops, and end the session."""
        await self.wait_until_acknowledged()
        self._leave_reason = reason
        self._woken.set()
        await self._has_left.wait()

    async def run(self) -> None:
        """Open one session after another, until cancelled or `leave` is called."""
        is_loss_logged = False  # Log the lack of a session once, not at every retry.
        pause_s = RECONNECT_S_MIN
        while not self._leave_reason:
            was_open, reason = await self._run_session()
            if (was_open or not is_loss_logged) and not self._leave_reason:
                text = f"{self._node.name} has no session with a leader: {reason}; its tasks keep running"
                self._narrate(EventKind.NODE, text, object=self._node.id)
            is_loss_logged = True
            pause_s = RECONNECT_S_MIN if was_open else min(pause_s * 2, RECONNECT_S_MAX)
            await trio.sleep(pause_s * random.uniform(0.5, 1.0))
        self._has_left.set()

    async def _run_session(self) -> tuple[bool, str]:
        """Run one session. Return whether registration succeeded, and why the session ended."""
        try:
            async with await self._connect.open(self._is_session_urgent()) as session:
                session_id = new_id()
                registered = await self._register(session, session_id)
                self._reports.start_session()
                self._woken.set()
                self.on_gap()
                self._current_session = (session, session_id)
                self.is_open = True
                text = f"{self._node.name} registered with the leader of term {registered.term}"
                self._narrate(EventKind.NODE, text, object=self._node.id)
                try:
                    return True, await self._run_loops(session, session_id, registered)
                finally:
                    self.is_open = False
        except SessionLost as error:
            return False, str(error)

    def _is_session_urgent(self) -> bool:
        """Whether the node risks being marked Down: by the next attempt, the leader will have been silent too long."""
        return NODE_CLOCK.now() + RECONNECT_S_MAX >= self._answered_at + self._silence_max_s

    async def _register(self, session: AgentSession, session_id: str) -> Registered:
        with NODE_CLOCK.move_on_after(REGISTER_LIMIT_S):
            await session.send(Register(self._node.id, session_id, self._description, self._node.address))
            async for message in session:
                if message.session != session_id:
                    continue
                if isinstance(message, Registered):
                    return message
                if isinstance(message, SessionEnded):
                    raise SessionLost(message.reason)
            raise SessionLost("the session closed during registration")
        raise SessionLost(f"registration timed out after {REGISTER_LIMIT_S:g} s")

    async def _run_loops(self, session: AgentSession, session_id: str, registered: Registered) -> str:
        """Run the heartbeat, report and receive loops until one of them ends, and return its reason."""
        reasons: list[str] = []

        async def run_loop(loop: Callable[[AgentSession, str, Registered], Awaitable[str]]) -> None:
            try:
                reasons.append(await loop(session, session_id, registered))
            except SessionLost as error:
                reasons.append(str(error))
            nursery.cancel_scope.cancel()

        # The leader takes the first heartbeat to mean that it has heard of every task that ended before this session.
        # So the reports go first.
        while (report := self._reports.next_report(NODE_CLOCK.now())) is not None:
            await session.send(StatusReport(session_id, *report))
        async with trio.open_nursery() as nursery:
            nursery.start_soon(run_loop, self._send_heartbeats)
            nursery.start_soon(run_loop, self._send_reports)
            nursery.start_soon(run_loop, self._receive_messages)
        return reasons[0]

    async def _receive_messages(self, session: AgentSession, session_id: str, _: Registered) -> str:
        async for message in session:
            if message.session != session_id:  # a late message from an earlier session
                continue
            match message:
                case Assignment():
                    await self._on_assignment(message)
                case ValueGiven():
                    self.on_value(message)
                case ReportReceived():
                    self._answered_at = NODE_CLOCK.now()
                    self._reports.acknowledge(message.serial)
                    self.wake()  # Another report may be sent now.
                    if self._reports.is_all_acknowledged:
                        self._all_acknowledged.set()
                case Beat():
                    self._answered_at = NODE_CLOCK.now()
                case SessionEnded():
                    return message.reason
                case _:
                    continue
        return "the connection closed"

    async def _send_heartbeats(self, session: AgentSession, session_id: str, registered: Registered) -> str:
        pause_s = max(registered.heartbeat_s, HEARTBEAT_S_MIN)
        # The leader marks this node Down after `node_timeout_s` without a heartbeat. Give up on a silent session
        # halfway between the next heartbeat and that timeout, which leaves the other half for reconnecting.
        self._silence_max_s = (pause_s + registered.node_timeout_s) / 2
        beat = Beat(session_id)
        while True:
            due = NODE_CLOCK.now() + pause_s * NODE_CLOCK.beat_share
            with NODE_CLOCK.move_on_after(registered.node_timeout_s) as limit:
                await session.send(beat)
            if limit.cancelled_caught:
                return f"could not send a heartbeat for {registered.node_timeout_s:g} s"
            await self._sleep_while_answered(due)

    async def _sleep_while_answered(self, until: float) -> None:
        """Sleep until this time. Raises SessionLost as soon as the leader has been silent for too long."""
        while True:
            wake_at = min(until, self._answered_at + self._silence_max_s)
            with NODE_CLOCK.move_on_at(wake_at):
                await trio.sleep_forever()
            now = NODE_CLOCK.now()
            if now > wake_at + GAP_S:
                self.on_gap()
            if self._answered_at + self._silence_max_s <= wake_at:
                raise SessionLost(f"the leader has been silent for {now - self._answered_at:.1f} s")
            if wake_at == until:
                return

    async def _send_reports(self, session: AgentSession, session_id: str, _: Registered) -> str:
        while True:
            if self._leave_reason and self._reports.is_all_acknowledged:
                await session.send(SessionEnded(session_id, self._leave_reason, is_stopping=True))
                return self._leave_reason
            report = self._reports.next_report(NODE_CLOCK.now())
            if report is not None:
                await session.send(StatusReport(session_id, *report))
                continue
            with NODE_CLOCK.move_on_at(self._reports.expires_at or float("inf")):
                await self._wait_for_status()
            self._reports.expire(NODE_CLOCK.now())

    async def _wait_for_status(self) -> None:
        """Wait for a status to report, and then briefly for more to batch with it."""
        await self._woken.wait()
        if not self._reports.can_send:
            self._woken = trio.Event()
            return
        with trio.move_on_after(TRANSIENT_S):
            while not self._reports.is_urgent and not self._leave_reason:
                self._woken = trio.Event()
                await self._woken.wait()
        self._woken = trio.Event()
        await trio.sleep(COALESCE_S)
