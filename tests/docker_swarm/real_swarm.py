"""Real Docker swarms for tests. `python -m tests.docker_swarm.real_swarm --help` keeps one open for trying by hand.

Each node is the `dockerd` on PATH in its own network, PID, UTS and mount namespaces. A bridge in one more network
namespace connects them. Nothing has a default route, so a pull fails at once and Docker uses the node's own copy of
`IMAGE`. With `ssh`, the contexts lead through an sshd on each node, behind the rule of `ufw limit ssh`.
With `two_addresses`, each node also has a public address, as a rented server does, so Docker cannot choose one.

Every namespace is held by a shell that reads its standard input. If the test is killed, the pipes close, the kernel
ends all processes of the nodes, and the bridge's shell removes the files and control groups. The shells stay in the
test's session, because a test that kills a launcher also kills its process's children in other sessions.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any

import httpcore
import pytest

from swarmtui.docker_swarm.changes import ATTEMPTS_MAX, OUT_OF_SEQUENCE
from swarmtui.engine.delayed_peers import PROGRAM
from swarmtui.objects.volume_pins import LABEL_PREFIX
from tests.docker_swarm.ssh_server import SshFiles
from tests.support.real_engine.container_engine import (
    IMAGE,
    START_TIMEOUT_S,
    STOP_TIMEOUT_S,
    busybox_archive,
    why_unavailable,
)
from tests.support.real_engine.current_engine import storage_flags
from tests.support.waiting import wait_for

SUBNET = "10.77.0"
BRIDGE_ADDRESS = f"{SUBNET}.254"
PUBLIC_SUBNET = "198.51.100"  # reserved for documentation; it leads nowhere
REMOVAL_CRASH = "orchestrator.SetServiceTasksRemove"  # in the engine's stack trace

# Each node holds a shared lock on the directory until its last process has ended.
_BRIDGE = f"""
trap '' PIPE
ip link set lo up && ip link add br0 address 02:00:00:00:00:fe up type bridge &&
    ip address add {BRIDGE_ADDRESS}/24 dev br0 && echo ready
