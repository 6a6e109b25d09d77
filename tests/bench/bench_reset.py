"""Measures the pytest plugin's reset between two tests: `python -m tests.bench.bench_reset`. Needs `redis-server`.

It runs pytest on tests that inject one fault each. A reset lasts from the end of a test's function to the start of the
next one's, so it includes the check for missed faults and pytest's own work.
"""

import json
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

PROJECT = """
x-redis: &redis
  command: redis-server --bind 127.0.0.1 --port $PORT --save ""
  ports: ["0:auto"]
  healthcheck: {tcp: true}
services: {db: *redis, cache: *redis, queue: *redis}
"""
SUITE = """
import json, pathlib, socket, time, pytest

ROUNDS = 20
FAULTS = {
    "none": lambda host: None,
    "cut": lambda host: host.link("@outside", "db", cut=True),
    "delay": lambda host: host.link("@outside", "db", delay_ms=5),
    "reset": lambda host: host.link("@outside", "db", reset=True),
    "refuse": lambda host: host.link("@outside", "db", refuse=True),
    "pause": lambda host: host.power("db", "pause"),
    "kill": lambda host: host.power("db", "kill"),
}
durations, last = {name: [] for name in FAULTS}, []

def ping(connection):
    connection.sendall(b"PING\\r\\n")
    return connection.recv(9)

@pytest.mark.parametrize("name", [*FAULTS] * ROUNDS + ["none"])
def test_fault(swarmtui_cluster, name):
    if last:
        durations[last[0]].append(time.perf_counter() - last[1])
    address = swarmtui_cluster.services.address("db").split(":")
    with socket.create_connection(address, 10) as pooled:
        assert ping(pooled) == b"+PONG\\r\\n"
        FAULTS[name](swarmtui_cluster.host)
        pooled.settimeout(0.05)
        try:
            ping(pooled)
            with socket.create_connection(address, 0.05) as new:
                ping(new)
        except OSError:
            pass
    pathlib.Path("durations.json").write_text(json.dumps(durations))
    last[:] = name, time.perf_counter()
"""


def main() -> None:
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        (directory / "compose.yaml").write_text(PROJECT)
        (directory / "test_faults.py").write_text(SUITE)
        subprocess.run([sys.executable, "-m", "pytest", "-qx"], cwd=directory, check=True, timeout=600)
        durations = json.loads((directory / "durations.json").read_text())
    for fault, seconds in durations.items():
        print(
            f"after {fault:6}  median {statistics.median(seconds) * 1000:5.0f} ms, worst {max(seconds) * 1000:5.0f} ms"
        )


if __name__ == "__main__":
    main()
