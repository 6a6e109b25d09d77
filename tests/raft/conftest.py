"""Fixtures with clusters of Raft cores."""

from collections.abc import Callable
from typing import Any

import pytest

from swarmtui.raft.inputs import CampaignAsked
from swarmtui.raft.options import RaftOptions
from tests.raft.raft_cluster import RaftCluster


@pytest.fixture
def cluster() -> RaftCluster:
    return RaftCluster()


@pytest.fixture
def make_cluster() -> Callable[..., RaftCluster]:
    return RaftCluster


@pytest.fixture
def led_by_n1() -> Callable[..., RaftCluster]:
    """A factory of clusters in which n1 leads and has committed an entry of its term."""

    def make(count: int, **options: Any) -> RaftCluster:
        cluster = RaftCluster(count, options=RaftOptions(**options))
        cluster.feed("n1", CampaignAsked())
        cluster.run(0.3)
        assert cluster.leader == "n1"
        return cluster

    return make
