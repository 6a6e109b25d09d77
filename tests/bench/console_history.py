"""Measures a jump and a step in the console's ten-minute history, and the memory that the history takes.

python -m tests.bench.console_history [events a second] [seconds] [--beside CHECKOUT]
"""

import argparse
import asyncio
import gc
import random
import resource
import statistics
import subprocess
import sys
import time
from functools import partial

from swarmtui.console.start import finish_startup_gc
from tests.bench.comparison import add_beside_option
from tests.console.support.scenes import scripted

JUMPS = 40


async def measure(rate: int, seconds: int) -> None:
    gc.disable()  # as `open_console` does
    app, cluster = scripted()
    dice = random.Random(1)
    async with app.run_test(size=(160, 48)) as pilot:
        await cluster.wait_until_started()
        finish_startup_gc()
        cluster.open()
        for tenth in range(seconds * 10):
            for _ in range(rate // 10):
                cluster.now += 1 / rate
                cluster.event("n1", "task", f"task web.{dice.randrange(99)} running on n2 pid {dice.randrange(99_999)}")
            cluster.step(0.0, writes=1)
            if tenth % 10 == 0:
                app.paint()
        app.action_toggle_hold()
        await pilot.pause()
        travel, timeline = app.state.travel, app.state.travel.timeline
        print(f"kept     {timeline.ends - timeline.begins:4.0f} of {seconds} s at {rate:,} events a second")
        jumps = [partial(travel.show, dice.uniform(timeline.begins + 5, timeline.ends)) for _ in range(JUMPS)]
        for name, moves in (("a jump", jumps), ("a step", [partial(travel.step_to_event, -1)] * JUMPS)):
            took = []
            for move in moves:
                began = time.process_time()
                move()
                app.paint()
                took.append((time.process_time() - began) * 1000)
            print(
                f"{name}   {statistics.median(took):4.0f} ms of processor in the median, "
                f"{max(took):.0f} at worst (budget 100)"
            )
    print(f"memory   {resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024:4.0f} MiB at most (budget 150 MB)")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rate", type=int, nargs="?", default=1000, help="events a second (1000)")
    parser.add_argument("seconds", type=int, nargs="?", default=600, help="for how long (600)")
    add_beside_option(parser)
    arguments = parser.parse_args()
    asyncio.run(measure(arguments.rate, arguments.seconds))
    if arguments.beside:
        print("\nthe baseline:", flush=True)
        command = [sys.executable, "-m", "tests.bench.console_history", str(arguments.rate), str(arguments.seconds)]
        subprocess.run(command, cwd=arguments.beside, check=True)  # `-m` looks in the working directory first
