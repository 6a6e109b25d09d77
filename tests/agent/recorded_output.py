"""Records a task's output as the launcher does."""

import math
import os
from pathlib import Path

from swarmtui.agent.launcher.output import OutputRecorder


def record(directory: Path, *writes: bytes, is_terminal: bool = False) -> OutputRecorder:
    """Record these writes, with a flush after each."""
    read, write = os.pipe()
    recorder = OutputRecorder(str(directory), {read: "stderr"}, is_terminal=is_terminal)
    for data in writes:
        os.write(write, data)
        recorder.read(read)
        recorder.flush(math.inf)
    os.close(write)
    recorder.finish()
    return recorder
