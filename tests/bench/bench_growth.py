"""Measures time and memory at ten times the usual size: `python -m tests.bench.bench_growth [CASE...]`.

Each figure is the median of three runs. With `--command PATH`, it measures the `swarmtui` of another version.
"""

import argparse
import json
import os
import signal
import statistics
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

import psutil

import swarmtui
from swarmtui.platforms.free_ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended

RUNS = 3
MEBIBYTE = 1024 * 1024
LIMIT_S = 300.0
TASK_PORTS = range(20_000, 30_000)
SERVER = "busybox httpd -f -p 127.0.0.1:$PORT"


class Cost(NamedTuple):
    cpu_s: float
    megabytes: float


@contextmanager
def project(command: str) -> Iterator[RealCluster]:
    with tempfile.TemporaryDirectory() as directory:
        real = RealCluster(Path(directory))
        real.environment["SWARMTUI_WARM"] = "0"  # so that the command's own process does the work
        if command:
            real.command = [command]
            del real.environment["PYTHONPATH"]
        try:
            yield real
        finally:
            ended(real)


def measure(real: RealCluster, *words: str, expect: int = 0) -> Cost:
    """Return the CPU time and the peak memory of one command."""
    report = real.directory / "cost"
    timed = ["/usr/bin/time", "--quiet", "--output", str(report), "--format", "%U %S %M", *real.command, *words]
    quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    done = subprocess.run(timed, cwd=real.directory, env=real.environment, timeout=LIMIT_S, check=False, **quiet)
    assert done.returncode == expect, f"{words} exited with {done.returncode}"
    user_s, system_s, kibibytes = map(float, report.read_text().split())
    return Cost(user_s + system_s, kibibytes * 1024 / 1e6)


def median_cost(real: RealCluster, *words: str, expect: int = 0) -> str:
    costs = [measure(real, *words, expect=expect) for _ in range(RUNS)]
    cpu_s, megabytes = map(statistics.median, zip(*costs, strict=True))
    return f"{cpu_s:.2f} s of CPU, {megabytes:.0f} MB"


def cpu_s(processes: list[psutil.Process]) -> float:
    total = 0.0
    for process in processes:
        with suppress(psutil.NoSuchProcess):
            total += sum(process.cpu_times()[:2])
    return total


def status_wait(real: RealCluster) -> Iterator[str]:
    """The cluster's CPU time for `status --wait`, with a port and a health check in each service. Needs busybox."""
    service = "{{command: '{}', ports: ['{}:auto'], healthcheck: {{tcp: true, interval: 1h}}}}"
    ports: list[int] = []
    while len(ports) < 200:
        ports.append(free_port(lambda port: port in ports or port in TASK_PORTS))
    lines = [f"  web{number}: {service.format(SERVER, port)}\n" for number, port in enumerate(ports)]
    for count in (20, 200):
        (real.directory / "compose.yaml").write_text("services:\n" + "".join(lines[:count]))
        real.run("up", "-d", "--wait-timeout", "200", timeout_s=LIMIT_S)
        ours = [process for process in real.everything() if process.name() != "busybox"]
        costs = []
        for _ in range(RUNS):
            before = cpu_s(ours)
            for _ in range(RUNS):  # the kernel counts CPU time in steps of 10 ms
                measure(real, "status", "--wait")
            costs.append((cpu_s(ours) - before) / RUNS)
        yield f"{count} services: {statistics.median(costs):.2f} s"


def sealed(real: RealCluster) -> Iterator[str]:
    """The CPU time of an unchanged `up -d`, and of one that changes a variable in each service. Each has ten."""

    def write(count: int, version: int) -> None:
        variables = {f"PASSWORD_{number}": f"secret-{number}-{version}" for number in range(10)}
        service = {"command": "sleep 3600", "environment": variables, "stop_signal": "SIGKILL"}
        services = {f"web{number}": service for number in range(count)}
        (real.directory / "compose.yaml").write_text(json.dumps({"services": services}))

    for count in (20, 200):
        write(count, 0)
        real.run("up", "-d", timeout_s=LIMIT_S)
        yield f"{count} services, unchanged: {median_cost(real, 'up', '-d')}"
        ours = [process for process in real.everything() if process.name() != "sleep"]
        costs = []
        for version in range(1, RUNS + 1):
            write(count, version)
            before = cpu_s(ours)
            command_s = measure(real, "up", "-d").cpu_s
            costs.append((command_s, cpu_s(ours) - before))
        command_s, cluster_s = map(statistics.median, zip(*costs, strict=True))
        yield f"{count} services, changed: {command_s:.2f} s in the command, {cluster_s:.2f} s in the cluster"


