"""A replacement task does not start on a volume that the old task still uses, for processes and for containers."""

import json
import signal
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from tests.support.real_engine.container_engine import OwnEngine
from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import box, compose
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

ON_WORKERS = {"placement": {"constraints": ["node.role==worker"]}}

# Like a database, this program locks its directory. If the directory is already locked, it records that in a file.
DATABASE = """
import fcntl, os, sys, time
os.makedirs(sys.argv[1], exist_ok=True)
lock = open(sys.argv[1] + "/lock", "w")
try:
    fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
except BlockingIOError:
    open("shared-" + os.environ["SWARMTUI_SERVICE"], "w").close()
open("started-" + os.environ["SWARMTUI_TASK"].rpartition("/")[2], "w").close()
time.sleep(3600)
"""


def process(directory: str, **deploy: object) -> dict[str, object]:
    return {"command": ["python", "db.py", directory], "restart": "always", "deploy": {**ON_WORKERS, **deploy}}


def wait_for_reason(project: RealCluster, service: str, node: str) -> str:
    """Wait until a task of the service is waiting for this node, and return the reason that `service ps` shows."""

    def look() -> str:
        waiting = [task["Error"] for task in project.tasks(service) if task["CurrentState"].startswith("Ready")]
        return next((error for error in waiting if f"swarmtui kill {node}" in error), "")

    return wait_for(look, f"a task of {service} that waits for {node}").strip('"')


def wait_started(project: RealCluster, service: str, count: int = 1, on: set[str] | None = None) -> None:
    for task in project.wait_running(service, count, on).values():
        wait_for((project.directory / f"started-{task.id}").exists, f"the start of {task.id}")


def shared_by(project: RealCluster) -> set[str]:
    return {path.name.removeprefix("shared-") for path in project.directory.glob("shared-*")}


def node_of(project: RealCluster, service: str) -> tuple[str, str]:
    """Return the worker that runs the service's only task, and the other worker."""
    (task,) = project.wait_running(service, 1).values()
    return task.node, "n2" if task.node == "n3" else "n3"


@pytest.fixture(scope="module")
def processes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealCluster]:
    project = RealCluster(tmp_path_factory.mktemp("slots"))
    (project.directory / "db.py").write_text(DATABASE)
    compose(project, {"db": process('{{.Volume "data"}}')}, **{"x-swarmtui": {"managers": 1, "workers": 2}})
    project.run("up", "-d")
    yield project
    ended(project)


def test_the_replacement_waits_for_a_paused_node_and_says_why(processes: RealCluster) -> None:
    old, other = node_of(processes, "db")
    processes.run("pause", old)
    reason = wait_for_reason(processes, "db", old)
    assert (
        reason
        == f"waits for the old db.1 on {old}, which still uses volume data; to end that node: swarmtui kill {old}"
    )
    assert f"db {reason}" in processes.run("status").stdout
    assert reason in processes.run("ps").stdout
    assert reason.removeprefix("waits ") in processes.run("up", "-d", "--wait-timeout", "5", expect=None).stderr
    processes.run("resume", old)
    wait_started(processes, "db", on={other})
    assert not shared_by(processes)


def test_killing_a_partitioned_node_lets_the_replacement_start(processes: RealCluster) -> None:
    old, other = node_of(processes, "db")
    processes.run("partition", old)
    wait_for_reason(processes, "db", old)
    processes.run("restart", "n1")  # the wait survives a restart of the leader
    processes.run("restart", other)  # and of the waiting task's node
    wait_for_reason(processes, "db", old)
    processes.run("kill", old)
    wait_started(processes, "db", on={other})
    processes.run("heal")
    assert not shared_by(processes)