exec >&-
read -r _
flock "$1" rm -rf "$1"
find /sys/fs/cgroup/"$2" /sys/fs/cgroup/*/"$2" -depth -type d -delete 2>/dev/null
"""
_NODE = """
set -e
name=$1 address=$2 hardware_address=$3 bridge=$4
shift 4
ip link add eth0 address "$hardware_address" type veth peer name "$LINK" netns "$bridge"
nsenter --net --target "$bridge" ip link set "$LINK" master br0 up
ip address add "$address/24" dev eth0
ip link set eth0 up
ip link set lo up
if [ -n "$PUBLIC_ADDRESS" ]; then
    ip link add eth1 up type bridge
    ip address add "$PUBLIC_ADDRESS/24" dev eth1
fi
echo "$name" > /proc/sys/kernel/hostname
mount -t tmpfs tmpfs /run
exec unshare --pid --fork --kill-child --mount-proc sh -c '"$@" & head -n 1; exit' sh "$@"
"""


wait_until = partial(wait_for, timeout_s=START_TIMEOUT_S, interval_max_s=0.1)


class SwarmNode:
    """One machine. `name` is both its host name and the name of its Docker context."""

    def __init__(self, swarm: RealSwarm, number: int, prefix: str = "n") -> None:
        self._swarm, self._number, self._starts = swarm, number, 0
        self.name, self.ip = f"{prefix}{number}", f"{SUBNET}.{number}"
        self.socket, self.log = swarm.directory / f"{self.name}.sock", swarm.directory / f"{self.name}.log"
        self.address = f"unix://{self.socket}"
        self.ssh_log = swarm.directory / f"{self.name}.ssh.log"
        self._process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        """Boot the machine with its previous data, and wait until its engine responds."""
        directory = self._swarm.directory
        self._starts += 1  # the kernel removes the previous link in the background
        with_sshd = []
        if ssh := self._swarm.ssh:
            with_sshd = ["sh", "-c", f'{ssh.server_script(self.address, self.ssh_log)} & exec "$@"', "sh"]
        command = [
            *("flock", "--shared", directory, "unshare", "--net", "--uts", "--mount", "sh", "-c", _NODE, "sh"),
            *(self.name, self.ip, f"02:00:00:00:00:{self._number:02x}", str(self._swarm.bridge_pid)),
            *with_sshd,
            *("dockerd", "--data-root", directory / self.name, "--host", self.address, "--group", "root"),
            *("--config-file", directory / "daemon.json", "--insecure-registry", f"{SUBNET}.0/24"),
            *("--exec-opt", "native.cgroupdriver=cgroupfs", "--cgroup-parent", f"/{directory.name}"),
            *("--iptables=false", "--ip6tables=false", "--ip-forward=false", "--bridge=none", *storage_flags()),
        ]
        environment = {"PATH": os.environ["PATH"], "LINK": self._link}
        if self._swarm.has_two_addresses:
            environment["PUBLIC_ADDRESS"] = f"{PUBLIC_SUBNET}.{self._number}"
        with self.log.open("ab") as log:
            self._process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=log, stderr=log, env=environment, process_group=0
            )
        try:
            wait_until(lambda: self.socket.exists() and not self.run("version").returncode, self.name)
        except AssertionError:
            raise AssertionError(f"{self.name} did not start:\n{self.log.read_text()[-3000:]}") from None

    def kill(self) -> None:
        """Kill the engine and its containers at once, like a power failure."""
        if self._process is not None:
            self._process.communicate(b"\n", STOP_TIMEOUT_S)
            self._process = None

    def reinstall(self) -> None:
        """Boot the machine with an empty disk. It has `IMAGE`, and is in no swarm."""
        self.kill()
        shutil.rmtree(self._swarm.directory / self.name, ignore_errors=True)
        self.start()
        self.docker("import", "-", IMAGE, stdin=busybox_archive())

    def unplug(self) -> None:
        """Drop all packets from and to the machine, until `plug`."""
        subprocess.run(self._swarm.in_network("ip", "link", "set", self._link, "nomaster"), check=True)

    def plug(self) -> None:
        subprocess.run(self._swarm.in_network("ip", "link", "set", self._link, "master", "br0"), check=True)

    @property
    def logins(self) -> int:
        return self.ssh_log.read_text().count("Accepted publickey")

    @property
    def _link(self) -> str:
        return f"{self.name}-{self._starts}"

    def run(self, *words: str, stdin: bytes = b"") -> subprocess.CompletedProcess[bytes]:
        """Run a docker command that may fail."""
        command = ["docker", "--config", str(self._swarm.config), "--host", self.address, *words]
        return subprocess.run(command, input=stdin, capture_output=True, timeout=START_TIMEOUT_S, check=False)

    def docker(self, *words: str, stdin: bytes = b"") -> str:
        """Run a docker command that must succeed, and return its output.

        Docker writes to services and nodes by itself, for example to a new service's networks. If it does so between
        a command's read and its update, it refuses the update. The command is then run again.
        """
        for _ in range(ATTEMPTS_MAX):
            done = self.run(*words, stdin=stdin)
            if not done.returncode or OUT_OF_SEQUENCE not in done.stderr.decode():
                break
        assert done.returncode == 0, done.stderr.decode()
        return done.stdout.decode().strip()

    def inspect(self, kind: str, name: str) -> Any:
        return json.loads(self.docker(kind, "inspect", name))[0]


class RealSwarm:
    """A swarm of the nodes n1, n2 and so on, managers first. `context`, `docker` and `inspect` refer to n1.

    `environment` makes the contexts available to a process. `bridge_pid` is in the nodes' network, at `BRIDGE_ADDRESS`.
    """

    def __init__(self, directory: Path, bridge_pid: int, size: int, prefix: str) -> None:
        self.directory, self.bridge_pid, self.config = directory, bridge_pid, directory / "config"
        self.environment = {"DOCKER_CONFIG": str(self.config)}
        self.ssh: SshFiles | None = None
        self.has_two_addresses = False
        self.nodes = [SwarmNode(self, number, prefix) for number in range(1, size + 1)]
        self.context, self.docker, self.inspect = self.nodes[0].name, self.nodes[0].docker, self.nodes[0].inspect

    def use_ssh(self) -> None:
        """Call this before `start`. In `environment`, `ssh n1` then works too."""
        self.ssh = SshFiles(self.directory)
        self.ssh.write_client(self.bridge_pid)
        for node in self.nodes:
            self.ssh.configure(f"Host {node.name}", f"HostName {node.ip}")
        self.ssh.configure("Host *")
        self.environment["PATH"] = f"{self.ssh.bin}{os.pathsep}{os.environ['PATH']}"

    def in_network(self, *words: str) -> list[str]:
        return ["nsenter", "--net", "--target", str(self.bridge_pid), *words]

    @contextmanager
    def delayed(self, round_trip_s: float) -> Iterator[None]:
        """Delay the packets of ssh, but not those between the nodes."""
        command = self.in_network(sys.executable, "-I", str(PROGRAM))
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            print(json.dumps({node.ip: [round_trip_s, 0] for node in self.nodes}), file=process.stdin, flush=True)
            assert process.stdout.readline()
            yield

    def start(self, managers: int, workers: int) -> None:
        (self.directory / "daemon.json").write_text("{}")
        for index, node in enumerate(self.nodes):
            host = f"ssh://{node.name}" if self.ssh else node.address
            node.docker("context", "create", node.name, "--docker", f"host={host}")
            node.reinstall()
            if managers and index == 0:
                node.docker("swarm", "init", "--advertise-addr", node.ip)
            elif managers and index < managers + workers:
                token = self.docker("swarm", "join-token", "--quiet", "manager" if index < managers else "worker")
                node.docker("swarm", "join", "--token", token, self.nodes[0].ip)

    def create_service(self, name: str, *options: str, command: str = "exec sleep 100000") -> str:
        """Create a service that runs a shell command, and return its ID without waiting for tasks."""
        quick = ("--detach", "--no-resolve-image", "--stop-grace-period", "0s", "--network", "host")
        return self.docker("service", "create", "--name", name, *quick, *options, IMAGE, "sh", "-c", command)

    def get(self, path: str) -> Any:
        """Return the Engine API's response, without the defaults that the docker command asks for."""
        return self._request("GET", path, None)

    def post(self, path: str, body: Any) -> Any:
        return self._request("POST", path, body)

    def _request(self, method: str, path: str, body: Any) -> Any:
        status, answer = self.send(method, path, body)
        assert status < 300, answer
        return answer

    def send(self, method: str, path: str, body: Any = None) -> tuple[int, Any]:
        """Send a request that may fail, and return the status and the JSON of the response."""
        content = b"" if body is None else json.dumps(body).encode()
        with httpcore.ConnectionPool(uds=str(self.nodes[0].socket)) as pool:
            response = pool.request(
                method, f"http://docker{path}", headers={"Content-Type": "application/json"}, content=content
            )
        return response.status, json.loads(response.content or "null")

    def running_tasks(self, service: str) -> set[str]:
        columns = "{{.ID}} {{.DesiredState}} {{.CurrentState}}"
        lines = self.docker("service", "ps", "--no-trunc", "--format", columns, service).splitlines()
        return {line.split()[0] for line in lines if " Running Running " in line}

    def wait_for_orchestrator(self) -> None:
        """Wait until Docker has acted on the changes to replicated services, which it first only acknowledges.

        It takes changes in order, so it is done when a service that is created now has a task.
        """
        marker = self.create_service("marker", "--constraint=node.hostname==nowhere")
        wait_until(lambda: self.docker("service", "ps", "--quiet", marker), "the marker's task")
        self.docker("service", "rm", marker)

    def clear(self) -> None:
        """Remove all services, secrets and configs, and the labels of volumes.

        Docker 20.10 crashes if a service is removed just as one of its old tasks is deleted. It is then started again.
        """
        try:
            self._remove_all()
        except AssertionError:
            manager = self.nodes[0]
            if REMOVAL_CRASH not in manager.log.read_text():
                raise
            manager.kill()
            manager.start()
            wait_until(lambda: not manager.run("service", "ls").returncode, "a leader")
            self._remove_all()

    def _remove_all(self) -> None:
        for kind in ("service", "secret", "config"):
            if ids := self.docker(kind, "ls", "--quiet").split():
                self.docker(kind, "rm", *ids)
                if kind == "service":
                    self.wait_for_orchestrator()
        for node in self.get("/nodes"):
            if labels := [label for label in node["Spec"].get("Labels") or () if label.startswith(LABEL_PREFIX)]:
                self.docker("node", "update", *(f"--label-rm={label}" for label in labels), node["ID"])


@contextmanager
def real_swarm(
    managers: int = 1,
    workers: int = 0,
    *,
    spares: int = 0,
    ssh: bool = False,
    two_addresses: bool = False,
    prefix: str = "n",
) -> Iterator[RealSwarm]:
    """Start a swarm. The `spares` come last, and do not join it. With no managers, no node does."""
    directory = Path(tempfile.mkdtemp(prefix="swarm-", dir="/var/tmp"))  # short, because socket paths are limited
    command = ["unshare", "--net", "sh", "-c", _BRIDGE, "sh", str(directory), directory.name]
    bridge = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, process_group=0)
    swarm = RealSwarm(directory, bridge.pid, managers + workers + spares, prefix)
    swarm.has_two_addresses = two_addresses
    try:
        assert bridge.stdout is not None
        assert bridge.stdout.readline(), "cannot create a bridge in a new network namespace"
        if ssh:
            swarm.use_ssh()
        swarm.start(managers, workers)
        yield swarm
    finally:
        for node in swarm.nodes:
            node.kill()
        bridge.communicate(b"\n", STOP_TIMEOUT_S)


@pytest.fixture(scope="session")
def shared_swarm() -> Iterator[RealSwarm]:
    """One node for the whole test run. A test that changes the node must change it back."""
    if reason := why_unavailable():
        pytest.skip(reason)
    with real_swarm() as swarm:
        yield swarm


@pytest.fixture
def one_node_swarm(shared_swarm: RealSwarm, monkeypatch: pytest.MonkeyPatch) -> Iterator[RealSwarm]:
    """The shared swarm, with DOCKER_CONFIG set. It is cleared after the test."""
    monkeypatch.setenv("DOCKER_CONFIG", str(shared_swarm.config))
    yield shared_swarm
    shared_swarm.clear()


def main() -> None:
    parser = argparse.ArgumentParser(description="Run a private Docker swarm for a limited time.")
    parser.add_argument("--managers", type=int, default=1)
    parser.add_argument("--workers", type=int, default=0)
    parser.add_argument("--spares", type=int, default=0, help="further machines, which have not joined the swarm")
    parser.add_argument("--two-addresses", action="store_true", help="give each machine a public address too")
    parser.add_argument("--seconds", type=float, default=600)
    parser.add_argument("--ssh", action="store_true", help="reach the nodes through sshd, behind `ufw limit ssh`")
    parser.add_argument("--round-trip", type=float, default=0, metavar="SECONDS", help="of the ssh connections")
    options = parser.parse_args()
    with suppress(KeyboardInterrupt), ExitStack() as stack:
        swarm = stack.enter_context(
            real_swarm(
                options.managers,
                options.workers,
                spares=options.spares,
                ssh=options.ssh,
                two_addresses=options.two_addresses,
            )
        )
        if options.round_trip:
            stack.enter_context(swarm.delayed(options.round_trip))
        if swarm.ssh:
            print(f'export PATH="{swarm.ssh.bin}:$PATH"  # Try: ssh n1 hostname. Logins: $SWARM_DIR/n1.ssh.log')
        print(f"export DOCKER_CONFIG={swarm.config} SWARM_DIR={swarm.directory} SWARM_PID={os.getpid()}")
        print(f"# Contexts: {', '.join(node.name for node in swarm.nodes)}. Image: {IMAGE}. To stop: kill $SWARM_PID")
        print("# To drop a node's packets, and to stop that: touch $SWARM_DIR/n1.unplug or $SWARM_DIR/n1.plug")
        print("# To kill or restart a node: touch $SWARM_DIR/n1.kill or $SWARM_DIR/n1.start")
        print("# To boot it with an empty disk: touch $SWARM_DIR/n1.reinstall. Each file is removed once that is done.")
        print(f"# To reach a node: docker --context n1 info. Its private address is {swarm.nodes[0].ip}.", flush=True)
        deadline = time.monotonic() + options.seconds
        while time.monotonic() < deadline:
            time.sleep(0.2)
            for node in swarm.nodes:
                for action in ("kill", "start", "reinstall", "unplug", "plug"):
                    if (request := swarm.directory / f"{node.name}.{action}").exists():
                        if action == "start":
                            node.kill()
                        getattr(node, action)()
                        request.unlink()


if __name__ == "__main__":
    main()
