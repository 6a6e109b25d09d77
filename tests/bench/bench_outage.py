"""Time from the end of a network outage to the next acknowledged write. Needs root and nftables.

python -m tests.bench.bench_outage [--seconds 60] [--rounds 3]
"""

import argparse
import statistics
import sys
import tempfile
import time
from pathlib import Path

import swarmtui
from swarmtui.client import ClientError
from tests.support.dropped_packets import IsolatedCluster, isolated_cluster, why_unavailable

LIMIT_S = 180


def recovery_s(real: IsolatedCluster, outage_s: float) -> float:
    with swarmtui.connect(real.directory) as cluster:
        cluster.kv.put("key", "before")
        with real.outage():
            time.sleep(outage_s)
        began = time.monotonic()
        while time.monotonic() - began < LIMIT_S:
            try:
                cluster.kv.put("key", "after")
            except ClientError:
                time.sleep(0.02)
            else:
                return time.monotonic() - began
    sys.exit(f"no write succeeded within {LIMIT_S} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=60, help="length of each outage")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    if why_unavailable():
        sys.exit(why_unavailable())
    with tempfile.TemporaryDirectory() as directory, isolated_cluster(Path(directory)) as real:
        times = [recovery_s(real, options.seconds) for _ in range(options.rounds)]
    print(f"next write after {statistics.median(times):.2f} s (rounds: {', '.join(f'{one:.2f}' for one in times)})")


if __name__ == "__main__":
    main()
