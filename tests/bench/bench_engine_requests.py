"""Times the requests that swarmtui and Docker Compose send to the engine. Needs root, Engine 28 and docker-compose.

python -m tests.bench.bench_engine_requests [--rounds 3] [--baseline PYTHON] [--timeline]

The times come from the engine's debug log, so they show what a command spends before, between and after its requests.
"""

import argparse
import json
import os
import re
import statistics
import subprocess
import tempfile
import time
from collections import defaultdict
from datetime import datetime
from pathlib import Path
from typing import NamedTuple
from urllib.parse import unquote

from tests.bench.bench_compose import LIMIT_S, PROGRAMS, compose_file
from tests.support.ports import free_port
from tests.support.real_engine.container_engine import IMAGE, OwnEngine, own_engine
from tests.system.compose.runner import Project

LOG_LINE = re.compile(r'^time="(\S+)".*msg="handling (\w+) request".*request-url="?([^"\s]+)', re.MULTILINE)


class Timeline(NamedTuple):
    """One command. `requests` has the seconds since its start, and the text of each request."""

    requests: list[tuple[float, str]]
    seconds: float

    def times_of(self, pattern: str) -> list[float]:
        return [seconds for seconds, text in self.requests if re.search(pattern, text)]


def run(words: list[str], project: Project, engine: OwnEngine) -> Timeline:
    log = engine.directory / "log"
    offset = log.stat().st_size
    began = time.time()
    options = {"cwd": project.directory, "env": project.environment, "timeout": LIMIT_S}
    subprocess.run(words, capture_output=True, check=True, **options)
    seconds = time.time() - began
    lines = LOG_LINE.findall(log.read_bytes()[offset:].decode())
    requests = [(datetime.fromisoformat(at).timestamp() - began, f"{verb} {unquote(url)}") for at, verb, url in lines]
    return Timeline(requests, seconds)


def up_and_down(program: list[str], engine: OwnEngine, file: str, *options: str) -> tuple[Timeline, Timeline]:
    with tempfile.TemporaryDirectory() as directory:
        project = Project(Path(directory), engine)
        del project.environment["PYTHONPATH"]  # or the baseline would run this checkout
        (project.directory / "compose.yaml").write_text(file)
        try:
            return run([*program, "up", "-d", *options], project, engine), run([*program, "down"], project, engine)
        finally:
            project.kill_everything()


def one_container() -> str:
    web = {"image": IMAGE, "command": "httpd -f -h /here", "volumes": [".:/here"], "stop_signal": "SIGKILL"}
    return json.dumps({"name": "bench", "services": {"web": {**web, "ports": [f"127.0.0.1:{free_port()}:80"]}}})


def figures_of(up: Timeline, down: Timeline) -> dict[str, float]:
    inspection = up.times_of(f"GET .*/images/{IMAGE}/json")[0]  # a node's first request
    start = up.times_of("POST .*/containers/.*/start")[0]
    stops = down.times_of("POST .*/containers/.*/(stop|kill)")
    return {
        "up of one container, until its image is inspected": inspection,
        "from there until the start is requested": start - inspection,
        "down of ten containers": down.seconds,
        "of that, until the first stop": stops[0],
        "from there until the last stop": stops[-1] - stops[0],
        "from there until the command exits": down.seconds - stops[-1],
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--baseline", metavar="PYTHON", help="an interpreter that has another release installed")
    parser.add_argument("--timeline", action="store_true", help="print every request")
    options = parser.parse_args()
    programs = PROGRAMS | ({"baseline": [options.baseline, "-m", "swarmtui"]} if options.baseline else {})
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # or every run would include compiling
    results = defaultdict(lambda: defaultdict(list))
    with own_engine(flags=["--debug"]) as engine:
        for _ in range(options.rounds):
            for name, program in programs.items():
                up, _ = up_and_down(program, engine, one_container())
                _, down = up_and_down(program, engine, compose_file(10, "1s"), "--wait")
                for title, seconds in figures_of(up, down).items():
                    results[title][name].append(seconds)
                if options.timeline:
                    for seconds, text in (*up.requests, *down.requests):
                        print(f"{name} {seconds:6.3f} {text}")
    for title, by_name in results.items():
        medians = (f"{name} {statistics.median(values):.2f} s" for name, values in by_name.items())
        print(f"{title}: {', '.join(medians)}")


if __name__ == "__main__":
    main()
