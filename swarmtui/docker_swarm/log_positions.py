"""Tells the lines that Docker sends again from new ones. This does no I/O.

Docker repeats lines when we reconnect, or when a node reconnects to the leader. So a line that is older than the last
one is usually a repetition. But it is new if the node's clock was set back. A repetition starts with a line that was
seen before, and ends with the last one.
"""

from collections import deque

RECENT_LINES_MAX = 1000  # with a longer `tail`, the lines that a node repeats may count as new


class LogPosition:
    """How far one stream of one task was read."""

    def __init__(self) -> None:
        self._time = 0.0
        self._texts: set[str] = set()  # of the lines that have that time
        self._is_repeating = False
        # A node that reconnects starts again with the first line of our request, or with its last few lines.
        self._first_time: float | None = None
        self._recent_times = deque[float](maxlen=RECENT_LINES_MAX)

    def reconnect(self, since: float) -> None:
        """Expect the lines from the time `since` again."""
        self._is_repeating = since <= self._time
        self._first_time = None

    def is_new(self, time: float, text: str) -> bool:
        """Whether the line that has just arrived is new. If so, pass it to `advance` once it is reported."""
        if time >= self._time:
            self._is_repeating = False
        elif not self._is_repeating:
            self._is_repeating = time == self._first_time or time in self._recent_times
        if self._first_time is None:
            self._first_time = time
        return not self._is_repeating and (time != self._time or text not in self._texts)

    def advance(self, time: float, text: str) -> None:
        if time != self._time:
            self._time = time
            self._texts = set()
            self._recent_times.append(time)
        self._texts.add(text)
