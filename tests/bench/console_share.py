"""Measures the CPU time that `--share` adds to a console, with viewers that read and one that never does.

    python -m tests.bench.console_share [--viewers 30] [--seconds 10] [--runs 3]

The console shows the Raft layout of three real managers at 120x36. The baseline is the same console without `--share`.
"""

import argparse
import os
import select
import statistics
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

import psutil

from tests.console.share.urls import shared_url
from tests.console.share.viewer import changes_until, request
from tests.console.support.real_terminal import on_terminal
from tests.system.cluster.real_cluster import RealCluster, ended


def measure(cluster: RealCluster, viewers: int, seconds: float) -> tuple[float, float, float]:
    """Return the percentage of a core, each viewer's kB/s, and the longest wait for a first screen in ms."""
    with ExitStack() as stack:
        terminal = stack.enter_context(on_terminal(cluster, "console --share" if viewers else "console", 120, 36))
        terminal.type("", "LIVE")
        console = max(psutil.Process().children(), key=psutil.Process.create_time)
        streams, waits = [], [0.0]
        if viewers:
            url = f"{shared_url(terminal)}/events"
            stack.enter_context(request(url))  # never read
            for _ in range(viewers):
                began = time.monotonic()
                streams.append(stack.enter_context(request(url)))
                changes_until(streams[-1], "SHARED")
                waits.append(time.monotonic() - began)
        began, used, received = time.monotonic(), sum(console.cpu_times()[:2]), 0
        while (elapsed := time.monotonic() - began) < seconds:
            terminal.read()
            received += sum(len(os.read(one.fileno(), 1 << 20)) for one in select.select(streams, [], [], 0)[0])
        used = sum(console.cpu_times()[:2]) - used
        return 100 * used / elapsed, received / 1000 / elapsed / max(1, viewers), 1000 * max(waits)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--viewers", type=int, default=30)
    parser.add_argument("--seconds", type=float, default=10.0)
    parser.add_argument("--runs", type=int, default=3)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        cluster = RealCluster(Path(directory))
        try:
            cluster.up()
            runs = [
                (measure(cluster, 0, options.seconds)[0], *measure(cluster, options.viewers, options.seconds))
                for _ in range(options.runs)
            ]
        finally:
            ended(cluster)
    alone, shared, rate, wait = map(statistics.median, zip(*runs, strict=True))
    print(f"without --share   {alone:6.1f} % of a core")
    print(f"with {options.viewers:3} viewers  {shared:6.1f} %, which is {shared - alone:.1f} more (target 5)")
    print(f"each receives     {rate:6.1f} kB/s")
    print(f"first screen in   {wait:6.0f} ms at worst (target 1000)")


if __name__ == "__main__":
    main()
