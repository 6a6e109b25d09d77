"""Time of a `put`, a `cas` and a transfer between two keys, one at a time on three managers.

python -m tests.bench.bench_keys [--writes 500] [--rounds 3] [--beside CHECKOUT]

The kinds take turns write by write, and the checkouts round by round, so that a change in the machine's speed affects
all alike. Each checkout runs its own nodes and its own client.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

import trio

import swarmtui
from tests.bench.comparison import Project, add_beside_option, checkouts, print_medians

WARM_UP_WRITES = 50


async def write_once(cluster: swarmtui.Cluster, kind: str, version: int) -> int:
    """Write the keys of this kind, which are at `version`, and return their new version."""
    if kind == "put":
        return await cluster.kv.put("color", "90")
    if kind == "cas":
        return await cluster.kv.cas("count", version, "90")
    return await cluster.kv.write({"alice": "90", "bob": "110"}, expected={"alice": version, "bob": version})


async def median_times_ms(kinds: Sequence[str], writes: int) -> dict[str, float]:
    versions = dict.fromkeys(kinds, 0)
    times: dict[str, list[float]] = {kind: [] for kind in kinds}
    async with swarmtui.connect() as cluster:
        for _ in range(WARM_UP_WRITES + writes):
            for kind in kinds:
                began = time.perf_counter()
                versions[kind] = await write_once(cluster, kind, versions[kind])
                times[kind].append(time.perf_counter() - began)
    return {f"{kind}, ms": 1000 * statistics.median(times[kind][WARM_UP_WRITES:]) for kind in kinds}


def measure(checkout: Path, kinds: Sequence[str], writes: int) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as directory:
        project = Project(checkout, Path(directory))
        (project.directory / "cluster.toml").write_text('[cluster]\nname = "bench"\nmanagers = 3\n')
        environment = {**os.environ, **project.variables, "PYTHONPATH": str(checkout)}
        command = [sys.executable, __file__, "--writes", str(writes), "--client", *kinds]
        try:
            project.run("up", "-d")
            return json.loads(subprocess.check_output(command, cwd=directory, env=environment))
        finally:
            project.run("down")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--writes", type=int, default=500, help="of each kind in each round")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--client", nargs="+", help=argparse.SUPPRESS)
    add_beside_option(parser)
    options = parser.parse_args()
    if options.client:
        print(json.dumps(trio.run(median_times_ms, options.client, options.writes)))
        return
    compared = checkouts(options)
    transfers = []
    puts = []
    for _ in range(options.rounds):
        figures = measure(compared[0], ["cas", "transfer"], options.writes)
        figures["transfer / cas"] = figures["transfer, ms"] / figures["cas, ms"]
        transfers.append([figures])
        puts.append([measure(checkout, ["put"], options.writes) for checkout in compared])
    print_medians(transfers)
    print_medians(puts)


if __name__ == "__main__":
    main()
