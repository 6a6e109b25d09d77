"""What a CI script can do between `up --exit-code-from` and `down`, and the progress of `down`."""

from collections.abc import Iterator

import pytest

from swarmtui.datadir.host_info import is_locked
from tests.support.real_engine.container_engine import OwnEngine, own_engine, why_unavailable
from tests.system.cluster.containers.projects import box, compose
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

PROCESSES = """
[cluster]
managers = 1
[services.db]
command = "sleep 300"
[services.tests]
command = ["sh", "-c", "echo report > junit.xml; echo marker; exit 3"]
restart = "no"
depends_on = ["db"]
"""


@pytest.fixture
def engine() -> Iterator[OwnEngine]:
    with own_engine() as engine:
        yield engine


def test_the_output_and_the_files_of_processes_can_be_read_until_down(cluster: RealCluster) -> None:
    (cluster.directory / "cluster.toml").write_text(PROCESSES)
    assert "db: stopped" in cluster.run("up", "--exit-code-from", "tests", expect=3).stderr
    assert not is_locked(cluster.data)
    assert cluster.run("logs", "--raw", "--follow", "tests").stdout == "marker\n"
    assert len(cluster.run("ps", "-aq").stdout.split()) == 2
    assert cluster.run("ps", "-q").stdout == ""
    cluster.run("cp", "tests:junit.xml", "copy.xml")
    assert (cluster.directory / "copy.xml").read_text() == "report\n"
    cluster.run("stop")
    assert "no such service: missing" in cluster.run("stop", "missing", expect=1).stderr
    assert cluster.run("down").stdout.endswith(" is down\n")
    cluster.run("logs", expect=4)
    cluster.run("stop", expect=4)


@pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
def test_stopped_containers_stay_until_rm_or_down(cluster: RealCluster, engine: OwnEngine) -> None:
    def containers(*flags: str) -> int:
        return len(engine.docker("ps", "-q", *flags).stdout.split())

    cluster.environment["DOCKER_HOST"] = engine.address
    (cluster.directory / "token").write_text("secret")
    tests = box("echo report > /tmp/junit.xml; exit 3", secrets=["token"], depends_on=["web"])
    compose(cluster, {"db": box(), "web": box(depends_on=["db"]), "tests": tests}, secrets={"token": {"file": "token"}})
    cluster.run("stop", "db")
    cluster.run("up", "--exit-code-from", "tests", expect=3)
    assert (containers(), containers("-a"), is_locked(cluster.data)) == (0, 3, False)
    states = {
        row["Service"]: row["CurrentState"].split()[0] for row in cluster.run("ps", "-a", "--format", "json").json
    }
    assert states == {"db": "Shutdown", "web": "Shutdown", "tests": "Failed"}
    cluster.run("rm", "-f", "web")
    cluster.run("cp", "tests:/tmp/junit.xml", ".")
    assert (cluster.directory / "junit.xml").read_text() == "report\n"
    assert not list(cluster.private.glob("nodes/*/tasks/*/secrets"))
    cluster.run("rm", "tests", expect=1)
    assert cluster.run("rm", "-f", "tests").stdout == "removed tests\n"
    assert containers("-a") == len(cluster.run("ps", "-aq").stdout.split()) == 1
    cluster.run("down")
    assert containers("-a") == 0
    cluster.run("stop")
    cluster.run("rm", "-f")
    cluster.run("ps", expect=4)


def test_after_run_stop_and_rm_act_as_in_a_project_that_is_down(cluster: RealCluster) -> None:
    text = "services: {db: {command: sleep 300}, website: {command: sleep 300, depends_on: [db]}}"
    (cluster.directory / "compose.yaml").write_text(text)
    cluster.run("run", "website", "true")
    for command in (["stop"], ["rm"], ["rm", "-f"]):
        for names in ([], ["website"], ["website", "db"]):
            assert cluster.run(*command, *names).stdout == ""
        cluster.run(*command, "website", "missing", expect=4)
    cluster.run("logs", "db")
    cluster.run("logs")
    for command in ("ps", "ps -a", "ps db", "ps website", "logs website", "cp db:file ."):
        cluster.run(*command.split(), expect=4)
