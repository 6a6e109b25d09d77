"""Measures the startup time and memory of a small project: `python -m tests.bench.bench_development`.

One web program runs from a Compose file, and in turn from a Procfile under honcho. The results are the time from the
command to the first response, and the memory (PSS) of all processes other than the program itself. honcho is optional:
`pip install honcho`, or pass `--honcho PATH`. `--compose PATH` also compares one container with that docker-compose, in
a private engine.
"""

import argparse
import contextlib
import json
import os
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path

import psutil

from swarmtui.platforms.task_labels import MARK
from tests.bench.bench_commands import run_ms
from tests.support.ports import free_port
from tests.support.real_engine.container_engine import IMAGE, own_engine
from tests.support.shell import PYTHON

ROUNDS = 5
TIMEOUT_S = 60.0
POLL_INTERVAL_S = 0.005
SETTLED_S = 3.0
SETTLED_MB = 0.2
WEB = """import http.server, os
class Hello(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"hello")
    def log_message(self, *words): pass
http.server.HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Hello).serve_forever()
"""
COMPOSE = """services:
  web:
    command: {python} web.py
    ports: ["{port}:{port}"]
    environment: {{PORT: "{port}"}}
"""

Memory = dict[str, Counter[str]]
"""Megabytes by process role, for each moment of measurement."""


def first_answer_s(port: int, began: float) -> float:
    while time.perf_counter() - began < TIMEOUT_S:
        with contextlib.suppress(OSError), socket.socket() as asker:  # urllib would use a tenth of a core
            asker.connect(("127.0.0.1", port))
            asker.settimeout(TIMEOUT_S)
            asker.sendall(b"GET / HTTP/1.0\r\n\r\n")
            if b"".join(iter(partial(asker.recv, 4096), b"")).endswith(b"hello"):
                return time.perf_counter() - began
        time.sleep(POLL_INTERVAL_S)
    raise TimeoutError(f"no answer within {TIMEOUT_S:g} s")


@contextlib.contextmanager
def project() -> Iterator[tuple[Path, int]]:
    """Yield a directory with the web program, its Compose file and its Procfile, and the program's port."""
    with tempfile.TemporaryDirectory(prefix="swarmtui-bench-") as name:
        directory, port = Path(name), free_port()
        (directory / "web.py").write_text(WEB)
        (directory / "compose.yaml").write_text(COMPOSE.format(python=sys.executable, port=port))
        (directory / "Procfile").write_text(f"web: {PYTHON} web.py\n")
        yield directory, port


def swarmtui_s(program: str) -> tuple[float, Memory]:
    """Return the seconds to the first response under swarmtui, and the memory use afterwards."""
    with project() as (directory, port):
        began = time.perf_counter()
        with subprocess.Popen(
            (program, "up", "-d"), cwd=directory, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
        ):
            took_s = first_answer_s(port, began)
        try:
            host = json.loads((directory / ".swarmtui" / "host.json").read_text())["pid"]
            at_rest = settled_memory(host)
            first_ms = run_ms((program, "ps"), directory)
            return took_s, {"at rest": at_rest, f"after a first command of {first_ms:.0f} ms": settled_memory(host)}
        finally:
            subprocess.run((program, "down", "--volumes"), cwd=directory, check=True, capture_output=True)


def honcho_s(program: str) -> tuple[float, Memory]:
    with project() as (directory, port):
        began = time.perf_counter()
        words = (program, "start", "--port", str(port))
        with subprocess.Popen(words, cwd=directory, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as running:
            took_s = first_answer_s(port, began)
            first = psutil.Process(running.pid)  # honcho forks once for each program
            memory = {"at rest": Counter({"honcho": sum(map(pss_mb, (first, *first.children())))})}
            running.send_signal(signal.SIGINT)
        return took_s, memory


def container_s(program: str, engine: str) -> float:
    """Return the seconds to a container's first response under `program`, which is swarmtui or docker-compose."""
    with project() as (directory, port):
        web = {"image": IMAGE, "command": "httpd -f -h /here", "volumes": [".:/here"], "stop_signal": "SIGKILL"}
        file = {"name": "bench", "services": {"web": {**web, "ports": [f"127.0.0.1:{port}:80"]}}}
        (directory / "compose.yaml").write_text(json.dumps(file))
        (directory / "index.html").write_text("hello")
        silent = dict.fromkeys(("stdout", "stderr"), subprocess.DEVNULL)
        start = partial(subprocess.Popen, cwd=directory, env={**os.environ, "DOCKER_HOST": engine}, **silent)
        began = time.perf_counter()
        try:
            with start((program, "up", "-d")):
                return first_answer_s(port, began)
        finally:
            start((program, "down", "--volumes")).wait()


def settled_memory(host: int) -> Counter[str]:
    """Return the memory by process role, once it has been stable for `SETTLED_S`."""
    memory, since = memory_of(host), time.monotonic()
    while time.monotonic() - since < SETTLED_S:
        time.sleep(0.5)
        now = memory_of(host)
        if now.keys() != memory.keys() or abs(now.total() - memory.total()) > SETTLED_MB:
            memory, since = now, time.monotonic()
    return memory


def memory_of(host: int) -> Counter[str]:
    found: Counter[str] = Counter()
    parent = psutil.Process(host)
    for process in (parent, *parent.children(recursive=True)):
        with contextlib.suppress(psutil.NoSuchProcess):
            if MARK not in process.environ():  # skip the processes of tasks
                found[role_of(process.cmdline())] += pss_mb(process)
    return found


def role_of(words: Sequence[str]) -> str:
    """Return a process's role: the swarmtui module that it runs, or "launcher" if there is none."""
    return next((word.rpartition(".")[2] for word in words if word.startswith("swarmtui.")), "launcher")


def pss_mb(process: psutil.Process) -> float:
    return process.memory_full_info().pss / 2**20


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--honcho", default=shutil.which("honcho"), help="the program to compare with")
    parser.add_argument("--compose", help="the docker-compose to compare with")
    parser.add_argument("--rounds", type=int, default=ROUNDS)
    options = parser.parse_args()
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # or every run would include compiling
    program = shutil.which("swarmtui", path=os.path.dirname(sys.executable)) or "swarmtui"
    runs: dict[str, Callable[[], tuple[float, Memory]]] = {"swarmtui": partial(swarmtui_s, program)}
    if options.honcho:
        runs["honcho"] = partial(honcho_s, options.honcho)
    seconds: dict[str, list[float]] = {name: [] for name in runs}
    memory: dict[str, Memory] = {}
    for _ in range(options.rounds):
        for name, run in runs.items():
            took_s, memory[name] = run()
            seconds[name].append(took_s)
    for name, all_s in seconds.items():
        print(f"{name}: first answer after {statistics.median(all_s):.2f} s ({min(all_s):.2f} to {max(all_s):.2f})")
        for when, by_role in memory[name].items():
            parts = ", ".join(f"{role} {mb:.0f}" for role, mb in by_role.items())
            print(f"{name}: {by_role.total():.1f} MB {when} ({parts})")
    if options.compose:
        with own_engine() as engine:
            for one in (program, options.compose):
                took_s = statistics.median(container_s(one, engine.address) for _ in range(options.rounds))
                print(f"{Path(one).name}: a container's first answer after {took_s:.2f} s")


if __name__ == "__main__":
    main()
