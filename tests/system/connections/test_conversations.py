"""A program sees its callers' connections, each once, and no others. Bytes and endings are as without swarmtui."""

import random
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.real_engine.container_engine import OwnEngine
from tests.support.tiers import linux_only
from tests.system.cluster.real_cluster import RealCluster, ended
from tests.system.connections.comparison import find_differences
from tests.system.connections.conversations import BUSY, generate
from tests.system.connections.servers import containers, processes

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.timeout(600),
    linux_only("a reset that leaves the data before it readable"),
    pytest.mark.parametrize(
        ("seed", "count"),
        [
            pytest.param(0, 30, marks=pytest.mark.slow, id="fixed"),
            pytest.param(random.randrange(1_000_000), 300, marks=pytest.mark.soak, id="random"),
        ],
    ),
]


@pytest.fixture
def real(tmp_path: Path) -> Iterator[RealCluster]:
    real = RealCluster(tmp_path)
    yield real
    ended(real)


@pytest.mark.release
def test_a_process_is_called_as_without_swarmtui(real: RealCluster, seed: int, count: int) -> None:
    with processes(real) as servers:
        differences = find_differences(real, servers, [*generate(seed, count), BUSY])
    assert not differences, "\n".join(differences)


@pytest.mark.release
def test_a_container_is_called_as_with_docker_run(engine: OwnEngine, real: RealCluster, seed: int, count: int) -> None:
    with containers(real, engine) as servers:
        differences = find_differences(real, servers, generate(seed, count))
    assert not differences, "\n".join(differences)
