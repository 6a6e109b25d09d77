"""The operator of the shared swarm."""

import pytest

from tests.docker_swarm.advice.following import Operator


@pytest.fixture
def operator(one_node_swarm, tmp_path):
    return Operator(tmp_path, one_node_swarm)
