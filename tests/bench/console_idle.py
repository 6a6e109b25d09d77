"""Measures what an idle cluster and its console cost: `python -m tests.bench.console_idle [--beside CHECKOUT]`.

The real console runs in a 160x48 pty, once beside one sleeping process and once on the demo. The figures are CPU time
and voluntary context switches (wakeups) of all threads. The checkouts run at the same time, so that other load affects
them alike. Results are medians of three rounds, or of seven responses.
"""

import argparse
import json
import os
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import psutil

from tests.bench.comparison import Project, add_beside_option, checkouts, print_medians
from tests.bench.console_cost import HELP_TEXT, Terminal

PROJECTS = {"one sleeping process": "worker: exec sleep infinity\n", "the demo": ""}
SETTLE_S = 12.0  # until the notices about the start have gone
ROUNDS = 3
RESPONSES = 7
PAUSE_S = 1.3  # longer than the console repaints every tick after a key
TURN_S = 0.02


class WatchedProject(Project):
    """A cluster with its console."""

    terminal: Terminal

    def leader(self) -> psutil.Process:
        status = json.loads(self.run("status", "--format", "json"))
        return psutil.Process(next(node["pid"] for node in status["nodes"] if node["name"] == status["leader"]))

    def processes(self) -> dict[str, psutil.Process]:
        host = json.loads((self.cluster_directory / "host.json").read_text())
        return {
            "console": psutil.Process(self.terminal.process.pid),
            "host": psutil.Process(host["pid"]),
            "leader": self.leader(),
        }


@contextmanager
def running_project(checkout: Path, procfile: str) -> Iterator[WatchedProject]:
    with tempfile.TemporaryDirectory(prefix="idle-") as name, ExitStack() as stack:
        project = WatchedProject(checkout, Path(name))
        if procfile:
            (project.directory / "Procfile").write_text(procfile)
        stack.callback(project.run, "down")
        project.run("up", "-d")
        project.terminal = Terminal(checkout, ["-m", "swarmtui", "console"], project.directory, project.variables)
        stack.callback(project.terminal.close)
        yield project


def usage(process: psutil.Process) -> tuple[float, int]:
    """Return the CPU seconds and the wakeups so far. Linux's scheduler counts more precisely than `cpu_times`."""
    threads = list(Path(f"/proc/{process.pid}/task").iterdir())
    cpu_ns = sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads)
    wakeups = sum(psutil.Process(int(thread.name)).num_ctx_switches().voluntary for thread in threads)
    return cpu_ns / 1e9, wakeups


def watch(projects: list[WatchedProject], seconds: float) -> None:
    until = time.monotonic() + seconds
    while time.monotonic() < until:
        for project in projects:
            project.terminal.drain(TURN_S)


def measure_idle(projects: list[WatchedProject], processes: list[dict], seconds: float) -> list[dict[str, float]]:
    before = [{name: usage(process) for name, process in watched.items()} for watched in processes]
    watch(projects, seconds)
    results = []
    for watched, earlier in zip(processes, before, strict=True):
        figures = {}
        for name, process in watched.items():
            cpu_s, wakeups = usage(process)
            figures[f"{name}: CPU (% of a core)"] = (cpu_s - earlier[name][0]) / seconds * 100
            figures[f"{name}: wakeups a second"] = (wakeups - earlier[name][1]) / seconds
        results.append(figures)
    return results


def measure_responses(projects: list[WatchedProject], project: WatchedProject, number: int) -> dict[str, float]:
    """Time a key, and a new service from the end of its command. Both come after a pause."""
    watch(projects, PAUSE_S)
    terminal = project.terminal
    os.write(terminal.main, b"?")
    key_s = terminal.until(HELP_TEXT, 10)
    os.write(terminal.main, b"\r")
    watch(projects, PAUSE_S)
    name = chr(ord("a") + number) * 5  # differs from the last in every cell, as only changed cells are sent
    project.run("service", "create", "--detach", "--name", name, "--replicas", "0", "--", "true")
    event_s = terminal.until(name.encode(), 10)
    project.run("service", "rm", name)
    return {"response to a key (ms)": key_s * 1000, "a new service is shown after (ms)": event_s * 1000}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=20.0, help="of each round (20)")
    add_beside_option(parser)
    arguments = parser.parse_args()
    for title, procfile in PROJECTS.items():
        with ExitStack() as stack:
            projects = [stack.enter_context(running_project(checkout, procfile)) for checkout in checkouts(arguments)]
            processes = [project.processes() for project in projects]
            watch(projects, SETTLE_S)
            idle = [measure_idle(projects, processes, arguments.seconds) for _ in range(ROUNDS)]
            responses = [[measure_responses(projects, project, n) for project in projects] for n in range(RESPONSES)]
        print(title)
        print_medians(idle)
        print_medians(responses)


if __name__ == "__main__":
    main()
