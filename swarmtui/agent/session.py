"""The transport of an agent's session with the leader. The node implements it over the network or in-process."""

from types import TracebackType
from typing import Protocol, Self

from swarmtui.objects.dispatch import DispatchMessage


class SessionLost(Exception):
    """The session has ended or could not be opened. The agent will reconnect."""


class AgentSession(Protocol):
    """A two-way message stream. Use it as an async context manager, and iterate over it to receive."""

    async def send(self, message: DispatchMessage) -> None:
        """Send a message to the leader. Raises SessionLost."""
        ...

    def __aiter__(self) -> Self: ...

    async def __anext__(self) -> DispatchMessage:
        """Receive the next message. Raises SessionLost, or StopAsyncIteration when the session ends."""
        ...

    async def __aenter__(self) -> Self: ...

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> bool | None: ...


class SessionConnector(Protocol):
    async def open(self, is_urgent: bool) -> AgentSession:
        """Connect to the leader through a manager that reaches it. Raises SessionLost.

        `is_urgent` means that the node may soon be marked Down, which justifies a more costly search.
        """
        ...
