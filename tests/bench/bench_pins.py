"""`python -m tests.bench.bench_pins`: `stack deploy` with 10 and 100 local volumes, on a real one-node swarm.

Each service has two volumes, which the first deploy pins. The unchanged deploy is compared with `docker stack deploy`,
which neither looks at volumes nor waits, and so is only a baseline.
"""

import json
import statistics
from functools import partial

from tests.bench.bench_stack_deploy import RUNS, seconds
from tests.docker_swarm.projects import Project, box
from tests.docker_swarm.real_swarm import real_swarm

LIMIT_S = 300


def measure(project: Project, volume_count: int) -> None:
    stack = f"app{volume_count}"
    services = {
        f"s{number}": box(volumes=[f"v{number}:/one", f"v{number + 1}:/two"]) for number in range(0, volume_count, 2)
    }
    volumes = {f"v{number}": {} for number in range(volume_count)}
    tables = {"version": "3.9", "services": services, "volumes": volumes, "networks": {"host": {"external": True}}}
    file = project.directory / "compose.yaml"
    file.write_text(json.dumps(tables))
    words = (*project.options, "stack", "deploy", "--resolve-image", "never", stack)
    deploy = partial(project.run, *words, timeout_s=LIMIT_S)
    print(f"{volume_count} volumes, the first deploy until all tasks run: {seconds(deploy):.2f} s", flush=True)
    unchanged = [seconds(deploy) for _ in range(RUNS)]
    by_docker = partial(project.swarm.docker, "stack", "deploy", "-d", "--resolve-image", "never", f"-c{file}", stack)
    baseline = [seconds(by_docker) for _ in range(RUNS)]
    print(f"unchanged: swarmtui {statistics.median(unchanged):.2f} s, docker {statistics.median(baseline):.2f} s")


if __name__ == "__main__":
    with real_swarm() as own:
        (directory := own.directory / "project").mkdir()
        for count in (10, 100):
            measure(Project(directory, own), count)
