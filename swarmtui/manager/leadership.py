"""The manager's interface to its node: the store, proposals and agent sessions. `node` and `sim` implement it."""

from typing import Protocol

import attrs
import trio

from swarmtui.objects.dispatch import DispatchMessage
from swarmtui.objects.events.data import Narrate
from swarmtui.objects.operations import Result, Transaction
from swarmtui.store import Store


class ProposalRefused(Exception):
    """The proposal was not appended, for example for lack of a quorum or of disk space. It may be retried."""


class LeadershipLost(ProposalRefused):
    """The proposal was not appended because this leadership is ending. The node is about to cancel the manager."""


class OutcomeUnknown(Exception):
    """The proposal may have been appended and may still be applied."""


class Leadership(Protocol):
    """This node's leadership for one Raft term. A proposal is either appended in that term or refused."""

    @property
    def term(self) -> int: ...
    @property
    def store(self) -> Store: ...
    async def propose(self, transaction: Transaction) -> Result:
        """Propose a transaction and wait until it is applied locally. Raises ProposalRefused or OutcomeUnknown."""
        ...

    async def confirm_leadership(self) -> None:
        """Wait until a quorum confirms that this node still leads. Replies to earlier heartbeats do not count."""
        ...

    def no_quorum_s(self) -> float:
        """Return the total time, on the clock of `now`, in which this leader has heard no majority."""
        ...

    @property
    def narrate(self) -> Narrate: ...
    def now(self) -> float: ...
    def wall_time(self) -> float: ...
    def new_id(self) -> str: ...


@attrs.frozen
class SessionKey:
    """Identifies an agent's session. `node_id` comes from the node's certificate, `session` is a random ID chosen by
    the agent, and `via` is the manager that relays the session.
    """

    node_id: str
    session: str
    via: str


@attrs.frozen
class SessionBroken:
    """The agent has ended the session, or its connection has closed. `reason` is human-readable."""

    reason: str = ""
    is_stopping: bool = False  # the node is stopped gracefully


class SessionPort(Protocol):
    """The interface to all agent sessions, including those that other managers relay. It is not a TCP port."""

    @property
    def incoming(self) -> trio.MemoryReceiveChannel[tuple[SessionKey, DispatchMessage | SessionBroken]]: ...
    def send(self, key: SessionKey, message: DispatchMessage) -> None:
        """Send a message without blocking. It is dropped if the session has ended."""
        ...

    async def probe(self, node_id: str, address: str) -> bool:
        """Connect to a node and return whether the connection was refused. Only that shows that it is dead."""
        ...