def large_values(real: RealCluster) -> Iterator[str]:
    """`kv ls` of 200 values of 1 MiB."""
    real.up(managers=1)
    real.write_many([(f"key{number}", "x" * MEBIBYTE) for number in range(200)])
    yield median_cost(real, "kv", "ls")


def many_keys(real: RealCluster) -> Iterator[str]:
    """`kv ls` of 100,000 keys."""
    real.up(managers=1)

    async def write(cluster: swarmtui.Cluster) -> None:
        for first in range(0, 100_000, 200):
            await cluster.kv.write(
                {f"users/{key}/name": f"the value of key {key}" for key in range(first, first + 200)}
            )

    real.ask(write)
    yield median_cost(real, "kv", "ls")


def watch(real: RealCluster) -> Iterator[str]:
    """The CPU time of `watch` when 50,000 files change, with a `.gitignore` of 150 lines."""
    files = [real.directory / f"src/p{number // 2500}/m{number // 50}/f{number}.py" for number in range(50_000)]
    for file in files:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch()
    ignored = (f"*.ext{number}\nbuild{number}/\n/doc{number}/**/*.tmp\n" for number in range(50))
    (real.directory / ".gitignore").write_text("".join(ignored))
    (real.directory / "compose.yaml").write_text("services: {web: {command: sleep 3600, develop: {watch: [src]}}}")
    real.run("up", "-d")
    said = real.directory / "said"
    with said.open("w") as output:
        command = [*real.command, "watch"]
        watcher = psutil.Popen(command, cwd=real.directory, env=real.environment, stdout=output, stderr=output)
    try:
        wait_for(lambda: "watching" in said.read_text(), "the start", LIMIT_S)
        costs = []
        for run in range(RUNS):
            wait_for(lambda: watcher.cpu_percent(3) < 3, "an idle watcher", LIMIT_S)
            before = cpu_s([watcher])
            for file in files:
                file.write_text(str(run))
            wait_for(lambda: watcher.cpu_percent(3) < 3, "the end of its work", LIMIT_S)
            costs.append(cpu_s([watcher]) - before)
        assert "restarted web" in said.read_text()
    finally:
        os.kill(watcher.pid, signal.SIGTERM)
        watcher.wait()
    yield f"{statistics.median(costs):.2f} s"


def misspelt(real: RealCluster) -> Iterator[str]:
    """`config` until its error, for 1,000 services that each have a misspelt key, or a misspelt dependency."""
    for mistake in ("comand: sleep 1", "command: sleep 1, depends_on: [servise{}]"):
        lines = (f"  service{number}: {{{mistake.format(number)}}}\n" for number in range(1000))
        (real.directory / "compose.yaml").write_text("services:\n" + "".join(lines))
        yield f"{mistake.format('N')}: {median_cost(real, 'config', expect=1)}"


def includes(real: RealCluster) -> Iterator[str]:
    """`config` of files that include the next one twice, at 16 levels, until the error in the last."""
    for level in range(16):
        name = f"level{level}.yaml" if level else "compose.yaml"
        (real.directory / name).write_text(f"include: [level{level + 1}.yaml, level{level + 1}.yaml]\n")
    (real.directory / "level16.yaml").write_text("services: {web: {comand: sleep 1}}\n")
    yield median_cost(real, "config", expect=1)


CASES: dict[str, Callable[[RealCluster], Iterator[str]]] = {
    case.__name__: case for case in (status_wait, sealed, large_values, many_keys, watch, misspelt, includes)
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", metavar="CASE", help=f"of {', '.join(CASES)}; all by default")
    parser.add_argument("--command", metavar="PATH", default="")
    arguments = parser.parse_args()
    for name in arguments.cases or CASES:
        print(CASES[name].__doc__)
        with project(arguments.command) as real:
            for figure in CASES[name](real):
                print(f"  {figure}", flush=True)


if __name__ == "__main__":
    main()
