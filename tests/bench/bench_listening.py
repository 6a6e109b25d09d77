"""Measures what watching ports costs: `python -m tests.bench.bench_listening [--beside CHECKOUT] [--only PART]`.

`commands` times an unchanged `up` and `status` beside a web server and a worker, with and without a debug port that the
worker never opens. `containers` needs root. It measures the idle host with ten containers and an open console, and then
`status`. The checkouts run at the same time and take turns. Results are medians of three rounds.
"""

import argparse
import json
import statistics
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from tests.bench.comparison import Project, add_beside_option, checkouts, print_medians
from tests.bench.console_cost import Terminal
from tests.bench.console_idle import ROUNDS, SETTLE_S, WatchedProject, measure_idle, watch
from tests.support.ports import free_port
from tests.support.real_engine.container_engine import IMAGE, own_engine

CONTAINERS = 10
IDLE_S = 20.0
STATUS_RUNS = 7
STATUS_PAUSE_S = 1.0  # so that the host cannot simply repeat its last answer


def start(stack: ExitStack, checkout: Path, services: dict, **variables: str) -> WatchedProject:
    project = WatchedProject(checkout, Path(stack.enter_context(tempfile.TemporaryDirectory(suffix="bench"))))
    project.variables |= {"SWARMTUI_WARM": "1", **variables}
    (project.directory / "compose.yaml").write_text(json.dumps({"services": services}))
    stack.callback(project.run, "down", "--timeout", "0")
    project.run("up", "-d")
    return project


def time_ms(project: Project, *words: str) -> float:
    began = time.perf_counter()
    project.run(*words)
    return (time.perf_counter() - began) * 1000


def time_status(project: Project) -> dict[str, float]:
    runs_ms = []
    for _ in range(STATUS_RUNS):
        time.sleep(STATUS_PAUSE_S)
        runs_ms.append(time_ms(project, "status"))
    return {"status (ms)": statistics.median(runs_ms)}


def web_and_worker(*, has_debug_port: bool) -> dict:
    port, debug_port = free_port(), free_port()
    web = {"command": [sys.executable, "-m", "http.server", "-b", "127.0.0.1", str(port)], "ports": [f"{port}:{port}"]}
    worker = {"command": ["sleep", "3600"], "ports": [f"{debug_port}:{debug_port}"] if has_debug_port else []}
    return {"web": web, "worker": worker}


def measure_commands(stack: ExitStack, versions: list[Path]) -> None:
    def measure(plain: Project, debugged: Project) -> dict[str, float]:
        return {
            "an unchanged up (ms)": time_ms(plain, "up", "-d"),
            "an unchanged up with an unused debug port (ms)": time_ms(debugged, "up", "-d"),
            **time_status(plain),
        }

    plain = [start(stack, checkout, web_and_worker(has_debug_port=False)) for checkout in versions]
    debugged = [start(stack, checkout, web_and_worker(has_debug_port=True)) for checkout in versions]
    time.sleep(SETTLE_S)
    print_medians([list(map(measure, plain, debugged, strict=True)) for _ in range(ROUNDS)])


def measure_containers(stack: ExitStack, versions: list[Path]) -> None:
    def server() -> dict:
        return {"image": IMAGE, "command": "httpd -f", "ports": [f"127.0.0.1:{free_port()}:80"]}

    engine = stack.enter_context(own_engine())
    projects = []
    for checkout in versions:
        services = {f"web{number}": server() for number in range(CONTAINERS)}
        projects.append(start(stack, checkout, services, DOCKER_HOST=engine.address))
    with ExitStack() as consoles:
        for project in projects:
            words = ["-m", "swarmtui", "console"]
            project.terminal = Terminal(project.checkout, words, project.directory, project.variables)
            consoles.callback(project.terminal.close)
        hosts = [{"host": project.processes()["host"]} for project in projects]
        watch(projects, SETTLE_S)
        print_medians([measure_idle(projects, hosts, IDLE_S) for _ in range(ROUNDS)])
    print_medians([list(map(time_status, projects)) for _ in range(ROUNDS)])


PARTS = {"commands": measure_commands, "containers": measure_containers}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=PARTS)
    add_beside_option(parser)
    arguments = parser.parse_args()
    for name in [arguments.only] if arguments.only else PARTS:
        print(name)
        with ExitStack() as stack:
            PARTS[name](stack, checkouts(arguments))


if __name__ == "__main__":
    main()
