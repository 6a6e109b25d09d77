"""`python -m tests.bench.bench_swarm_poller`: the cost of polling a real Docker swarm with 500 services and 5,000 tasks.

The tasks stay pending, because one machine cannot run them. The baseline is a whole snapshot, as a command takes it.
"""

from __future__ import annotations

import os
import statistics
import time

import psutil
import trio

from swarmtui.docker_swarm.client import connect
from swarmtui.docker_swarm.poller import Link, PollTiming
from tests.container_engine import IMAGE
from tests.docker_swarm.observing import docker_children, observing
from tests.docker_swarm.real_swarm import RealSwarm, real_swarm

SERVICES, REPLICAS, RUNS = 500, 10, 3
IDLE_S = 15


def cpu_s(processes: list[psutil.Process]) -> float:
    return sum(sum(process.cpu_times()[:2]) for process in processes)


async def populate(context: str) -> None:
    async with connect(context, write=True) as swarm:
        for number in range(SERVICES):
            container = {"Image": IMAGE, "Env": [f"SETTING_{n}={number}" for n in range(5)]}
            template = {"ContainerSpec": container, "Placement": {"Constraints": ["node.role==worker"]}}
            spec = {"Name": f"app{number}", "TaskTemplate": template, "Mode": {"Replicated": {"Replicas": REPLICAS}}}
            await swarm.post("/services/create", body=spec)
        while sum(bool(task.status.error) for task in (await swarm.snapshot()).tasks) < SERVICES * REPLICAS:
            await trio.sleep(2)


async def measure(real: RealSwarm) -> None:
    await populate(real.context)
    engine = [one for one in psutil.Process().children(recursive=True) if one.name() == "dockerd"]
    runs: list[dict[str, float]] = [{} for _ in range(RUNS)]
    async with observing(real.context, PollTiming()) as seen:
        for run in runs:
            groups = {"the poller and its connections": [psutil.Process(), *docker_children()], "dockerd": engine}
            before = {name: cpu_s(group) for name, group in groups.items()}
            await trio.sleep(IDLE_S)
            for name, group in groups.items():
                run[f"idle, {name} (% of a core)"] = 100 * (cpu_s(group) - before[name]) / IDLE_S
        for number, run in enumerate(runs):
            real.docker("service", "scale", "--detach", f"app{number}={REPLICAS + 1}")
            started = time.monotonic()
            await seen.event(f"service app{number} scaled")
            run["until a scale is reported (s)"] = time.monotonic() - started
            started = time.process_time()
            await seen.swarm.snapshot()
            run["baseline: one whole snapshot (s of CPU)"] = time.process_time() - started
    for name in runs[0]:
        print(f"{name}: {statistics.median(run[name] for run in runs):.2f}")
    print(f"updates that were not live: {sum(one.state is not Link.LIVE for one in seen)} of {len(seen)}")


if __name__ == "__main__":
    with real_swarm() as own:
        os.environ.update(own.environment)
        trio.run(measure, own)
