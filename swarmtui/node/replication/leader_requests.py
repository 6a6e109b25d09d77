"""Tracks membership changes and leadership transfers until their outcome is known."""

from collections.abc import Callable

from swarmtui.raft.changes import Change
from swarmtui.raft.effects import Accepted, Refused
from swarmtui.raft.inputs import Input, MembersAsked, TransferAsked

RequestCallback = Callable[[Refused | None], None]
"""Called with the refusal, or with None once the change is appended or the transfer has begun."""


class LeaderRequests:
    """The pending requests. Their tickets (request IDs) are negative, because `Proposals` uses positive ones."""

    def __init__(self, feed: Callable[[Input], None]) -> None:
        self._feed = feed
        self._waiting: dict[int, RequestCallback] = {}  # keyed by ticket
        self._ticket = 0

    def change_members(self, term: int, changes: tuple[Change, ...], callback: RequestCallback) -> None:
        self._feed(MembersAsked(self._new_ticket(callback), term, changes))

    def transfer(self, target: str, callback: RequestCallback) -> None:
        """Request a transfer to the member `target`, or to the most up-to-date one if it is ""."""
        self._feed(TransferAsked(self._new_ticket(callback), target))

    def _new_ticket(self, callback: RequestCallback) -> int:
        self._ticket -= 1
        self._waiting[self._ticket] = callback
        return self._ticket

    def on_response(self, effect: Accepted | Refused) -> bool:
        """Pass the core's response to the request's callback. Return False if no request has this ticket."""
        callback = self._waiting.pop(effect.ticket, None)
        if callback is None:
            return False
        callback(effect if isinstance(effect, Refused) else None)
        return True
