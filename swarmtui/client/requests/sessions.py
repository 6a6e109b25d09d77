"""Numbers a client's writes so that the store can recognize retries (`store.sessions`)."""

from __future__ import annotations

import secrets

from swarmtui.objects.operations import SESSION_RESULTS_MAX

SESSION_BITS = 63
IN_FLIGHT_MAX = SESSION_RESULTS_MAX // 2  # limit on the newest serial minus the lowest unanswered one


class Session:
    """A client session. `since` is the highest log index that the client had seen when it created the session."""

    def __init__(self, since: int) -> None:
        self.id = 1 + secrets.randbits(SESSION_BITS)
        self.since = since
        self.lowest = 1  # all lower serials are answered
        self.is_expired = False  # the store has forgotten this session
        self._serial = 0
        self._answered: set[int] = set()  # the answered serials above `lowest`

    @property
    def needs_replacing(self) -> bool:
        """Whether the next write needs a new session."""
        return self.is_expired or self._serial - self.lowest >= IN_FLIGHT_MAX

    def next_serial(self) -> int:
        """Return the serial for a new request. Pass it to `mark_answered` eventually, or the session fills up."""
        self._serial += 1
        return self._serial

    def mark_answered(self, serial: int) -> None:
        """Record that a request will not be sent again, because it is decided or abandoned."""
        answered = self._answered
        if serial != self.lowest:
            answered.add(serial)
            return
        self.lowest += 1
        while answered and self.lowest in answered:
            answered.discard(self.lowest)
            self.lowest += 1
