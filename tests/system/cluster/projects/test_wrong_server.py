"""A second checkout whose programs have the port of the database in their code."""

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from swarmtui.platforms import IS_LINUX
from tests.support.ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(not IS_LINUX, reason="only Linux tells of short connections"),
]

DATABASE = """
import os, socket
server = socket.create_server(("127.0.0.1", int(os.environ["PORT"])))
callers = []
while True:
    callers.append(server.accept()[0])
    callers[-1].sendall(b"+")
"""
CLIENT = """
import os, socket, sys, time
db = socket.create_connection(("127.0.0.1", int(os.environ["DB_PORT"]) if "variable" in sys.argv else {port}))
if db.recv(1) != b"+":
    sys.exit("no answer")
if "pool" in sys.argv:
    time.sleep(300)
"""
FILE = """
services:
  db: {{command: python -S db.py, ports: ["{port}:auto"]}}
  good: {{command: python -S client.py pool variable, environment: [DB_PORT={port}], depends_on: [db]}}
  pool: {{command: python -S client.py pool, depends_on: [db]}}
  migrate: {{command: python -S client.py, restart: "no", depends_on: [db]}}
"""


@pytest.fixture
def checkouts(tmp_path: Path) -> Iterator[list[RealCluster]]:
    port = free_port()
    clusters = [RealCluster(tmp_path / name) for name in ("first", "second")]
    for cluster in clusters:
        cluster.environment["XDG_STATE_HOME"] = str(tmp_path / "state")
        cluster.directory.mkdir()
        (cluster.directory / "db.py").write_text(DATABASE)
        (cluster.directory / "client.py").write_text(CLIENT.format(port=port))
        (cluster.directory / "compose.yaml").write_text(FILE.format(port=port))
    yield clusters
    for cluster in reversed(clusters):
        ended(cluster)


def notes(cluster: RealCluster) -> dict[str, str]:
    (status,) = cluster.run("status", "--format", "json").json
    return {note["subject"]: note["text"] for note in status["notes"]}


def test_tasks_and_run_are_refused_unless_the_other_database_is_meant(checkouts: list[RealCluster]) -> None:
    first, second = checkouts
    first.run("up", "-d")
    assert "add to .env: DB_PORT=" in second.run("up", "-d", "--free-ports", expect=None).stderr
    wait_for(lambda: notes(second).keys() == {"pool", "migrate"}, "a note on both wrong connections")
    fact = f"the cluster in {first.directory} has refused"
    assert f"{fact} migrate.1" in notes(second)["migrate"]
    assert (
        f"refused a task of the checkout in {second.directory}"
        in first.run("events", "--since", "1h", "--no-follow").stdout
    )
    assert second.run("run", "migrate", expect=1).stderr.count(f"{fact} the command") == 1
    assert fact not in second.run("run", "good", "python", "-S", "client.py", "variable").stderr
    first.run("run", "migrate")
    subprocess.run([sys.executable, "client.py"], cwd=second.directory, check=True)
    second.run("run", "--no-deps", "migrate")
    second.run("up", "-d", "--scale", "db=0", "db", "pool")
    assert list(second.running("pool")) == ["pool.1"]
    second.run("run", "migrate")

    second.run("down", "--volumes", "--yes", "-t", "0")
    assert fact in second.run("run", "db", "python", "-S", "client.py", expect=1).stderr  # without the flag
    second.run("up", "-d", "--no-deps", "pool", "migrate")
    wait_for(lambda: second.tasks("migrate")[0]["CurrentState"].startswith("Complete"), "the migration")
    assert notes(second) == {}