def test_stop_warns_of_a_task_that_a_partitioned_node_keeps(processes: RealCluster) -> None:
    old, _ = node_of(processes, "db")
    wait_for(lambda: all(node["status"] == "ready" for node in processes.status()["nodes"]), "the other worker")
    processes.run("partition", old)
    wait_for_reason(processes, "db", old)
    warning = f"warning: db.1 may still run on {old}, which is down; to end that node: swarmtui kill {old}\n"
    assert processes.run("stop", "db").stderr == warning
    processes.run("kill", old)
    assert processes.run("stop", "db").stderr == ""
    processes.run("heal")
    processes.run("start", "db")


def test_a_power_cut_during_the_wait_leaves_the_slot_free(processes: RealCluster) -> None:
    old, _ = node_of(processes, "db")
    wait_for(lambda: all(node["status"] == "ready" for node in processes.status()["nodes"]), "the other worker")
    processes.run("pause", old)
    wait_for_reason(processes, "db", old)
    processes.kill_everything()
    processes.run("up", "-d")
    wait_started(processes, "db")
    assert not shared_by(processes)


def test_a_replacement_waits_only_for_data_that_belongs_to_its_slot(cluster: RealCluster) -> None:
    (cluster.directory / "db.py").write_text(DATABASE)
    services = {
        "members": process('{{.Volume "members"}}/{{.Task.Slot}}', replicas=2),
        "uploads": process('{{.Volume "uploads"}}', replicas=2),
        "files": process("./files"),
        "overlaps": process('{{.Volume "overlaps"}}', update_config={"order": "start-first"}),
    }
    compose(cluster, services, **{"x-swarmtui": {"managers": 1, "workers": 1}})
    cluster.run("up", "-d")
    cluster.run("swarm", "join")
    cluster.run("pause", "n2")
    wait_for_reason(cluster, "members", "n2")
    for service, count in (("uploads", 2), ("files", 1), ("overlaps", 1)):
        wait_started(cluster, service, count, on={"n3"})
    assert shared_by(cluster) == {"uploads", "files", "overlaps"}


def container(mount: str) -> dict[str, object]:
    return box("exec sleep 3600", volumes=[mount], restart="always", deploy=ON_WORKERS)


def running(engine: OwnEngine, service: str) -> list[str]:
    return engine.names("status=running", f"label=swarmtui.service={service}")


def crash_with_launcher(data: Path, node: str) -> None:
    """Kill a node together with its launcher, so that nothing removes its containers."""
    node_id = next(one["id"] for one in json.loads((data / "cluster.json").read_text())["nodes"] if one["name"] == node)
    root = psutil.Process(json.loads((data / "processes.json").read_text())[node_id]["pid"])
    for one in (*root.children(recursive=True), root):
        one.send_signal(signal.SIGKILL)


def test_containers_wait_for_writable_volumes(cluster: RealCluster, engine: OwnEngine) -> None:
    cluster.environment["DOCKER_HOST"] = engine.address
    mounts = {"named": "data:/data", "anonymous": "/data", "reader": "books:/data:ro", "bound": "./files:/data"}
    services = {name: container(mount) for name, mount in mounts.items()}
    services["owner"] = container("/data") | {"deploy": {"placement": {"constraints": ["node.role==manager"]}}}
    services["heir"] = container("/data") | {"volumes": [], "volumes_from": ["owner"]}
    compose(cluster, services, **{"x-swarmtui": {"managers": 1, "workers": 1}})
    cluster.run("up", "-d")
    cluster.run("swarm", "join")
    cluster.run("pause", "n2")
    assert "uses volume data;" in wait_for_reason(cluster, "named", "n2")
    assert "uses volume /data;" in wait_for_reason(cluster, "anonymous", "n2")
    assert "uses volume from owner;" in wait_for_reason(cluster, "heir", "n2")
    for service in ("reader", "bound"):
        cluster.wait_running(service, 1, on={"n3"})
    assert [len(running(engine, service)) for service in mounts] == [1, 1, 2, 2]

    crash_with_launcher(cluster.data, "n2")
    for service in ("named", "anonymous", "heir"):
        cluster.wait_running(service, 1, on={"n3"})
        assert len(running(engine, service)) == 1
