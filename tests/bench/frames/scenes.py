"""Plays the scenes of one seed for `console_frames`: `python -m tests.bench.frames.scenes SEED INPUTS RESULT`."""

import gc
import pickle
import sys
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

from swarmtui.node import answers
from tests.bench.frames.frame import Frame
from tests.system.virtual.world import World, simulate

NODE_PID = 9_999_999  # a node's details would show this process's ID, which differs from run to run


async def play(world: World, seed: int, inputs: int) -> dict[str, list[Frame]]:
    # Textual keeps the clocks that it finds when it is imported, and only now are those the virtual ones.
    assert "textual" not in sys.modules
    from tests.bench.frames.consoles import Scenes

    scenes = Scenes(world, seed, inputs)
    return {
        "a cluster": await scenes.console("cluster", managers=5, workers=1),
        "its replay": await scenes.replay("cluster"),
        "a project": await scenes.console("project", managers=1, workers=0),
        "a lesson": await scenes.lesson(),
    }


if __name__ == "__main__":
    gc.set_threshold(100_000)
    seed, inputs, result = sys.argv[1:]
    with patch.object(answers, "os", SimpleNamespace(getpid=lambda: NODE_PID)):
        frames = simulate(partial(play, seed=int(seed), inputs=int(inputs)), int(seed))
    Path(result).write_bytes(pickle.dumps(frames))
