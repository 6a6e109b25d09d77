"""Start-first on a real cluster, as its HTTP clients see it."""

import pytest

from tests.bench.bench_start_first import FILE, SERVER, is_answered, load, load_by_name, serving, update_and_drain
from tests.support.ports import free_port
from tests.support.real_engine.container_engine import why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]
needs_engine = pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())


@pytest.mark.parametrize("containers", [False, pytest.param(True, marks=needs_engine)])
def test_an_update_and_a_drain_lose_no_request(cluster: RealCluster, containers: bool) -> None:
    with serving(cluster, containers) as port, load(port) as answers:
        update_and_drain(cluster)
    assert answers
    assert answers.count(False) == 0


@needs_engine
def test_an_update_and_a_drain_lose_no_request_between_two_services(cluster: RealCluster) -> None:
    with serving(cluster, containers=True, by_name=True), load_by_name(cluster) as answers:
        update_and_drain(cluster)
    assert answers.count(False) == 0


def test_on_a_fixed_port_a_version_that_never_listens_is_rolled_back(cluster: RealCluster) -> None:
    port = free_port()
    (cluster.directory / "server.py").write_text(SERVER)
    up = cluster.up(FILE.format(program=f'command = ["python", "server.py"]\nports = ["{port}:{port}"]'))
    assert "updates use stop-first instead of start-first" in up.stdout + up.stderr
    cluster.run("service", "update", "--force", "web")
    options = ("--update-failure-action", "rollback", "--health-interval", "200ms")
    cluster.run("service", "update", *options, "web", "--", "sleep", "300", expect=1)
    wait_for(lambda: is_answered(port), "an answer of the previous version")
