"""Times `up`, an unchanged `up` and `down` beside Docker Compose. Needs root, dockerd and docker-compose.

python -m tests.bench.bench_compose [--containers 10] [--rounds 5] [--interval 1s] [--independent] [--baseline PYTHON]

Each service has a health check and depends on its parent in a binary tree. The engine runs a check for the first time
after one interval and swarmtui runs it at once, so `--interval 100ms` shows the comparison without that advantage.
With `--independent`, no service depends on another. The first unchanged `up` starts swarmtui's warm process, and
`down` is timed with and without that.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections import deque
from pathlib import Path

from tests.support.real_engine.container_engine import IMAGE, OwnEngine, own_engine
from tests.system.compose.runner import Project, why_no_compose

PROGRAMS = {"swarmtui": [sys.executable, "-m", "swarmtui"], "Compose": ["docker-compose"]}
UP = ["up", "-d", "--wait"]
STEPS = {
    "up": UP,
    "unchanged up, as the first command": UP,
    "unchanged up": UP,
    "down": ["down"],
    "up after down": UP,
    "down, as the first command": ["down"],
}
PAUSE_S = 1.0  # between two commands, as when a person types them
END_OF_DOWN = "down, after its last container has ended"
LIMIT_S = 300


def compose_file(containers: int, interval: str, *, are_independent: bool = False) -> str:
    services = {
        f"s{number}": {
            "image": IMAGE,
            "command": ["sh", "-c", "trap exit TERM; httpd -f -p 80 & wait"],
            "healthcheck": {"test": "nc 127.0.0.1 80 </dev/null", "interval": interval, "retries": 100},
            "depends_on": {f"s{number // 2}": {"condition": "service_healthy"}}
            if number > 1 and not are_independent
            else {},
        }
        for number in range(1, containers + 1)
    }
    return json.dumps({"name": "bench", "services": services})


def seconds_since_last_exit(engine: OwnEngine) -> float:
    now = time.time()
    period = ("--since", f"{now - LIMIT_S:.6f}", "--until", f"{now:.6f}")
    exits = engine.docker("events", *period, "--filter", "event=die", "--format", "{{.TimeNano}}")
    return now - max(map(int, exits.stdout.split())) / 1e9


def measure(program: list[str], engine: OwnEngine, containers: int, file: str) -> dict[str, float]:
    """Return the seconds that each step takes in a new project."""
    with tempfile.TemporaryDirectory() as directory:
        project = Project(Path(directory), engine)
        del project.environment["PYTHONPATH"]  # or the baseline would run this checkout
        (project.directory / "compose.yaml").write_text(file)
        seconds, running = {}, {}
        try:
            for step, words in STEPS.items():
                time.sleep(PAUSE_S)
                began = time.monotonic()
                done = subprocess.run(
                    [*program, *words],
                    cwd=directory,
                    env=project.environment,
                    capture_output=True,
                    timeout=LIMIT_S,
                    check=False,
                )
                seconds[step] = time.monotonic() - began
                assert done.returncode == 0, done.stderr.decode()
                if step == "down":
                    seconds[END_OF_DOWN] = seconds_since_last_exit(engine)
                running[step] = set(engine.docker("ps", "--quiet").stdout.split())
        finally:
            project.kill_everything()
        assert len(running["up"]) == containers
        assert (running["unchanged up"], running["down"]) == (running["up"], set())
        return seconds


def summarize(seconds: list[float]) -> str:
    """Return the median and the range."""
    return f"{statistics.median(seconds):.2f} s ({min(seconds):.2f} to {max(seconds):.2f})"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--containers", type=int, default=10, choices=range(1, 14))  # the engine's subnets hold 13
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--interval", default="1s", help="time between health checks")
    parser.add_argument("--independent", action="store_true", help="no service depends on another")
    parser.add_argument("--baseline", metavar="PYTHON", help="an interpreter that has another release installed")
    options = parser.parse_args()
    programs = PROGRAMS | ({"baseline": [options.baseline, "-m", "swarmtui"]} if options.baseline else {})
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # or every run would include compiling
    if why_no_compose():
        sys.exit(why_no_compose())
    results: dict[str, list[dict[str, float]]] = {name: [] for name in programs}
    order = deque(programs)
    file = compose_file(options.containers, options.interval, are_independent=options.independent)
    with own_engine() as engine:
        for _ in range(options.rounds):
            for name in order:
                results[name].append(measure(programs[name], engine, options.containers, file))
            order.rotate()  # so that no program always runs first
    for step in (*STEPS, END_OF_DOWN):
        summaries = (f"{name} {summarize([seconds[step] for seconds in results[name]])}" for name in programs)
        print(f"{step}: {', '.join(summaries)}")


if __name__ == "__main__":
    main()
