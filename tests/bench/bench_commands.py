"""Measures the wall time of commands: `python -m tests.bench.bench_commands`.

Commands run against five managers, two workers and two services. With the warm process, the result is the median of
three rounds of nine runs; without it (`SWARMTUI_WARM=0`), of one round. Help and completion need no cluster. The
baselines are an empty Python program and, where root can start an engine, `docker node ls`. `status --wait` never uses
the warm process; it runs the passing health check of three replicas.
"""

import contextlib
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from tests.docker_swarm.real_swarm import real_swarm

ROUNDS = 3
RUNS = 9
COMMANDS = ("status", "service ls", "ps", "kv get color", "kv put color green", "logs --tail 10")
ALONE = (("--help",), ("__complete", "bash", "swarmtui service "))
ADD_CHECK = ("service", "update", "--health-cmd", "true", "web")
FILE = """[cluster]
managers = 5
workers = 2
[services.web]
command = ["sh", "-c", "seq 20; exec sleep 1000000"]
deploy = { replicas = 3 }
[services.talk]
command = ["sh", "-c", "seq 20; exec sleep 1000000"]
"""


def run_ms(words: Sequence[str], directory: Path, **environment: str) -> float:
    """Run a process and return the milliseconds it took. Raises CalledProcessError if it fails."""
    began = time.perf_counter()
    subprocess.run(words, cwd=directory, env={**os.environ, **environment}, check=True, capture_output=True)
    return (time.perf_counter() - began) * 1000


def median_ms(words: Sequence[str], directory: Path, **environment: str) -> float:
    return statistics.median(run_ms(words, directory, **environment) for _ in range(RUNS))


@contextlib.contextmanager
def docker_swarm() -> Iterator[str]:
    """Yield the address of a private one-node Docker swarm, or "" if none can be started."""
    if os.geteuid() or not shutil.which("dockerd"):
        yield ""
        return
    with real_swarm() as swarm:
        yield swarm.nodes[0].address


def main() -> None:
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # or every run would include compiling
    program = shutil.which("swarmtui", path=os.path.dirname(sys.executable)) or "swarmtui"
    with tempfile.TemporaryDirectory(prefix="swarmtui-bench-") as name:
        directory = Path(name)
        print(f"{'median of nine, ms':24}{'warm':>8}{'alone':>8}")
        for words in ALONE:
            alone = median_ms((program, *words), directory)
            print(f"{words[0]:24}{'':8}{alone:8.0f}", flush=True)
        (directory / "cluster.toml").write_text(FILE)
        run_ms((program, "up", "-d"), directory)
        try:
            run_ms((program, "kv", "put", "color", "green"), directory)
            calls = {words: (program, *words.split()) for words in COMMANDS}
            alone = {words: median_ms(call, directory, SWARMTUI_WARM="0") for words, call in calls.items()}
            with docker_swarm() as engine:
                calls["python -c pass"] = (sys.executable, "-c", "pass")
                if engine:
                    calls["docker node ls"] = ("docker", "node", "ls")
                rounds = [
                    [median_ms(call, directory, DOCKER_HOST=engine) for call in calls.values()] for _ in range(ROUNDS)
                ]
            for words, *medians in zip(calls, *rounds, strict=True):
                ms = statistics.median(medians)
                print(f"{words:24}{ms:8.0f}{alone[words]:8.0f}" if words in alone else f"{words:32}{ms:8.0f}")
            run_ms((program, *ADD_CHECK), directory)  # only now, so that the other commands run beside no checks
            waiting_ms = median_ms((program, "status", "--wait"), directory)
            print(f"{'status --wait':32}{waiting_ms:8.0f}")
        finally:
            run_ms((program, "down", "--volumes"), directory)


if __name__ == "__main__":
    main()
