"""A second checkout whose programs have the port of the database in their code."""

from __future__ import annotations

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
db.recv(1)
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


def test_tasks_and_run_are_named_unless_the_other_database_is_meant(checkouts: list[RealCluster]) -> None:
    first, second = checkouts
    first.run("up", "-d")
    second.run("up", "-d", "--free-ports")
    wait_for(lambda: notes(second).keys() == {"pool", "migrate"}, "a note on both wrong connections")
    fact = f"has connected to the cluster in {first.directory}, and not to this project's db"
    assert f"migrate.1 {fact}" in notes(second)["migrate"]
    assert second.run("status", "--format", "{{.healthy}}").stdout == "true\n"
    assert notes(first) == {}
    assert second.run("run", "migrate").stderr.count(f"the command {fact}") == 1
    assert fact not in second.run("run", "good", "python", "-S", "client.py", "variable").stderr
    assert fact not in second.run("run", "--no-deps", "migrate").stderr
    second.run("stop", "db")
    assert notes(second) == {}
    assert fact not in second.run("run", "migrate").stderr

    second.run("down", "--volumes", "--yes", "-t", "0")
    second.run("up", "-d", "db", expect=1)  # without the flag, its port is taken
    assert fact in second.run("run", "db", "python", "-S", "client.py").stderr
    second.run("up", "-d", "--no-deps", "pool", "migrate")
    wait_for(lambda: second.tasks("migrate")[0]["CurrentState"].startswith("Complete"), "the migration")
    assert notes(second) == {}
    second.run("up", "-d", expect=1)
    wait_for(lambda: "pool" in notes(second), "the note, once up has been run without --no-deps")
