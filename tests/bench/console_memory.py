"""The console's resident memory on a real cluster with a crash loop and 200 lines of output a second.

python -m tests.bench.console_memory [minutes]

With `--raft-screen`, it shows that screen instead, while a program writes up to 25 times a second to five managers.

With `--lesson NAME`, it measures a lesson instead: the highest memory (PSS) of its console, cluster and tasks together,
while a student turns its first pages.
"""

import argparse
import statistics
import tempfile
import time
from contextlib import suppress
from pathlib import Path

import psutil

from tests.bench.bench_development import pss_mb
from tests.console.support.real_terminal import on_terminal
from tests.system.cluster.real_cluster import RealCluster, ended

LESSON_RUNS = 3
LESSON_PAGES = 4
PAGE_S = 5
PAGE_DOWN = "\x1b[6~"
FILE = """
[cluster]
name = "busy"
managers = 3

[services.chatty]
command = ["python", "-uc", '''
import itertools, time
for order in itertools.count():
    print(f"GET /orders/{order} 200 user=ann {order % 90} ms")
    if order % 10 == 0:
        time.sleep(0.05)
''']

[services.crashing]
command = ["sh", "-c", "echo no database; sleep 0.5; exit 1"]
deploy = { restart_policy = { condition = "any", delay = "0s" } }
"""
WRITING_FILE = """
[cluster]
managers = 5

[services.writer]
command = ["python", "-c", '''
import itertools, time, swarmtui
with swarmtui.connect() as cluster:
    for count in itertools.count():
        cluster.kv.put("count", str(count))
        time.sleep(0.04)
''']
"""


def total_pss_mb(processes: set[psutil.Process]) -> float:
    total = 0.0
    for process in processes:
        with suppress(psutil.NoSuchProcess):
            total += pss_mb(process)
    return total


def lesson_peak_mb(name: str) -> float:
    samples = []
    with (
        tempfile.TemporaryDirectory() as folder,
        on_terminal(RealCluster(Path(folder)), f"lesson run {name}", 120, 36) as terminal,
    ):
        terminal.type("", "PgDn")
        (directory,) = Path(folder).glob("state/swarmtui/lessons/*")
        cluster = RealCluster(directory.resolve())
        for _ in range(LESSON_PAGES):
            terminal.type(PAGE_DOWN)
            for _ in range(PAGE_S):
                time.sleep(1)
                terminal.read()
                samples.append(total_pss_mb({psutil.Process(terminal.pid), *cluster.everything()}))
    return max(samples)


def measure_lesson(name: str) -> None:
    peaks = [lesson_peak_mb(name) for _ in range(LESSON_RUNS)]
    print(f"{name}: {statistics.median(peaks):.0f} MB ({min(peaks):.0f} to {max(peaks):.0f})")


def print_each_minute(terminal, minutes: int) -> None:
    for minute in range(1, minutes + 1):
        until = time.monotonic() + 60
        while time.monotonic() < until:
            terminal.discard()
            time.sleep(0.05)
        print(f"minute {minute:2}  {psutil.Process(terminal.pid).memory_info().rss / 1e6:4.0f} MB", flush=True)


def measure_raft_screen(minutes: int) -> None:
    with tempfile.TemporaryDirectory() as folder:
        cluster = RealCluster(Path(folder))
        try:
            (cluster.directory / "cluster.toml").write_text(WRITING_FILE)
            cluster.run("up", "-d")
            with on_terminal(cluster, "console", 120, 40) as terminal:
                terminal.type("", " leads")
                terminal.type("0")
                terminal.type("f", "commitIndex")
                terminal.type("W", "red")
                print_each_minute(terminal, minutes)
        finally:
            ended(cluster)


def measure_busy_console(minutes: int) -> None:
    with tempfile.TemporaryDirectory() as folder:
        cluster = RealCluster(Path(folder))
        try:
            (cluster.directory / "cluster.toml").write_text(FILE)
            cluster.run("up", "-d", expect=1)  # `up` fails because of the crash loop
            with on_terminal(cluster, "console", 160, 48) as terminal:
                terminal.type("", "chatty")
                terminal.type("4", "GET /orders/")
                print_each_minute(terminal, minutes)
        finally:
            ended(cluster)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("minutes", type=int, nargs="?", default=30, help="for how long (30)")
    parser.add_argument("--lesson", metavar="NAME", help="the lesson to measure")
    parser.add_argument("--raft-screen", action="store_true", help="measure the Raft screen under writes")
    options = parser.parse_args()
    if options.lesson:
        measure_lesson(options.lesson)
    elif options.raft_screen:
        measure_raft_screen(options.minutes)
    else:
        measure_busy_console(options.minutes)


if __name__ == "__main__":
    main()
