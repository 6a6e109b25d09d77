"""The same command lines must leave the same containers and volumes with Docker Compose and with swarmtui."""

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.support.real_engine.container_engine import OwnEngine
from tests.system.cluster.real_cluster import ended
from tests.system.compose.runner import Project, why_no_compose

pytestmark = [
    pytest.mark.slow,
    pytest.mark.cluster,
    pytest.mark.skipif(bool(why_no_compose()), reason=why_no_compose()),
]

FILE = """
name: shop
x-box: &box {image: "box:1", command: [sh, -c, "echo from-server; exec sleep 999"], stop_grace_period: 0s}
services:
  db: {<<: *box, restart: always, volumes: ["data:/data", "shared:/shared", /anonymous]}
  web: {<<: *box, depends_on: [db], volumes: ["shared:/shared", "uploads:/uploads"]}
  slow: {<<: *box, profiles: [slow], stop_grace_period: 10m}
  tests: {<<: *box, profiles: [test], command: [echo, from-tests], depends_on: [db], volumes: ["reports:/reports"]}
volumes: {data: {}, shared: {}, uploads: {}, reports: {}}
"""

Run = Callable[[str], str]


@pytest.fixture(params=["swarmtui", pytest.param("compose", marks=pytest.mark.release)])
def run(request: pytest.FixtureRequest, tmp_path: Path, engine: OwnEngine) -> Iterator[Run]:
    """Run a command line with one of the tools, and return its standard output."""
    project = Project(tmp_path, engine)
    (tmp_path / "compose.yaml").write_text(FILE)

    def run(line: str) -> str:
        if request.param == "compose":
            return project.compose(*line.split())
        return project.run(*line.split()).stdout

    try:
        yield run
        run("--profile * down --volumes --timeout 0")
        assert volumes(engine) == set()
    finally:
        ended(project)


def containers(engine: OwnEngine, *flags: str) -> set[str]:
    """Return the services that have a container."""
    return {
        name.split("-")[1] for name in engine.docker("ps", "--format", "{{.Names}}", *flags).stdout.decode().split()
    }


def test_kill_ends_the_active_services_at_once_and_keeps_their_containers(run: Run, engine: OwnEngine) -> None:
    run("--profile slow up -d db slow")
    run("kill")
    assert containers(engine) == {"slow"}
    run("--profile slow kill")
    assert containers(engine) == set()
    assert containers(engine, "--all") == {"db", "slow"}


def test_up_shows_only_the_attached_service_and_returns_when_it_exits(run: Run, engine: OwnEngine) -> None:
    output = run("up --attach=tests tests")
    assert "from-tests" in output
    assert "from-server" not in output
    assert containers(engine) == {"db"}


def test_the_logs_of_dependencies_remain_after_run(run: Run) -> None:
    run("run --rm tests")
    assert "from-server" in run("logs db")


@pytest.mark.parametrize("run", ["swarmtui"], indirect=True)
def test_a_run_that_stops_its_cluster_keeps_only_its_stopped_dependencies(run: Run, engine: OwnEngine) -> None:
    run("run --rm tests")
    assert (containers(engine), containers(engine, "--all")) == (set(), {"db"})


def volumes(engine: OwnEngine) -> set[str]:
    names = engine.docker("volume", "ls", "--quiet").stdout.decode().split()
    named = {f"shop_{key}": key for key in ("data", "shared", "uploads", "reports")}
    return {named.get(name, "anonymous") for name in names}


def test_down_of_a_service_leaves_the_others_and_their_volumes(run: Run, engine: OwnEngine) -> None:
    run("up -d web slow")
    run("down slow --timeout 0")
    assert containers(engine, "--all") == {"db", "web"}
    assert volumes(engine) == {"anonymous", "data", "shared", "uploads"}
    run("down db --volumes")
    assert containers(engine) == containers(engine, "--all") == {"web"}
    assert volumes(engine) == {"shared", "uploads"}
    run("up -d")
    assert containers(engine) == {"db", "web"}


def test_down_of_a_service_deletes_its_volumes_after_run(run: Run, engine: OwnEngine) -> None:
    run("run --rm --no-deps tests")
    assert "reports" in volumes(engine)
    run("down tests --volumes")
    assert "reports" not in volumes(engine)
    run("run --rm tests")
    run("--profile test down tests --volumes")
    assert volumes(engine) - {"uploads"} == {"anonymous", "data", "shared"}
    run("down db --volumes")
    assert containers(engine, "--all") == set()
    assert not volumes(engine) & {"anonymous", "data"}


@pytest.mark.release
def test_down_of_a_service_keeps_its_earlier_anonymous_volume(run: Run, engine: OwnEngine) -> None:
    def names() -> set[str]:
        return set(engine.docker("volume", "ls", "--quiet").stdout.decode().split()) - {"shop_data", "shop_shared"}

    run("up -d db")
    (earlier,) = names()
    run("up -d --renew-anon-volumes db")
    assert len(names()) == 2
    run("down db --volumes")
    assert names() == {earlier}
    engine.docker("volume", "rm", earlier)
