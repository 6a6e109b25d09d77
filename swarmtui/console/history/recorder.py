"""Writes observations to a recording and reads them back.

Recordings get shared, so they never contain task output, and their records have hidden values.
"""

from collections import deque
from collections.abc import Iterator
from pathlib import Path
from typing import get_args

import attrs
import msgspec

from swarmtui.client.recording_file import RecordingReader, RecordingWriter
from swarmtui.console.history.older_records import with_current_specs
from swarmtui.console.history.opening import opening_observations
from swarmtui.console.history.reorder_buffer import TimedObservation
from swarmtui.console.model.fold import Model
from swarmtui.console.model.observations import (
    EventSeen,
    HostSeen,
    NodeLinked,
    NodesSeen,
    Observation,
    OutputSeen,
    RecordsSeen,
    StepsSeen,
)
from swarmtui.console.model.swarm_assessment import SWARM_PROFILE
from swarmtui.console.share.hidden_values import HiddenValues
from swarmtui.objects.encoding.codec import converter
from swarmtui.objects.events import Event
from swarmtui.steps.step import StepBatch
from swarmtui.wire.node_calls import RecordsChanged

RECORDED = {cls.__name__: cls for cls in (Event, *get_args(Observation))}
converter.register_unstructure_hook(StepBatch, msgspec.to_builtins)
converter.register_structure_hook(StepBatch, lambda fields, _: msgspec.convert(fields, StepBatch))

OPENING_BATCHES = 500  # how many earlier batches of steps a recording begins with
LOG_END_ROWS = 20
LINE_RECORDS_MAX = 500  # records per line, because the reader limits the line length


class Recorder:
    """Writes a recording. Pass it observations even before `start`, so that it knows the initial state.

    `start`, `flush` and `stop` raise RecordingError, which ends the recording.
    """

    def __init__(self, model: Model) -> None:
        self.events = 0  # the number of events recorded
        self._model = model
        self._hidden_values = HiddenValues()
        self._writer: RecordingWriter | None = None
        self._latest: dict[tuple[type, str], TimedObservation] = {}
        self._earlier_steps: deque[StepsSeen] = deque(maxlen=OPENING_BATCHES)

    @property
    def path(self) -> Path | None:
        """The file being written, or None while not recording."""
        return None if self._writer is None else self._writer.path

    def add(self, observation: Observation, now: float) -> None:
        if isinstance(observation, NodeLinked | HostSeen | NodesSeen):
            key = type(observation), getattr(observation, "node", "")
            self._latest[key] = now, observation
        elif isinstance(observation, StepsSeen) and observation.batch.steps:
            self._earlier_steps.append(observation)
        self._write(observation, now)

    def start(self, path: Path, now: float) -> None:
        self._writer = RecordingWriter(path, self._model.manifest, now)
        self.events = 0
        for steps in self._earlier_steps:
            self._write(steps, now)
        for moment, observation in opening_observations(self._model, self._latest, now):
            self._write(observation, moment)
        self.flush()

    def flush(self) -> None:
        writer = self._writer
        self._writer = None  # if flushing fails, the recording has ended
        if writer is not None:
            writer.flush()
        self._writer = writer

    def stop(self) -> None:
        writer = self._writer
        self._writer = None
        if writer is not None:
            writer.close()

    def _write(self, observation: Observation, now: float) -> None:
        if self._writer is None or isinstance(observation, OutputSeen):
            return
        item: object = observation
        match observation:
            case EventSeen(event):
                item = event
                self.events += 1
            case RecordsSeen(node, change):
                # A Docker swarm's records are already redacted. Redacting again would lose the tags that show changes.
                if self._model.capabilities.is_local:
                    change = self._hidden_values.hide(change)
                for part in _split_change(change):
                    self._writer.add(now, RecordsSeen(node, part))
                return
            case HostSeen(report) if report is not None:
                item = HostSeen(attrs.evolve(report, directory=""))
        self._writer.add(now, item)


def _split_change(change: RecordsChanged) -> Iterator[RecordsChanged]:
    while len(change.records) > LINE_RECORDS_MAX:
        yield attrs.evolve(change, records=change.records[:LINE_RECORDS_MAX], removed=(), more=True)
        change = attrs.evolve(change, records=change.records[LINE_RECORDS_MAX:], reset=False)
    yield change


def log_tail_requests(model: Model, now: float) -> list[tuple[str, int, int]]:
    """Return the (node, first, last) requests that fetch the newest entries before they can be overwritten."""
    return model.log.tail_ranges(sorted(model.assessment(now).responding_nodes), LOG_END_ROWS)


def read_observations(reader: RecordingReader) -> Iterator[TimedObservation]:
    is_swarm = reader.manifest.profile == SWARM_PROFILE
    for moment, item in reader.items(RECORDED):
        if is_swarm and isinstance(item, RecordsSeen):
            yield moment, with_current_specs(item)
        else:
            yield moment, EventSeen(item) if isinstance(item, Event) else item
