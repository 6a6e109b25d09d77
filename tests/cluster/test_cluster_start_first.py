"""Start-first on a real cluster, as its HTTP clients see it."""

from __future__ import annotations

import pytest

from tests.bench.bench_start_first import load, serving, update_and_drain
from tests.cluster.conftest import RealCluster
from tests.container_engine import why_none

pytestmark = [pytest.mark.cluster, pytest.mark.slow]
needs_engine = pytest.mark.skipif(bool(why_none()), reason=why_none())


@pytest.mark.parametrize("containers", [False, pytest.param(True, marks=needs_engine)])
def test_an_update_and_a_drain_lose_no_request(cluster: RealCluster, containers: bool) -> None:
    with serving(cluster, containers) as port, load(port) as answers:
        update_and_drain(cluster)
    assert answers
    assert answers.count(False) == 0
