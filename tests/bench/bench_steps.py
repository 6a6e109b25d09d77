"""Measures what Raft steps cost the leader and the console: `python -m tests.bench.bench_steps [--beside CHECKOUT]`.

Three managers take 50 writes a second, of which every step is recorded, and then 5,000, which are only counted. At that
rate, a console in a 160x48 pty shows the messages. The last figures are the time to draw one step of a long history.
"""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter
from contextlib import ExitStack
from itertools import cycle, islice
from pathlib import Path

from msgspec.structs import replace

from swarmtui.console.raft_screen.layout import draw_raft_screen
from swarmtui.console.raft_screen.picture import RaftPicture
from swarmtui.console.step_rows.kept import KeptRows
from swarmtui.steps.history import StepHistory
from tests.bench.comparison import add_beside_option, checkouts, print_medians
from tests.bench.console_cost import HELP_TEXT, Terminal
from tests.bench.console_idle import ROUNDS, WatchedProject, usage
from tests.console.support.lab_steps import OVERWRITE, lab_history

RATES = (50, 5000)
SECONDS = 6
TICKS_PER_S = 50
KEY_PRESSES = 5
HISTORY_SIZES = (10_000, 100_000)
STEPS_DRAWN = 50
CLIENT = f"""
import sys, swarmtui, trio

async def write(rate):
    async with swarmtui.connect() as cluster, trio.open_nursery() as nursery:
        began = trio.current_time()
        for tick in range({SECONDS * TICKS_PER_S}):
            await trio.sleep_until(began + tick / {TICKS_PER_S})
            for number in range(rate // {TICKS_PER_S}):
                nursery.start_soon(cluster.kv.put, f"key{{number}}", str(tick))

trio.run(write, int(sys.argv[1]))
"""


def long_history(size: int) -> StepHistory:
    """Return the steps of an election, a partition and a repair, over and over."""
    scene = lab_history(OVERWRITE)
    history = StepHistory()
    history.add_entries(scene.entries.values())
    counts = Counter()
    for stamp, step in enumerate(islice(cycle(scene.steps), size)):
        counts[step.node] += 1
        history.add(replace(step, stamp=stamp, number=counts[step.node]))
    return history


def start_writes(project: WatchedProject, rate: int) -> subprocess.Popen:
    environment = {**os.environ, **project.variables, "PYTHONPATH": str(project.checkout)}
    return subprocess.Popen([sys.executable, "-c", CLIENT, str(rate)], cwd=project.directory, env=environment)


def key_response_ms(project: WatchedProject) -> float:
    terminal = project.terminal
    with start_writes(project, RATES[-1]) as client:
        terminal.drain(SECONDS / 3)
        times_s = []
        for _ in range(KEY_PRESSES):
            os.write(terminal.main, b"?")
            times_s.append(terminal.until(HELP_TEXT, 10))
            os.write(terminal.main, b"\r")
            terminal.drain(0.3)
        while client.poll() is None:
            terminal.drain(0.1)
    return 1000 * statistics.median(times_s)


def measure_cluster(checkout: Path) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as name, ExitStack() as stack:
        project = WatchedProject(checkout, Path(name))
        (project.directory / "cluster.toml").write_text("[cluster]\nmanagers = 3\n")
        stack.callback(project.run, "down")
        project.run("up", "-d")
        figures = {}
        for rate in RATES:
            leader = project.leader()
            before_s, _ = usage(leader)
            start_writes(project, rate).wait()
            figures[f"leader's CPU for a write at {rate} a second (ms)"] = (
                1000 * (usage(leader)[0] - before_s) / (rate * SECONDS)
            )
        project.terminal = Terminal(checkout, ["-m", "swarmtui", "console"], project.directory, project.variables)
        stack.callback(project.terminal.close)
        project.terminal.until(b"LEADER", 30)
        os.write(project.terminal.main, b"f")
        return figures | {f"response to a key at {RATES[-1]} a second (ms)": key_response_ms(project)}


def measure_drawing() -> dict[str, float]:
    figures = {}
    for size in HISTORY_SIZES:
        history = long_history(size)
        kept_rows = KeptRows()
        kept_rows.extend(history, "", size // 2)
        began = time.process_time()
        for position in range(size // 2, size // 2 + STEPS_DRAWN):
            picture = RaftPicture(history, position, position - 1, current=position, folds=True, kept_rows=kept_rows)
            draw_raft_screen(picture, 160, 46)
        figures[f"drawing one of {size:,} steps (ms)"] = 1000 * (time.process_time() - began) / STEPS_DRAWN
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    add_beside_option(parser)
    compared = checkouts(parser.parse_args())
    print_medians([[measure_cluster(checkout) for checkout in compared] for _ in range(ROUNDS)])
    print_medians([[measure_drawing()] for _ in range(ROUNDS)])


if __name__ == "__main__":
    main()
