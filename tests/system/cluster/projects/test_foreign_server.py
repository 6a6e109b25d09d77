"""A server that belongs to no cluster holds the port of `db`. Only a command that asks for that server may use it."""

import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

from swarmtui.platforms.ports import has_listener
from tests.support.ports import free_port, needs_ipv6
from tests.support.tiers import linux_only
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

PROJECT = """
services:
  db: {{command: sleep 300, ports: ["{port}:auto"]}}
  migrate:
    command: [python, -S, -c, 'import socket; socket.create_connection(("127.0.0.1", {port}))']
    depends_on: [db]
  web: {{command: sleep 300, depends_on: {{migrate: {{condition: service_completed_successfully}}}}}}
  docs: {{command: sleep 300}}
"""


@pytest.fixture
def port() -> int:
    return free_port()


@pytest.fixture
def real(tmp_path: Path, port: int) -> Iterator[RealCluster]:
    (tmp_path / "compose.yaml").write_text(PROJECT.format(port=port))
    cluster = RealCluster(tmp_path)
    yield cluster
    ended(cluster)


def count_callers(server: socket.socket) -> int:
    """Count the connections since the last call. The kernel keeps them until they are accepted."""
    server.setblocking(False)
    count = 0
    with suppress(BlockingIOError):
        while True:
            server.accept()[0].close()
            count += 1
    return count


def assert_holds_back(real: RealCluster, port: int) -> None:
    result = real.run("up", "-d", "--format", "json", expect=1)
    holder = f"{psutil.Process().name()} (pid {os.getpid()})"
    assert f"migrate waits for db: port {port} is taken by {holder}" in result.stderr
    assert "swarmtui up --no-deps migrate web" in result.stderr
    assert "may have used" not in result.stderr
    assert result.json[-1]["Healthy"] is False
    real.wait_running("db", 1)
    real.wait_running("docs", 1)
    assert not real.running("web")


@pytest.mark.release
def test_the_migration_runs_on_the_other_server_only_on_request(real: RealCluster, port: int) -> None:
    with socket.create_server(("127.0.0.1", port)) as server:
        assert_holds_back(real, port)
        said = real.run("run", "migrate", expect=1).stderr
        assert f"migrate is held back, because port {port} of db is taken by " in said
        assert "swarmtui run --no-deps migrate" in said
        assert count_callers(server) == 0

        real.run("run", "--no-deps", "migrate")
        assert count_callers(server) == 1
        real.run("up", "-d", "--no-deps", "migrate", "web")
        wait_for(lambda: count_callers(server), "the migration of --no-deps")

        real.run("down")
        assert_holds_back(real, port)  # the stored services do not start either
        assert count_callers(server) == 0
        assert "migrate waits for db" in real.run("status").stdout
        assert "waits for db" in real.run("explain", "web").stdout
        assert "migrate waits for db" in real.run("start", "migrate", expect=1).stderr

        real.run("up", "-d", "--scale", "db=0")
        assert count_callers(server) == 1
        real.wait_running("web", 1)


@pytest.mark.release
def test_run_uses_the_other_server_only_while_db_is_scaled_to_0(real: RealCluster, port: int) -> None:
    real.run("up", "-d", "db")
    real.run("stop", "db")
    with socket.create_server(("127.0.0.1", port)) as server:
        said = real.run("run", "migrate", expect=1).stderr
        assert f"migrate is held back, because port {port} of db is taken by " in said
        assert count_callers(server) == 0

        real.run("up", "-d", "--scale", "db=0", "db")
        real.run("run", "migrate")
        assert count_callers(server) == 1


@linux_only("only it reads the connections of run quickly")
@pytest.mark.parametrize("profiles", ["[]", "[tools]"])
def test_run_warns_of_the_other_server_whatever_the_profile(real: RealCluster, port: int, profiles: str) -> None:
    (real.directory / "call.py").write_text(f"""
import socket
socket.create_connection(("127.0.0.1", {port}), timeout=20).recv(1)
""")
    (real.directory / "compose.yaml").write_text(f"""
services:
  db: {{command: sleep 300, ports: ["{port}:auto"]}}
  seed: {{command: python -S call.py, profiles: {profiles}}}
""")
    argv = [sys.executable, "-m", "swarmtui", "run", "seed"]
    with (
        socket.create_server(("127.0.0.1", port)) as server,
        subprocess.Popen(argv, cwd=real.directory, env=real.environment, stderr=subprocess.PIPE, text=True) as run,
    ):
        is_warned = any("wrong server" in line for line in run.stderr)
        server.close()  # ends the program
        run.communicate()
    assert is_warned


