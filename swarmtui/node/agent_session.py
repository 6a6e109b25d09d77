"""Connects the agent to the leader, through the local manager or a remote one.

A worker prefers the last known leader, then any connected manager, but avoids the one that it used last. Choosing the
leader only saves a hop, since every manager relays sessions.
"""

from __future__ import annotations

import random
from collections import deque
from collections.abc import Callable
from types import TracebackType

import trio

from swarmtui.agent.session import SessionLost
from swarmtui.objects.dispatch import DispatchMessage, SessionEnded

INBOX_MAX = 1_000  # the session ends if more messages than this are unread


class NodeAgentSession:
    """The agent's end of one session: `send` sends to the leader, and iterating yields the leader's messages."""

    def __init__(self, send: Callable[[DispatchMessage], bool]) -> None:
        self._send = send
        self._inbox: deque[DispatchMessage] = deque()
        self._arrived = trio.lowlevel.ParkingLot()
        self._ended = False

    async def send(self, message: DispatchMessage) -> None:
        """Send a message to the leader. Raises SessionLost."""
        await trio.lowlevel.checkpoint()
        if self._ended or not self._send(message):
            raise SessionLost("the connection to the manager was closed")

    def push(self, message: DispatchMessage) -> None:
        """Queue a message for the agent, or end the session if its inbox is full."""
        if len(self._inbox) >= INBOX_MAX:
            self.end()
            return
        self._inbox.append(message)
        self._arrived.unpark_all()

    def end(self) -> None:
        """End the session. The agent still receives the queued messages."""
        self._ended = True
        self._arrived.unpark_all()

    def __aiter__(self) -> NodeAgentSession:
        return self

    async def __anext__(self) -> DispatchMessage:
        await trio.lowlevel.checkpoint_if_cancelled()
        while not self._inbox:
            if self._ended:
                raise StopAsyncIteration
            await self._arrived.park()
        return self._inbox.popleft()

    async def __aenter__(self) -> NodeAgentSession:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> None:
        self.end()


class AgentConnector:
    """Opens sessions for this node's agent. `managers` returns the IDs of the managers that can carry one."""

    def __init__(self, send: Callable[[str, DispatchMessage], bool], managers: Callable[[], list[str]]) -> None:
        self._send = send
        self._managers = managers
        self._leader = ""
        self._via = ""
        self._session_id = ""  # chosen by the agent
        self._session: NodeAgentSession | None = None

    async def open(self) -> NodeAgentSession:
        """Open a session through a manager. Raises SessionLost if none is reachable."""
        await trio.lowlevel.checkpoint()
        via = self._choose_manager()
        session = NodeAgentSession(lambda message: self._send_via(via, message))
        self._via, self._session = via, session
        return session

    def _send_via(self, via: str, message: DispatchMessage) -> bool:
        self._session_id = message.session
        return self._send(via, message)

    def is_for_local_agent(self, via: str, message: DispatchMessage) -> bool:
        """Whether a message from the peer `via` is addressed to the local agent."""
        return via == self._via and message.session == self._session_id

    def _choose_manager(self) -> str:
        managers = self._managers()
        if not managers:
            raise SessionLost("no manager is reachable")
        if self._leader in managers and self._leader != self._via:
            return self._leader
        return random.choice([manager for manager in managers if manager != self._via] or managers)

    def deliver(self, via: str, message: DispatchMessage) -> None:
        """Pass a message from the manager `via` to the agent, if the current session goes through that manager."""
        if isinstance(message, SessionEnded):
            self._leader = message.leader_id or self._leader
        if self._session is not None and via == self._via:
            self._session.push(message)

    def on_disconnected(self, via: str) -> None:
        """End the current session if it goes through the manager `via`, whose connection has closed."""
        if self._session is not None and via == self._via:
            self._session.end()
