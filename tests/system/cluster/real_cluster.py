"""Real clusters, with real processes, TCP, TLS and disks, driven through the command line."""

import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import attrs
import psutil
import trio

import swarmtui
from swarmtui.datadir.layout import Layout
from swarmtui.objects.records import Node, Task
from swarmtui.objects.states import TaskState
from swarmtui.wire.node_calls import GetStatus
from tests.support.failure_reports import real_clusters
from tests.support.forked import forks
from tests.support.waiting import PATIENCE_S, wait_for

TASK_OUTPUT = re.compile(r"^last output of .*\n(  .*\n)*", re.MULTILINE)  # as a failed `up` quotes it
ROOT = Path(__file__).parents[3]
RESTLESS = Path(__file__).with_name("restless")

BARE = """
[cluster]
name = "{name}"
managers = {managers}
workers = {workers}
"""


def is_alive(process: psutil.Process) -> bool:
    try:
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


class Run(subprocess.CompletedProcess[str]):
    """A finished command. `json` parses its output as one object per line."""

    @property
    def json(self) -> list[Any]:
        return [json.loads(line) for line in self.stdout.splitlines()]


class RunningTask(NamedTuple):
    id: str
    node: str
    pid: int
    port: int


class RealCluster:
    """One cluster in its own directory. `command` runs swarmtui with this interpreter."""

    def __init__(self, directory: Path) -> None:
        real_clusters.add(self)
        self.has_ended = False
        self.directory = directory
        self.command = [sys.executable, "-m", "swarmtui"]
        self.environment = {
            **os.environ,
            "XDG_STATE_HOME": str(directory / "state"),
            "SWARMTUI_CLUSTER": "",
            "PYTHONPATH": str(ROOT),  # not all of sys.path: a task may run another Python
            "NO_COLOR": "1",
        }
        self.environment.pop("SWARMTUI_CLUSTER")
        self._plain_interpreter = self._interpreter()
        self._preloaded: dict[str, str] = {}

    def _interpreter(self) -> tuple[str | None, ...]:
        """Return the settings that Python reads at startup. A test that changes one cannot use forked commands."""
        return (*self.command, *map(self.environment.get, ("PYTHONPATH", "LANG", "LC_ALL", "TZ")))

    def preload(self, library: Path, **settings: str) -> None:
        """Load this library into every process started from now on, with these environment variables."""
        self._preloaded = {"LD_PRELOAD": str(library), **settings}
        self.environment |= self._preloaded

    def make_restless(self) -> None:
        """Make every process started from now on switch threads very often, to expose races."""
        self.environment["PYTHONPATH"] = os.pathsep.join((str(RESTLESS), self.environment["PYTHONPATH"]))

    # ------------------------------------------------------------------------------------------- the command line

    def run(self, *words: str, timeout_s: float = 90.0, expect: int | None = 0) -> Run:
        """Run `swarmtui` with these arguments in the cluster's directory, and check its exit code."""
        if self._interpreter() == self._plain_interpreter and self.environment.get("SWARMTUI_WARM") == "0":
            done = forks(**self._preloaded).run(words, self.directory, self.environment, timeout_s)
        else:
            done = subprocess.run(
                [*self.command, *words],
                cwd=self.directory,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                text=True,
                timeout=timeout_s,
                check=False,
            )
        result = Run(done.args, done.returncode, done.stdout, done.stderr)
        assert "Traceback" not in TASK_OUTPUT.sub("", done.stderr), done.stderr
        if expect is not None:
            assert done.returncode == expect, (words, done.returncode, done.stdout, done.stderr)
        return result

    def up(self, file: str | None = None, *words: str, managers: int = 3, workers: int = 0) -> Run:
        text = file if file is not None else BARE.format(name="test", managers=managers, workers=workers)
        (self.directory / "cluster.toml").write_text(text)
        return self.run("up", "-d", *words)

    def ask[T](self, question: Callable[[swarmtui.Cluster], Awaitable[T]]) -> T:
        """Run `question` with a Python client, which is much cheaper to poll than a command."""

        async def ask() -> T:
            async with swarmtui.connect(self.directory) as cluster:
                return await question(cluster)

        return trio.run(ask)

    def status(self) -> dict[str, Any]:
        return attrs.asdict(self.ask(lambda cluster: cluster.status()))

    def node(self, name: str) -> dict[str, Any]:
        return next(node for node in self.status()["nodes"] if node["name"] == name)

    def leader(self) -> str:
        return wait_for(lambda: self.status()["leader"], "a leader")

    def followers(self) -> list[str]:
        return [node["name"] for node in self.status()["nodes"] if node["state"] == "follower"]

    def wait_leaderless(self, *names: str) -> None:
        """Wait until none of these managers knows a leader, so that a write is refused instead of forwarded."""

        async def leaders(cluster: swarmtui.Cluster) -> list[str]:
            return [(await cluster.ask(name, GetStatus())).leader_id for name in names]

        wait_for(lambda: not any(self.ask(leaders)), f"no leader known to {names}")

    def raft_states(self) -> list[dict[str, Any]]:
        return self.run("raft", "state", "--format", "json").json

    def tasks(self, service: str) -> list[dict[str, Any]]:
        return self.run("service", "ps", service, "--format", "json", "--no-trunc").json

    def running(self, service: str) -> dict[str, RunningTask]:
        """Return the running tasks of a service, by name."""

        async def look(cluster: swarmtui.Cluster) -> dict[str, RunningTask]:
            records = await cluster.records("task", "node")
            names = {record.id: record.name for record in records.records if isinstance(record, Node)}
            tasks = [record for record in records.records if isinstance(record, Task)]
            return {
                task.name: RunningTask(task.id, names[task.node_id], task.status.pid, task.status.port)
                for task in tasks
                if task.service_name == service
                and task.status.state is TaskState.RUNNING
                and task.desired_state is TaskState.RUNNING
            }

        return self.ask(look)

    def wait_running(self, service: str, count: int, on: set[str] | None = None) -> dict[str, RunningTask]:
        def look() -> dict[str, RunningTask]:
            running = self.running(service)
            right = len(running) == count and (on is None or {task.node for task in running.values()} <= on)
            return running if right else {}

        return wait_for(look, f"{count} running tasks of {service}" + (f" on {sorted(on)}" if on else ""))

    def write_many(self, pairs: Sequence[tuple[str, str]]) -> None:
        """Put all these keys through one client."""

        async def write() -> None:
            async with swarmtui.connect(self.directory) as cluster:
                for key, value in pairs:
                    await cluster.kv.put(key, value)

        trio.run(write)

    # -------------------------------------------------------------------------------------------------- processes

    @property
    def data(self) -> Path:
        return self.directory / ".swarmtui"

    @property
    def private(self) -> Path:
        """The directory of the cluster's certificates, keys and tasks."""
        return Layout(self.data).private

    def last_words(self) -> dict[str, str]:
        """Return the non-empty node logs by node name. A node writes there only when it fails."""
        logs = {log.parent.name: log.read_text() for log in self.data.glob("nodes/*/node.log")}
        return {name: text for name, text in logs.items() if text}

    def host_pid(self) -> int:
        return int(json.loads((self.data / "host.json").read_text())["pid"])

    def everything(self) -> list[psutil.Process]:
        """Return all processes of this cluster: the host, its descendants, and every process with a task's mark."""
        found: dict[int, psutil.Process] = {}
        if (self.data / "cluster.json").exists():
            cluster_id = json.loads((self.data / "cluster.json").read_text())["id"]
            for process in psutil.process_iter():
                try:
                    if process.environ().get("SWARMTUI_TASK", "").startswith(cluster_id) or any(
                        str(self.data) in word for word in process.cmdline()
                    ):
                        found[process.pid] = process
                except psutil.Error:
                    continue
        descendants: dict[int, psutil.Process] = {}
        for process in found.values():
            try:
                if process.pid not in descendants:
                    descendants |= {child.pid: child for child in process.children(recursive=True)}
            except psutil.Error:
                continue
        return list(filter(is_alive, (found | descendants).values()))

    def kill_everything(self) -> None:
        """Send SIGKILL to all processes of this cluster, like a power failure, and wait until they have exited."""

        def kill_remaining() -> list[psutil.Process]:
            remaining = self.everything()
            for process in remaining:
                with suppress(psutil.Error):
                    process.send_signal(signal.SIGKILL)
            return remaining

        wait_for(lambda: not kill_remaining(), "nothing left running")


FILE = """
[cluster]
name = "{name}"
managers = {managers}
workers = {workers}

[services.web]
command = ["python", "-c", "import time; print('up', flush=True); time.sleep(3600)"]
[services.web.deploy]
replicas = {web}
restart_policy = {{ condition = "any", delay = "0s" }}
"""


def ended(real: RealCluster) -> None:
    """Shut the cluster down, and assert that no process remains."""
    real.has_ended = True
    for process in real.everything():
        try:
            process.send_signal(signal.SIGCONT)
        except psutil.Error:
            continue
    if real.data.exists():
        real.run("down", expect=None)
    deadline = time.monotonic() + PATIENCE_S
    while (left := real.everything()) and time.monotonic() < deadline:
        time.sleep(0.02)
    real.kill_everything()
    assert not left, f"still running after down: {left}"


def is_whole(real: RealCluster) -> bool:
    status = real.status()
    alive = all(
        node["status"] == "ready" and node["state"] in ("leader", "follower", "worker") for node in status["nodes"]
    )
    return bool(status["leader"]) and status["quorum"]["held"] and alive and not status["faults"]
