"""Fixtures that create a cluster, and kill its host and nodes when the test ends."""

from collections.abc import Iterator

import pytest

from tests.host.helpers import Machine
from tests.host.machine_fixture import machine as machine
from tests.host.machine_fixture import machine_in


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    """A cluster that all tests of a module share."""
    yield from machine_in(tmp_path_factory.mktemp("shared"))
