"""The time from a key to the lab's repainted screen, after 1,000 moves: `python -m tests.bench.bench_lab`.

It runs the real command in a pseudo-terminal of 160x48, with five nodes. The baseline is the same after 30 moves.
"""

import argparse
import os
import random
import select
import statistics
import subprocess
import sys
import tempfile
import termios
import time
from pathlib import Path

from swarmtui.lab.run import LabRun
from swarmtui.lab.script import Script
from tests.lab.random_moves import make_random_move

BASELINE_MOVES = 30
QUIET_S, TIMEOUT_S = 0.15, 30
BACK, FORWARD = b"\x1b[D", b"\x1b[C"
KEYS = [BACK] * 10 + [FORWARD] * 10 + [b"t", b"\r", b"a", b"w", b"\t"] * 2


def painted_at(terminal: int) -> float:
    """Wait for output, and return the time of its last byte."""
    assert select.select([terminal], [], [], TIMEOUT_S)[0], "the screen did not change"
    while True:
        os.read(terminal, 1 << 16)
        last = time.perf_counter()
        if not select.select([terminal], [], [], QUIET_S)[0]:
            return last


def key_times_ms(script: Path) -> list[float]:
    terminal, child = os.openpty()
    termios.tcsetwinsize(child, (48, 160))
    command, env = [sys.executable, "-m", "swarmtui", "lab", str(script)], {**os.environ, "TERM": "xterm-256color"}
    with subprocess.Popen(command, stdin=child, stdout=child, stderr=child, env=env) as process:
        os.close(child)
        try:
            output, times = b"", []
            while b"SIMULATED" not in output:
                output += os.read(terminal, 1 << 16)
            for key in [b"\t", *KEYS]:
                pressed = time.perf_counter()
                os.write(terminal, key)
                times.append((painted_at(terminal) - pressed) * 1000)
            return times[1:]  # the first key also waits for the rest of the first frame
        finally:
            process.kill()
            os.close(terminal)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--moves", type=int, default=1000)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    for moves in (BASELINE_MOVES, options.moves):
        run, rng = LabRun(Script(nodes=5)), random.Random(1)
        for _ in range(moves):
            make_random_move(run, rng)
        with tempfile.TemporaryDirectory() as directory:
            script = Path(directory, "run.lab")
            script.write_text(run.text())
            rounds = [key_times_ms(script) for _ in range(options.rounds)]
        median, worst = (statistics.median(map(figure, rounds)) for figure in (statistics.median, max))
        print(f"after {moves} moves: median {median:.0f} ms, worst {worst:.0f} ms")


if __name__ == "__main__":
    main()
