"""Makes and loads recordings."""

import math
from pathlib import Path

from swarmtui.client.recording_file import RecordingReader
from swarmtui.console.history.recorder import Recorder
from swarmtui.console.history.reorder_buffer import TimedObservation
from swarmtui.console.history.replay import Replay
from swarmtui.console.model.fold import Model
from tests.console.support.timelines import MANIFEST


def record(path: Path, stream: list[TimedObservation], start: int = 0) -> RecordingReader:
    model = Model(MANIFEST)
    recorder = Recorder(model)
    for place, (now, observation) in enumerate(stream):
        if place == start:
            recorder.start(path, now)
        model.apply_observation(observation, now)
        recorder.add(observation, now)
    recorder.stop()
    return RecordingReader(path)


def loaded_replay(reader: RecordingReader) -> Replay:
    replay = Replay(reader, lambda: 0.0)
    replay.continue_reading(math.inf)
    return replay


RECORDING = Path(__file__).parents[2] / "data" / "recording-1.rec"
