"""Counts the HTTP requests lost during start-first updates and drains: `python -m tests.bench.bench_start_first`.

Each request takes 20 ms and has its own connection. The server does not stop gracefully: any request that it holds when
it is signalled is lost. With `--by-name` the clients run in another service's container and use the service's
name. That and `--containers` need root and a Docker engine. `--swarmtui PATH` measures another version.
"""

import argparse
import http.client
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from tests.support.ports import free_port
from tests.support.real_engine.container_engine import IMAGE, own_engine
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended

CLIENTS = 4
RETRY_S = 0.05
SERVER = """import http.server, os, time
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        time.sleep(0.02)
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"hello\\n")
    def log_message(self, *words): pass
http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
"""
CGI = "#!/bin/sh\nbusybox usleep 20000; printf 'Content-Type: text/plain\\r\\n\\r\\nhello\\n'\n"
PROCESS = 'command = ["python", "server.py"]\nports = ["{port}:auto"]'
CONTAINER = """image = "{image}"
runtime = "container"
command = "httpd -f -p 80 -h /site"
volumes = [".:/site:ro"]
ports = ["{port}:80"]
stop_signal = "SIGKILL"
"""
FILE = """[cluster]
managers = 1
workers = 1
[services.web]
{program}
healthcheck = {{ http = "/cgi-bin/hello" }}
deploy.update_config = {{ order = "start-first", monitor = "1s" }}
"""
SLOW_START = "sh -c 'sleep 1; exec httpd -f -p 80 -h /site'"
CALLER = f"""[services.caller]
image = "{IMAGE}"
runtime = "container"
command = "sleep 9999"
volumes = [".:/site"]
stop_signal = "SIGKILL"
deploy.mode = "global"
deploy.placement.constraints = ["node.role == manager"]
"""
CALLS = f"""for client in $(busybox seq {CLIENTS}); do
    until test -e /site/done; do wget -Y off -qO- http://web/cgi-bin/hello || echo lost; done &
done; wait"""


def is_answered(port: int) -> bool:
    try:
        with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
            connection.request("GET", "/cgi-bin/hello")
            return connection.getresponse().read() == b"hello\n"
    except OSError, http.client.HTTPException:
        time.sleep(RETRY_S)
        return False


@contextmanager
def load(port: int) -> Iterator[list[bool]]:
    """Send requests while the block runs, and record whether each was answered."""
    answers: list[bool] = []
    done = threading.Event()

    def send() -> None:
        while not done.is_set():
            answers.append(is_answered(port))

    clients = [threading.Thread(target=send) for _ in range(CLIENTS)]
    for client in clients:
        client.start()
    try:
        yield answers
    finally:
        done.set()
        for client in clients:
            client.join()


@contextmanager
def load_by_name(cluster: RealCluster) -> Iterator[list[bool]]:
    """Like `load`, but from the container of the service `caller`."""
    answers: list[bool] = []
    command = [*cluster.command, "exec", "-T", "caller", "sh", "-c", CALLS]
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE}
    with subprocess.Popen(command, cwd=cluster.directory, env=cluster.environment, **pipes) as clients:

        def read() -> None:
            for line in clients.stdout:
                answers.append(line == b"hello\n")  # noqa: PERF401  (read while it grows)

        reader = threading.Thread(target=read)
        reader.start()
        try:
            wait_for(lambda: answers, "the first answer")
            yield answers
        finally:
            (cluster.directory / "done").touch()
            reader.join()


@contextmanager
def serving(cluster: RealCluster, containers: bool, by_name: bool = False) -> Iterator[int]:
    """Run the service `web` while the block runs, and yield its published port. `by_name` adds the service `caller`."""
    port = free_port()
    (cluster.directory / "server.py").write_text(SERVER)
    script = cluster.directory / "cgi-bin" / "hello"
    script.parent.mkdir()
    script.write_text(CGI)
    script.chmod(0o755)
    with ExitStack() as stack:
        if containers:
            cluster.environment["DOCKER_HOST"] = stack.enter_context(own_engine()).address
        stack.callback(ended, cluster)
        file = FILE.format(program=(CONTAINER if containers else PROCESS).format(port=port, image=IMAGE))
        if by_name:  # `web` starts slowly, and keeps off the manager so that no drain moves the caller
            file = file.replace("workers = 1", "workers = 2").replace("httpd -f -p 80 -h /site", SLOW_START)
            file += f'deploy.placement.constraints = ["node.role == worker"]\n{CALLER}'
        cluster.up(file)
        yield port


def update_and_drain(cluster: RealCluster) -> None:
    """Replace the task twice, and return when both old tasks have stopped."""
    first = cluster.running("web")["web.1"]
    cluster.run("service", "update", "--force", "web")
    second = cluster.running("web")["web.1"]
    cluster.run("drain", "--order", "start-first", second.node)
    cluster.run("activate", second.node)
    assert len({first.id, second.id, cluster.running("web")["web.1"].id}) == 3

    def alive() -> int:
        tasks = cluster.ask(lambda client: client.records("task")).records
        return sum(not task.status.state.is_terminal for task in tasks if task.service_name == "web")

    wait_for(lambda: alive() == 1, "the end of the old tasks")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=10, help="minimum number of updates, and of drains")
    parser.add_argument("--requests", type=int, default=10_000, help="minimum number of requests")
    parser.add_argument("--containers", action="store_true")
    parser.add_argument("--by-name", action="store_true")
    parser.add_argument("--swarmtui", metavar="PATH")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        cluster, rounds = RealCluster(Path(directory)), 0
        if options.swarmtui:
            cluster.command = [options.swarmtui]
            cluster.environment.pop("PYTHONPATH", None)
        with (
            serving(cluster, options.containers or options.by_name, options.by_name) as port,
            load_by_name(cluster) if options.by_name else load(port) as answers,
        ):
            while rounds < options.rounds or len(answers) < options.requests:
                update_and_drain(cluster)
                rounds += 1
    print(f"{answers.count(False):,} of {len(answers):,} requests lost in {rounds} updates and {rounds} drains")


if __name__ == "__main__":
    main()
