"""Fixtures for real clusters, with real processes, TCP, TLS and disks, driven through the command line."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.real_engine.container_engine import OwnEngine
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import FILE, RealCluster, ended, is_whole


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[RealCluster]:
    """A cluster directory for one test."""
    real = RealCluster(tmp_path)
    yield real
    ended(real)


@pytest.fixture
def project(cluster: RealCluster, engine: OwnEngine) -> RealCluster:
    """A cluster directory whose commands use the tests' own container engine."""
    cluster.environment["DOCKER_HOST"] = engine.address
    return cluster


@pytest.fixture(scope="module")
def five(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealCluster]:
    """Five managers, two workers and a service with seven replicas, shared by the tests of a module."""
    real = RealCluster(tmp_path_factory.mktemp("five"))
    real.up(FILE.format(name="five", managers=5, workers=2, web=7))
    yield real
    ended(real)


@pytest.fixture
def healed(five: RealCluster) -> Iterator[RealCluster]:
    """The shared cluster, healed after the test."""
    yield five
    five.run("heal")
    wait_for(lambda: is_whole(five), "a whole cluster")
