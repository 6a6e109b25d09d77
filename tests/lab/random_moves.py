"""Seeded random moves, weighted so that leaders are elected and writes commit between the faults."""

import random
from contextlib import suppress

from swarmtui.lab.moves import default_next_move
from swarmtui.lab.run import LabRun
from swarmtui.lab.syntax import InvalidMove


def make_random_move(run: LabRun, rng: random.Random) -> None:
    cluster, position = run.cluster, run.position
    while run.position == position:
        node, other = rng.sample(list(cluster.nodes), 2)
        message = rng.choice([*cluster.in_flight] or [0])
        weights = {
            default_next_move(cluster) or "settle": 10,
            f"deliver {message}": 20,
            f"drop {message}": 3,
            f"duplicate {message}": 2,
            "settle": 4,
            f"timeout {node}": 3,
            f"write {node}": 8,
            f"read {node}": 4,
            f"crash {node}": 1,
            f"restart {node}": 8,
            f"partition {node} {other}": 1,
            "heal": 2,
            f"stall {node}": 1,
            f"sync {node}": 4,
        }
        with suppress(InvalidMove):
            run.make_move(rng.choices(list(weights), list(weights.values()))[0])
