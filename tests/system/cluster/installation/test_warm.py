"""A running cluster's warm process runs commands, and exits with the cluster however that ends."""

import contextlib
import json
import os
import shutil
import signal
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from tests.host.helpers import alive
from tests.support.deleting import delete_while_in_use
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.skipif(sys.platform != "linux", reason="commands are ordinary processes elsewhere"),
]


@pytest.fixture
def runtime() -> Iterator[Path]:
    """A runtime directory with a shorter path than `tmp_path`, because a socket's path is limited to 107 bytes."""
    with tempfile.TemporaryDirectory() as directory:
        yield Path(directory)


def up(cluster: RealCluster, runtime: Path, workers: int = 0) -> tuple[Path, psutil.Process]:
    """Start a cluster, and return its command socket and its fork server."""
    cluster.environment |= {"SWARMTUI_WARM": "1", "XDG_RUNTIME_DIR": str(runtime)}
    cluster.run("up", "-d", "--managers", "1", "--workers", str(workers))
    socket = Path(json.loads((cluster.data / "host.json").read_text())["command_socket"])
    assert socket.parent == runtime / "swarmtui"
    assert socket.name.startswith(json.loads((cluster.data / "cluster.json").read_text())["id"])
    return socket, psutil.Process(cluster.host_pid()).children()[0]


def find_warm_process(fork_server: psutil.Process) -> psutil.Process | None:
    for child in fork_server.children():
        with contextlib.suppress(psutil.NoSuchProcess):
            if "swarmtui.cli.warm" in child.cmdline():
                return child
    return None


def warm_after_command(cluster: RealCluster, fork_server: psutil.Process) -> psutil.Process:
    """Run commands until a warm process exists, since on a busy machine a command may time out before starting one."""
    return wait_for(
        lambda: cluster.run("kv", "put", "color", "green") and find_warm_process(fork_server), "a warm process"
    )


@pytest.mark.slow
@pytest.mark.parametrize("end", ["down", "host killed", "directory deleted"])
def test_the_warm_process_runs_commands_and_exits_with_the_cluster(
    runtime: Path, cluster: RealCluster, end: str
) -> None:
    socket, fork_server = up(cluster, runtime)
    assert find_warm_process(fork_server) is None, "a cluster of one node has none before its first command"
    warm = warm_after_command(cluster, fork_server)
    assert cluster.run("kv", "get", "color").stdout == "green"
    wait_for(lambda: child_page_faults(warm.pid), "a copy that has run")
    if end == "down":
        cluster.run("down")
    elif end == "host killed":
        os.kill(cluster.host_pid(), signal.SIGKILL)
    else:
        delete_while_in_use(cluster.data)
    wait_for(lambda: not alive(warm.pid) and not socket.exists(), "the end of the warm process")
    if end == "down":
        assert list(socket.parent.iterdir()) == []


@pytest.mark.slow
def test_a_larger_cluster_starts_a_warm_process_early_and_replaces_a_lost_one(
    runtime: Path, cluster: RealCluster
) -> None:
    socket, fork_server = up(cluster, runtime, workers=1)
    first = wait_for(lambda: find_warm_process(fork_server), "the warm process")
    shutil.rmtree(socket.parent)  # as logging out does
    first.kill()
    wait_for(socket.exists, "another socket")
    assert warm_after_command(cluster, fork_server) != first


def child_page_faults(pid: int) -> int:
    """Return the page faults of a process's reaped children (field 11 in proc(5))."""
    return int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[8])
