"""Stores one segment of the timeline: its initial state, its observations and an index of its events."""

from array import array

from swarmtui.console.history.packed import Packed
from swarmtui.console.history.reorder_buffer import TimedObservation
from swarmtui.console.model.fold import Model
from swarmtui.console.model.observations import LogSeen, Observation, RecordsSeen
from swarmtui.console.model.row_filter import row_filter
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import Truncation

RECORD_BYTES = 2_000  # the approximate memory size of a task record


class Chunk:
    """A checkpoint of the model and the observations that follow it. After `compress`, nothing can be added.

    If the wall clock was set back, `shift` is how many seconds the chunk's times are ahead of it. `weight` estimates
    how many objects must be unpacked to show a time in this chunk.
    """

    def __init__(self, state: Model, start: float, shift: float) -> None:
        self.state = Packed(state)
        self.start = start
        self.shift = shift
        self.weight = 0
        self.size = self.state.size  # the estimated memory use in bytes
        self._items: list[TimedObservation] = []
        self._moments = array("d")
        self._texts: list[str] = []
        self._compressed: tuple[Packed[list[TimedObservation]], Packed[list[str]]] | None = None

    def add(self, moment: float, observation: Observation) -> None:
        self._items.append((moment, observation))
        self.weight += 1
        if isinstance(observation, LogSeen):
            self.weight += len(observation.lines.lines) // 4  # four log entries count as one observation
        elif isinstance(observation, RecordsSeen):
            self.size += RECORD_BYTES * len(observation.change.records)

    def index_event(self, moment: float, event: Event) -> None:
        self._moments.append(moment)
        text = f"{event.node}\n{event.kind}\n{event.text}"
        if Truncation.from_event(event):
            text += "\ndiscards discarded overwritten"  # as the Raft screen and the explanations call it
        self._texts.append(text)

    def compress(self) -> None:
        self._compressed = Packed(self._items), Packed(self._texts)
        self._items = []
        self._texts = []
        self.size += sum(part.size for part in self._compressed) + self._moments.itemsize * len(self._moments)

    def observations(self) -> list[TimedObservation]:
        return self._items if self._compressed is None else self._compressed[0].unpack()

    def event_moments(self, words: str) -> list[float]:
        """Return the moments of the events that match the filter `words`."""
        positions = [position for position, moment in enumerate(self._moments) if moment >= self.start]
        if words:
            texts = self._texts if self._compressed is None else self._compressed[1].unpack()
            positions = row_filter(words).select(positions, lambda position: [texts[position]])
        return [self._moments[place] for place in positions]
