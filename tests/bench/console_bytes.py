"""Measures the console's terminal output while a counter is written twice a second on five real managers.

python -m tests.bench.console_bytes
"""

import argparse
import tempfile
import time
from pathlib import Path

from tests.console.support.real_terminal import on_terminal
from tests.system.cluster.real_cluster import RealCluster, ended

FILE = """
[cluster]
name = "counter"
managers = 5
workers = 2
[services.ticker]
command = ["python", "-m", "swarmtui.demo.ticker"]
"""


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("seconds", type=float, nargs="?", default=8.0, help="for each size and layout (8)")
    seconds = parser.parse_args().seconds
    with tempfile.TemporaryDirectory() as folder:
        cluster = RealCluster(Path(folder))
        try:
            cluster.up(FILE)
            for columns, rows, layout in (
                (80, 24, "raft"),
                (120, 35, "raft"),
                (160, 48, "raft"),
                (120, 35, "services"),
            ):
                with on_terminal(cluster, "console", columns, rows) as terminal:
                    terminal.type("", "HEALTHY", "put ticker")
                    if layout == "services":
                        terminal.type("v", " MB ")
                    before, began = terminal.bytes_read, time.monotonic()
                    while (took := time.monotonic() - began) < seconds:
                        terminal.read()
                        time.sleep(0.05)
                    rate = (terminal.bytes_read - before) / took / 1000
                    print(f"{columns:3}x{rows} {layout:8} {rate:5.1f} KB/s (budget 8)", flush=True)
        finally:
            ended(cluster)


if __name__ == "__main__":
    main()
