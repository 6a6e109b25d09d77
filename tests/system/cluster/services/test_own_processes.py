"""Commands know which processes belong to a task: its daemons, and the holder of a port that is to be published."""

import socket

import pytest

from tests.support.ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

SLOW_TO_STOP = """
import signal, socket, sys, time
server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
signal.signal(signal.SIGTERM, lambda *_: (time.sleep(int(sys.argv[2])), sys.exit()))
print("listening")
signal.pause()
"""


def test_up_waits_for_a_port_that_its_old_task_holds_but_not_for_another_program(cluster: RealCluster) -> None:
    def write(arguments: str, ports: str) -> None:
        service = f"{{command: python db.py {arguments}, ports: [{ports}], healthcheck: {{output: listening}}}}"
        (cluster.directory / "compose.yaml").write_text(f"services: {{db: {service}}}")

    (cluster.directory / "db.py").write_text(SLOW_TO_STOP)
    own = free_port()
    write(f"{own} 4", "")
    cluster.run("up", "-d")
    write("$PORT 0", f"'{own}:auto'")
    cluster.run("up", "-d")
    socket.create_connection(("127.0.0.1", own)).close()
    taken = free_port()
    with socket.create_server(("127.0.0.1", taken)):
        write("$PORT 0", f"'{taken}:auto'")
        assert f"port {taken} is taken by" in cluster.run("up", "-d", expect=1).stderr


def test_top_and_stats_count_a_daemon_for_its_own_task(cluster: RealCluster) -> None:
    daemon = "import os; os.setsid(); os.execvp('sleep', ['sleep', '987'])"
    (cluster.directory / "Procfile").write_text(f'db: (python -c "{daemon}" &); exec sleep 999\nweb: exec sleep 998')
    cluster.run("up", "-d")
    wait_for(lambda: "sleep 987" in cluster.run("top", "db").stdout, "the daemon")
    assert "sleep 987" not in cluster.run("top", "web").stdout
    rows = cluster.run("stats", "--no-stream", "--format", "json").json
    assert {row["Name"]: row["PIDs"] for row in rows} == {"db.1": "2", "web.1": "1"}


@pytest.mark.release
def test_a_running_task_whose_port_another_program_holds_gets_a_warning(cluster: RealCluster) -> None:
    """A server such as gunicorn retries for seconds, so it counts as healthy while the other program answers."""
    taken, own = free_port(), free_port()
    files = {
        ".env": f"PORT={taken}",
        "Procfile": "web: exec sleep 999",
        "db.py": SLOW_TO_STOP,
        "dev.yaml": f"services: {{db: {{command: python db.py {own} 0, ports: ['{own}:{own}']}}}}",
    }
    for name, text in files.items():
        (cluster.directory / name).write_text(text)
    with socket.create_server(("127.0.0.1", taken)):
        for command in (("up", "-d", "-f", "Procfile", "-f", "dev.yaml"), ("restart", "web")):
            notes = cluster.run(*command).stderr
            assert f"port {taken} of web.1 is taken by" in notes
            assert notes.count("is taken by") == 1


def test_a_program_that_goes_into_the_background_has_failed_unless_it_is_meant_to_end(cluster: RealCluster) -> None:
    (cluster.directory / "daemon.py").write_text(
        "import os, time\nif not os.fork():\n    os.setsid(); time.sleep(80)\n"
    )
    (cluster.directory / "compose.yaml").write_text("""
    services:
      cache: {command: python daemon.py}
      build: {command: python daemon.py}
      job: {command: python daemon.py, deploy: {mode: replicated-job}}
      web: {command: sleep 999, depends_on: {build: {condition: service_completed_successfully}}}
    """)
    cluster.run("up", "--wait", "web", "job")
    assert "background" in cluster.run("up", "--wait", expect=1).stderr
    (status,) = cluster.run("status", "--format", "json").json
    assert [problem["subject"] for problem in status["problems"]] == ["cache"]
