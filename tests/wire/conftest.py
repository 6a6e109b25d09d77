"""Fixtures with the certificates of two clusters."""

import pytest

from tests.wire.connections import Certified


@pytest.fixture(scope="session")
def certified(tmp_path_factory) -> Certified:
    return Certified(tmp_path_factory.mktemp("certified"))


@pytest.fixture(scope="session")
def other_cluster(tmp_path_factory) -> Certified:
    """Another cluster with the same ID."""
    return Certified(tmp_path_factory.mktemp("stranger"))
