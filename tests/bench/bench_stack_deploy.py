"""`python -m tests.bench.bench_stack_deploy`: `stack deploy --dry-run` of 50 services, beside `docker stack deploy -d`.

Both use their default options, on a real one-node swarm. Each service runs one task of an image from a local registry.
They are timed with a changed variable in every service, and with an unchanged file, for which Docker has the least to
do.
"""

import json
import statistics
import time
from collections import defaultdict
from collections.abc import Callable
from functools import partial

from tests.docker_swarm.projects import PASSWORD, REGISTRY, Project, box, private_registry
from tests.docker_swarm.real_swarm import RealSwarm, real_swarm, wait_until
from tests.support.real_engine.container_engine import IMAGE

SERVICES, RUNS = 50, 3
START_LIMIT_S = 240


def write(project: Project, version: int) -> None:
    variables = {f"SETTING_{number}": "value" for number in range(4)} | {"VERSION": str(version)}
    services = {f"s{number:02}": box(image=f"{REGISTRY}/app", environment=variables) for number in range(SERVICES)}
    file = {"version": "3.9", "services": services, "networks": {"host": {"external": True}}}
    (project.directory / "compose.yaml").write_text(json.dumps(file))


def seconds(run: Callable[[], object]) -> float:
    began = time.monotonic()
    run()
    return time.monotonic() - began


def is_settled(swarm: RealSwarm) -> bool:
    names = [f"app_s{number:02}" for number in range(SERVICES)]
    states = swarm.docker("service", "inspect", "--format", "{{with .UpdateStatus}}{{.State}}{{end}}", *names).split()
    return (
        swarm.docker("service", "ls", "--format", "{{.Replicas}}").count("1/1") == SERVICES and "updating" not in states
    )


def measure(project: Project) -> dict[str, list[float]]:
    swarm, file = project.swarm, str(project.directory / "compose.yaml")

    def deploy() -> None:
        swarm.docker("stack", "deploy", "--detach", "--with-registry-auth", "-c", file, "app")

    def dry_run(effect: str) -> None:
        diff = project.run("--docker", swarm.context, "stack", "deploy", "--dry-run", "app").stdout
        assert diff.count(effect) == SERVICES, diff

    write(project, 0)
    deploy()
    figures = defaultdict(list)
    for version in range(1, RUNS + 1):
        write(project, version)
        for case, effect in (("changed", "every task is replaced"), ("unchanged", "no task is replaced")):
            wait_until(lambda: is_settled(swarm), "the services", timeout_s=START_LIMIT_S)
            figures[f"{case}: swarmtui stack deploy --dry-run"].append(seconds(partial(dry_run, effect)))
            figures[f"{case}: docker stack deploy -d"].append(seconds(deploy))
    return figures


if __name__ == "__main__":
    with real_swarm() as own, private_registry(own):
        own.docker("login", "--username=tester", "--password-stdin", REGISTRY, stdin=PASSWORD.encode())
        own.docker("tag", IMAGE, f"{REGISTRY}/app")
        own.docker("push", f"{REGISTRY}/app")
        (directory := own.directory / "project").mkdir()
        for name, values in measure(Project(directory, own)).items():
            print(f"{name}: {statistics.median(values):.2f} s ({min(values):.2f} to {max(values):.2f})")