def test_a_server_on_the_same_port_of_another_address_holds_nothing_back(real: RealCluster, port: int) -> None:
    (real.directory / "compose.yaml").write_text(f"""
services:
  db: {{command: sleep 300, ports: ["{port}:auto"]}}
  web: {{command: sleep 300, depends_on: [db]}}
""")
    with socket.create_server(("127.0.0.2", port)):
        real.run("up", "-d")
    assert real.running("web")


@pytest.mark.release
@linux_only("only it lists the listeners of all programs")
@needs_ipv6
def test_a_server_on_ipv6_alone_is_named_unless_it_is_the_projects(real: RealCluster, port: int) -> None:
    (real.directory / "serve.py").write_text(f"""
import socket, time
server = socket.create_server(("::1", {port}), family=socket.AF_INET6)
time.sleep(300)
""")
    (real.directory / "call.py").write_text(f"""
import socket, time
db = socket.create_connection(("::1", {port}))
time.sleep(300)
""")
    (real.directory / "compose.yaml").write_text(f"""
services:
  db: {{command: sleep 300, ports: ["{port}:auto"], healthcheck: {{test: "true"}}}}
  own: {{command: python -S serve.py, profiles: [own]}}
  web: {{command: python -S call.py, depends_on: [db], profiles: [web]}}
""")

    def wrong_server_notes() -> list[str]:
        (status,) = real.run("status", "--format", "json").json
        return [note["text"] for note in status["notes"] if "wrong server" in note["text"]]

    real.run("up", "-d", "own")
    wait_for(lambda: has_listener(port, ["::1"]), "the project's own listener")
    assert "[::1]" not in real.run("up", "-d", "web").stderr
    assert not wrong_server_notes()

    real.run("stop", "web", "own")
    with socket.create_server(("::1", port), family=socket.AF_INET6):
        said = real.run("up", "-d", "web").stderr
        assert f"warning: port {port} of db is taken at [::1] by " in said
        (note,) = wait_for(wrong_server_notes, "a note on the connection")
        assert f"process {os.getpid()}" in note


def test_the_clusters_own_listener_at_another_address_does_not_hide_the_holder(real: RealCluster, port: int) -> None:
    """The host listens like that for containers, on their bridge."""
    serve = "import socket, sys, time; s = socket.create_server((sys.argv[1], {})); print(flush=True); time.sleep(300)"
    (real.directory / "serve.py").write_text(serve.format(port))
    project = PROJECT.format(port=port).replace(
        "docs: {command: sleep 300}", "docs: {command: python serve.py 127.0.0.2}"
    )
    (real.directory / "compose.yaml").write_text(project)
    real.run("up", "-d", "docs")
    wait_for(lambda: has_listener(port, ["127.0.0.2"]), "the task's listener")
    command = [sys.executable, "serve.py", "127.0.0.1"]
    with subprocess.Popen(command, cwd=real.directory, stdout=subprocess.PIPE) as holder:
        try:
            holder.stdout.readline()
            said = real.run("up", "-d", expect=1).stderr
        finally:
            holder.kill()
    assert f"migrate waits for db: port {port} is taken by " in said
    assert f"(pid {holder.pid})" in said


@pytest.mark.release
def test_nothing_starts_beside_the_holder_of_a_port_that_db_binds_itself(real: RealCluster, port: int) -> None:
    project = PROJECT.format(port=port).replace(f'sleep 300, ports: ["{port}:auto"]', f"sleep 300, ports: [{port}]")
    (real.directory / "compose.yaml").write_text(project)
    with socket.create_server(("127.0.0.1", port)) as server:
        assert real.run("run", "migrate", expect=1).stderr.endswith("swarmtui run --no-deps migrate\n")
        said = real.run("up", "-d", expect=1).stderr
        assert f"port {port} of db is taken by " in said
        assert said.endswith("swarmtui up --scale db=0 -d\n")
        assert count_callers(server) == 0
        real.run("up", "-d", "db")  # nothing that starts needs it
