"""Buffers observations from the network until the next repaint.

A full buffer first drops outdated node status updates, then the oldest observations. The header shows how
many were dropped.
"""

from collections import deque
from collections.abc import Callable

from swarmtui.console.model.fold import Model
from swarmtui.console.model.observations import MarkSeen, Observation

BUFFERED_MAX = 20_000
APPLIED_PER_TICK_MAX = 4_000  # observations applied per tick, so that a flood never delays key handling


class Buffer:
    """The observations that await the next repaint, each with the time of its arrival."""

    def __init__(self) -> None:
        self._waiting: deque[tuple[float, Observation]] = deque()
        self.dropped = 0

    def __len__(self) -> int:
        return len(self._waiting)

    def put(self, observation: Observation, now: float) -> None:
        if len(self._waiting) >= BUFFERED_MAX:
            self._drop_excess()
        self._waiting.append((now, observation))

    def _drop_excess(self) -> None:
        """Keep only each node's newest status update, and at most half a buffer of the newest observations."""
        before = len(self._waiting)
        newest: dict[str, int] = {}
        for position, (_, observation) in enumerate(self._waiting):
            if isinstance(observation, MarkSeen):
                newest[observation.node] = position
        current = []
        for position, (now, observation) in enumerate(self._waiting):
            is_outdated = isinstance(observation, MarkSeen) and newest[observation.node] != position
            if not is_outdated:
                current.append((now, observation))
        self._waiting = deque(current[-BUFFERED_MAX // 2 :])
        self.dropped += before - len(self._waiting)

    def drain(self, model: Model, *listeners: Callable[[Observation, float], None]) -> int:
        """Pass up to APPLIED_PER_TICK_MAX observations to the model and the `listeners`. Return their number."""
        count = min(len(self._waiting), APPLIED_PER_TICK_MAX)
        for _ in range(count):
            now, observation = self._waiting.popleft()
            model.apply_observation(observation, now)
            for listener in listeners:
                listener(observation, now)
        return count
