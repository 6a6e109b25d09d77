"""Measures how long starting takes, beside an earlier release. Needs `redis-server`.

python -m tests.bench.bench_startup --baseline PYTHON [--portable] [--rounds 5]

PYTHON is an interpreter that has the other release installed. The two take turns, after one round that is not counted.
`--portable` runs copies of both that take the macOS code path (`tests.platforms.as_macos`).
"""

import argparse
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

import attrs

from tests.platforms.as_macos import rewrite_sources
from tests.support.ports import free_port

LIMIT_S = 120
PROCFILE = "web: touch started; exec sleep 1000\n"
REDIS = """services:
  db:
    command: redis-server --bind 127.0.0.1 --port $PORT --save ""
    ports: ["0:auto"]
    healthcheck: {tcp: true}
"""
REDIS_TICK_S = 0.1  # Redis acts on SIGTERM at its next tick, so the rounds spread the removal evenly over one tick
START = """import json, sys, time
from swarmtui import start

began = time.monotonic()
with start("compose.yaml"):
    healthy = time.monotonic()
    time.sleep(float(sys.argv[1]))
    left = time.monotonic()
print(json.dumps([healthy - began, time.monotonic() - left]))
"""


@attrs.frozen
class Installation:
    python: str
    environment: Mapping[str, str]

    def run(self, directory: Path, *words: str, **variables: str) -> str:
        environment = {**self.environment, **variables}
        return subprocess.check_output(
            [self.python, *words], cwd=directory, env=environment, stderr=subprocess.DEVNULL, timeout=LIMIT_S, text=True
        )

    def as_portable(self, directory: Path) -> Installation:
        directory.mkdir()
        package = Path(self.run(directory, "-c", "import swarmtui; print(swarmtui.__path__[0])").strip())
        shutil.copytree(package, directory / "swarmtui")
        rewrite_sources(directory)
        return Installation(self.python, {**self.environment, "PYTHONPATH": str(directory)})


def measure(one: Installation, stay_s: float) -> dict[str, float]:
    """Return the seconds that each step takes in a new project."""
    seconds = {}
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        (directory / "Procfile").write_text(PROCFILE)
        try:
            began = time.time()
            one.run(directory, "-m", "swarmtui", "up", "-d", PORT=str(free_port()))
            ended = time.time()
            seconds["up, until the program starts"] = (directory / "started").stat().st_mtime - began
            one.run(directory, "-m", "swarmtui", "status", SWARMTUI_WARM="0")
            seconds["cold status"] = time.time() - ended
        finally:
            one.run(directory, "-m", "swarmtui", "down", "--volumes")
        (directory / "compose.yaml").write_text(REDIS)
        printed = one.run(directory, "-c", START, str(stay_s))
        seconds["start, until Redis is healthy"], seconds["its removal"] = json.loads(printed)
    return seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--baseline", required=True, metavar="PYTHON")
    parser.add_argument("--portable", action="store_true")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # or every run would include compiling
    with tempfile.TemporaryDirectory() as name:
        environment = {**os.environ, "XDG_STATE_HOME": name}
        pair = [Installation(python, environment) for python in (sys.executable, options.baseline)]
        if options.portable:
            pair = [one.as_portable(Path(name, str(number))) for number, one in enumerate(pair)]
        stays_s = [REDIS_TICK_S * number / options.rounds for number in range(options.rounds + 1)]
        rounds = [[measure(one, stay_s) for one in pair] for stay_s in stays_s][1:]
    for step in rounds[0][0]:
        ours, theirs = (statistics.median(one[side][step] for one in rounds) for side in (0, 1))
        print(f"{step}: {ours:.2f} s, baseline {theirs:.2f} s, ratio {ours / theirs:.2f}")


if __name__ == "__main__":
    main()
