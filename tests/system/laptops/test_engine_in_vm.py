"""One test for each trait of an engine in a VM. `python -m tests.system.laptops` runs many more through its proxy."""

from collections.abc import Iterator

import pytest

from tests.pytest_plugin.running import run_pytest
from tests.support.ports import free_port
from tests.support.real_engine.container_engine import OwnEngine, own_engine, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import box, compose, page
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

# The page has the secret of each start of this container.
SERVE = "cat /run/secrets/token >> /word; exec httpd -f -p 80 -h /"


@pytest.fixture(scope="module")
def engine() -> Iterator[OwnEngine]:
    with own_engine(in_vm=True) as engine:
        yield engine


@pytest.fixture(scope="module")
def port() -> int:
    return free_port()


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory, engine: OwnEngine, port: int) -> Iterator[RealCluster]:
    shop = RealCluster(tmp_path_factory.mktemp("shop"))
    shop.environment["DOCKER_HOST"] = engine.address
    (shop.directory / "token").write_text("sesame")
    web = box(SERVE, ports=[f"{port}:80"], secrets=["token"], healthcheck={"http": "/word"})
    db = box(volumes=["./pgdata:/data"], profiles=["db"])
    compose(shop, {"web": web, "db": db}, name="shop", secrets={"token": {"file": "token"}})
    try:
        shop.run("up", "-d", "web", "db")
        yield shop
    finally:
        ended(shop)


def test_a_container_with_a_port_and_a_secret_restarts(shop: RealCluster, port: int) -> None:
    before = page(port)
    (shop.directory / "token").write_text("rye")
    shop.run("restart", "web")
    assert page(port) == before + "rye"


TESTS = """
import pytest

def test_without_the_database(swarmtui_cluster):
    pass

@pytest.mark.swarmtui_fresh(profiles=["db"])
def test_with_the_database(swarmtui_cluster):
    pass
"""


def test_the_fixture_warns_of_the_development_port_and_starts_no_second_database(
    shop: RealCluster, engine: OwnEngine, port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("DOCKER_HOST", engine.address)
    run = run_pytest(shop.directory, TESTS, "-Werror::UserWarning", files={})
    assert (run.passed, list(run.problems)) == (1, ["test_with_the_database"])
    assert "pgdata" in run.problems["test_with_the_database"]
    assert f"OldPortWarning: web has a new port instead of {port}" in run.output


def test_tasks_resume_after_the_engine_restarts(shop: RealCluster, engine: OwnEngine) -> None:
    tasks = shop.running("db")
    engine.stop()
    wait_for(lambda: "unreachable" in str(shop.tasks("db")), "the outage to be reported")
    engine.start()
    wait_for(lambda: len(engine.names("status=running")) == 2, "both containers")
    assert shop.running("db") == tasks
