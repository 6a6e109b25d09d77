"""Measures what the Raft screen costs: `python -m tests.bench.console_messages`.

The real console runs in a 160x48 pty on the demo, at full speed and in slow motion. Rounds with the Raft screen closed
and open alternate. The figures are CPU time, as medians of three rounds.
"""

import argparse
import json
import os

import psutil

from tests.bench.comparison import ROOT, print_medians
from tests.bench.console_idle import ROUNDS, SETTLE_S, WatchedProject, running_project, usage, watch

PACES = (1, 20)
SWITCH_S = 2.0  # longer than the console repaints every tick after a key
ESCAPE = b"\x1b"


def measure(project: WatchedProject, groups: dict[str, list[psutil.Process]], seconds: float) -> dict[str, float]:
    def cpu_s(name: str) -> float:
        return sum(usage(process)[0] for process in groups[name])

    watch([project], SWITCH_S)
    before = {name: cpu_s(name) for name in groups}
    watch([project], seconds)
    return {name: (cpu_s(name) - before[name]) / seconds * 100 for name in groups}


def measure_round(project: WatchedProject, groups: dict[str, list[psutil.Process]], seconds: float) -> dict[str, float]:
    closed = measure(project, groups, seconds)
    os.write(project.terminal.main, b"f")
    project.terminal.until(b"heartbeats folded", 10)
    opened = measure(project, groups, seconds)
    os.write(project.terminal.main, ESCAPE)
    return {
        **{f"closed: {name} (% of a core)": share for name, share in closed.items()},
        **{f"open: {name} (% of a core)": share for name, share in opened.items()},
        "added by the Raft screen (% of a core)": sum(opened.values()) - sum(closed.values()),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=15.0, help="of each half of a round (15)")
    arguments = parser.parse_args()
    with running_project(ROOT, "") as project:
        nodes = json.loads(project.run("status", "--format", "json"))["nodes"]
        groups = {
            "console": [psutil.Process(project.terminal.process.pid)],
            "nodes": [psutil.Process(node["pid"]) for node in nodes],
        }
        for pace in PACES:
            project.run("pace", str(pace))
            watch([project], SETTLE_S)
            print(f"pace {pace}")
            print_medians([[measure_round(project, groups, arguments.seconds)] for _ in range(ROUNDS)])


if __name__ == "__main__":
    main()
