"""`python -m tests.bench.bench_lab`: saving a run as a web page, and the lab's clock while nothing happens.

A page's time is that of the whole command. The clock's is CPU time, without drawing.
"""

import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from swarmtui.lab.run import LabRun
from swarmtui.lab.script import parse_script
from swarmtui.lab.timekeeping import pass_time

RUNS = 3
SECOND_MS = 1000
WRITE_INTERVAL_MS = 100
IDLE_PART_S = 30  # of the lab's time, which takes twenty minutes on the screen
IDLE_PARTS = 3


def elected_run() -> LabRun:
    run = LabRun(parse_script("nodes 5\n", "bench"))
    pass_time(run, SECOND_MS)
    return run


def script_with_writes(move_count: int) -> str:
    run = elected_run()
    (leader,) = run.leaders
    while run.position < move_count:
        run.make_move(f"write {leader}")
        pass_time(run, WRITE_INTERVAL_MS)
    return "nodes 5\n" + "".join(f"{step.move}\n" for step in run.steps[:move_count])


def measure_page(name: str, scene: str, folder: Path) -> None:
    page = folder / "page.html"
    times = []
    for _ in range(RUNS):
        page.unlink(missing_ok=True)
        began = time.perf_counter()
        subprocess.run(
            [sys.executable, "-m", "swarmtui", "lab", scene, "--save", page], check=True, capture_output=True
        )
        times.append(time.perf_counter() - began)
    print(f"{name:12} {statistics.median(times):5.2f} s {page.stat().st_size / 1000:5.0f} kB", flush=True)


def measure_idle_clock() -> None:
    run = elected_run()
    for part in range(1, IDLE_PARTS + 1):
        began = time.process_time()
        pass_time(run, IDLE_PART_S * SECOND_MS)
        print(f"idle, part {part} {time.process_time() - began:5.2f} s {run.position:5} moves", flush=True)


def main() -> None:
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        measure_page("figure-8", "figure-8", folder)
        for move_count in (100, 1000):
            script = folder / "writes.lab"
            script.write_text(script_with_writes(move_count))
            measure_page(f"{move_count} moves", str(script), folder)
    measure_idle_clock()


if __name__ == "__main__":
    main()
