"""Real servers are broken and repaired together. The first `status` afterwards names those whose clients fail."""

import importlib.util
import json
import shutil
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import attrs
import pytest

from tests.support.real_engine.container_engine import IMAGE, OwnEngine
from tests.support.tiers import linux_only
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended
from tests.system.connections.real_servers import HELLO, KINDS, NO_ANSWER, PATIENCE_S, RealServer, run_client

pytestmark = [pytest.mark.cluster, linux_only("the queue of a listener")]

PROGRAMS = ("node", "redis-server", "redis-cli", "postgres", "initdb", "psql")
MODULES = ("uvicorn", "django", "flask", "remote_pdb")
SETTLED_S = 2.0
LONG_SETTLED_S = 14.0  # a verdict allows a program 10 s


@attrs.frozen
class Project:
    real: RealCluster
    servers: dict[str, RealServer]
    start_s: float = SETTLED_S  # how long the servers run before they are broken


def as_processes(real: RealCluster) -> Project:
    servers = create_servers(real, "127.0.0.1", lambda name: task_pid(real, name), is_forwarded=True)
    write_compose_file(real, servers, lambda server: {})
    return Project(real, servers)


def as_procfile(real: RealCluster) -> Project:
    """Every line ignores its PORT, so its own port counts only once it has kept it for a while."""
    servers = create_servers(real, "127.0.0.1", lambda name: task_pid(real, name), is_forwarded=False)
    (real.directory / "Procfile").write_text("".join(f"{name}: exec sh {name}/start\n" for name in servers))
    return Project(real, servers, LONG_SETTLED_S)


def as_containers(real: RealCluster, engine: OwnEngine) -> Project:
    """The tests' engine cannot pull, so the containers mount this machine's programs."""

    def find_pid(name: str) -> int:
        (container,) = engine.names(f"name={name}")
        return int(engine.docker("inspect", "--format", "{{.State.Pid}}", container).stdout)

    def container_keys(server: RealServer) -> dict:
        paths = {"/usr", "/lib", "/lib64", "/etc/passwd", sys.prefix, sys.base_prefix}
        volumes = [f"{path}:{path}:ro" for path in sorted(paths) if Path(path).exists()]
        return {"image": IMAGE, "volumes": [*volumes, f"{server.directory}:{server.directory}"]}

    real.environment["DOCKER_HOST"] = engine.address
    servers = create_servers(real, "0.0.0.0", find_pid, is_forwarded=True)
    write_compose_file(real, servers, container_keys)
    return Project(real, servers)


def create_servers(
    real: RealCluster, address: str, find_pid: Callable[[str], int], *, is_forwarded: bool
) -> dict[str, RealServer]:
    return {kind.name: kind(real.directory, address, find_pid, is_forwarded=is_forwarded) for kind in KINDS}


def task_pid(real: RealCluster, service: str) -> int:
    (task,) = real.running(service).values()
    return task.pid


def write_compose_file(real: RealCluster, servers: dict[str, RealServer], keys: Callable[[RealServer], dict]) -> None:
    services = {}
    for name, server in servers.items():
        ports = [f"127.0.0.1:{port}:{own}" for port, own in zip(server.ports, server.own_ports, strict=True)]
        command = ["sh", str(server.directory / "start")]
        services[name] = {"command": command, "ports": ports, "stop_grace_period": "2s", **keys(server)}
    (real.directory / "compose.yaml").write_text(json.dumps({"name": "real", "services": services}))


@pytest.fixture(
    params=[
        pytest.param(as_processes, marks=pytest.mark.slow),
        pytest.param(as_procfile, marks=pytest.mark.release),
        pytest.param(as_containers, marks=pytest.mark.release),
    ]
)
def project(request: pytest.FixtureRequest) -> Iterator[Project]:
    missing = [name for name in PROGRAMS if not shutil.which(name)]
    missing += [name for name in MODULES if not importlib.util.find_spec(name)]
    if missing:
        pytest.skip(f"not installed: {', '.join(missing)}")
    engines = [request.getfixturevalue("engine")] if request.param is as_containers else []
    with tempfile.TemporaryDirectory(dir="/var/tmp") as name:
        real = RealCluster(Path(name))
        real.directory.chmod(0o755)  # for PostgreSQL's user
        project = request.param(real, *engines)
        yield project
        ended(real)
        if session := project.servers["debugged"].session:
            session.close()


def wait_until_settled(server: RealServer, answer: str, settled_s: float) -> None:
    """Call the server until it has given only this answer for `settled_s`."""
    since = time.monotonic()

    def is_settled() -> bool:
        nonlocal since
        if server.call() != answer:
            since = time.monotonic()
        return time.monotonic() - since >= settled_s

    wait_for(is_settled, f"{answer!r} from {server.name}", PATIENCE_S, interval_max_s=1.0)


def assert_status_agrees(project: Project, answers: dict[str, str], settled_s: float) -> None:
    with ThreadPoolExecutor(len(answers)) as pool:
        list(pool.map(lambda name: wait_until_settled(project.servers[name], answers[name], settled_s), answers))
    (status,) = project.real.run("status", "--format", "json", expect=None).json
    failing = {name for name, answer in answers.items() if answer == NO_ANSWER}
    assert {problem["subject"] for problem in status["problems"]} == failing, status["problems"]
    assert status["healthy"] == (not failing)


def count_redis_connections(project: Project) -> int:
    """Return the number of connections that Redis has seen, including the one that asks."""

    def read_count() -> list[str]:
        stats = run_client("redis-cli", "-p", str(project.servers["redis"].ports[0]), "info", timeout_s=PATIENCE_S)
        return stats.partition("total_connections_received:")[2].split()

    return int(wait_for(read_count, "Redis")[0])


@pytest.mark.release
def test_status_agrees_with_real_clients(project: Project) -> None:
    servers = project.servers
    working = dict.fromkeys(servers, HELLO)
    project.real.run("up", "-d", expect=None)  # on a busy machine, a server may take longer than `up` waits
    project.real.ask(lambda cluster: cluster.services.wait_healthy())
    assert count_redis_connections(project) == 1
    assert_status_agrees(project, working, project.start_s)

    for server in servers.values():
        server.set_broken(True)
    assert_status_agrees(project, {name: server.answer_when_broken for name, server in servers.items()}, LONG_SETTLED_S)

    for server in servers.values():
        server.set_broken(False)
    assert_status_agrees(project, working, SETTLED_S)
