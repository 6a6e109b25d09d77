"""What a temporary cluster would share with other programs is refused before any task starts, or is one warning."""

import socket
import warnings
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

import swarmtui
from swarmtui.client import StartFailed
from tests.commands.local.temporary.projects import create
from tests.pytest_plugin.running import run_pytest
from tests.support.ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.projects.temporary import project  # noqa: F401  (a fixture)
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow, pytest.mark.usefixtures("project")]

PROJECT = """
services:
  app: {{command: [sh, -c, "touch started; exec sleep 100"], healthcheck: {{test: test -e started}}}}
  cache: {{command: python -m tests.support.web_server $PORT, ports: ["{0}:auto"]}}
  search: {{command: sleep 100, ports: ["{1}:auto"], profiles: [search]}}
  unreadable: {{command: sleep 100, env_file: missing.env, profiles: [other]}}
"""


@pytest.fixture
def ports(project: RealCluster) -> Iterator[list[int]]:  # noqa: F811
    """The ports of `cache`, of `search` and in `.env`, on which this process listens."""
    ports = [free_port() for _ in range(3)]
    Path("compose.yaml").write_text(PROJECT.format(*ports))
    Path(".env").write_text(f"DATABASE_URL=postgres://ann:sesame@localhost:{ports[2]}\nUNUSED=localhost:{free_port()}")
    create(Path(), "db.sqlite3", "tmp/pg/PG_VERSION")
    with ExitStack() as stack:
        for port in ports:
            stack.enter_context(socket.create_server(("127.0.0.1", port)))
        yield ports


def test_a_strict_start_lists_what_a_test_could_share_and_starts_once_that_is_accepted(ports: list[int]) -> None:
    with pytest.raises(StartFailed) as refusal, swarmtui.start():
        pytest.fail("it started")
    assert not Path("started").exists()
    assert [line.partition(", which is taken by")[0] for line in str(refusal.value).splitlines()[:5]] == [
        f"cache has a new port instead of {ports[0]}",
        f"the test does not start search, but a service can reach its port {ports[1]}",
        f"DATABASE_URL of app has the local port {ports[2]}",
        "a test can change db.sqlite3",
        "a test can change tmp/pg",
    ]
    assert f"accept_ports={ports}" in str(refusal.value)
    assert 'allow_volumes: ["db.sqlite3", "tmp/pg"]' in str(refusal.value)
    assert "sesame" not in str(refusal.value)
    exceptions = {"accept_ports": ports, "allow_volumes": ["db.sqlite3", "tmp/pg"]}
    with warnings.catch_warnings(record=True, action="error", category=UserWarning) as shown:
        with swarmtui.start(environment={"SQLITE": "db.sqlite3"}, **exceptions):
            assert Path("started").exists()
            assert not shown
        assert [str(warning.message) for warning in shown] == [
            "a test may have changed db.sqlite3, which is in allow_volumes, through SQLITE of app, SQLITE of cache"
        ]


@pytest.mark.filterwarnings("error")
def test_with_warnings_as_errors_a_start_succeeds_if_no_port_is_replaced(ports: list[int]) -> None:
    with swarmtui.start(services=["app"], strict=False):
        assert Path("started").exists()


FIXTURE_TESTS = """
import pathlib, pytest

def test_strict(swarmtui_cluster):
    pass

def test_nothing_has_started():
    assert not pathlib.Path("started").exists()

@pytest.mark.swarmtui_fresh(strict=False)
def test_not_strict(swarmtui_cluster):
    pass
"""


def test_the_fixture_refuses_by_default_and_otherwise_warns_once(ports: list[int]) -> None:
    settings = f"[pytest]\nswarmtui_accept_ports = {ports[1]}\nfilterwarnings = error"
    run = run_pytest(Path.cwd(), FIXTURE_TESTS, files={"pytest.ini": settings})
    assert (run.passed, list(run.problems)) == (2, ["test_strict"])
    assert run.output.count("Warning: ") == 1
    assert f"swarmtui_accept_ports = {ports[1]} {ports[0]} {ports[2]}" in run.problems["test_strict"]
    warning = run.output.split("Warning: ")[1]
    assert f"add {ports[0]} {ports[2]} to swarmtui_accept_ports" in warning
    assert "allow_volumes: ['db.sqlite3', 'tmp/pg']" in warning


def test_the_lines_of_the_refusal_give_the_test_its_own_database() -> None:
    Path("compose.yaml").unlink(missing_ok=True)
    Path("Procfile").write_text('worker: echo test > "$SQLITE_PATH" && touch written; exec sleep 100')
    Path(".env").write_text("SQLITE_PATH=db.sqlite3")
    Path("db.sqlite3").write_text("development")
    with pytest.raises(StartFailed) as refusal, swarmtui.start():
        pytest.fail("it started")
    _, test_file, call = str(refusal.value).split("\n\n")
    assert call == 'and call swarmtui.start("Procfile", "test.yaml")'
    Path("test.yaml").write_text(test_file)
    with warnings.catch_warnings(record=True) as shown, swarmtui.start("Procfile", "test.yaml"):
        wait_for(Path("written").exists, "the write")
    assert (Path("db.sqlite3").read_text(), shown) == ("development", [])


def test_a_start_is_not_refused_for_the_development_clusters_ports_and_volumes(cluster: RealCluster) -> None:
    Path("compose.yaml").write_text(PROJECT.format(free_port(), free_port()))
    cluster.run("up", "-d")
    create(cluster.data, "volumes/pg/PG_VERSION")
    with swarmtui.start(services=["app"]) as test:
        assert [service.name for service in test.services.list()] == ["app"]
