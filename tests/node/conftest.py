"""A fixture with a node that leads alone."""

import pytest

from tests.node.sole_leader import start_sole_leader


@pytest.fixture
async def sole_leader(nursery):
    return await start_sole_leader(nursery)
