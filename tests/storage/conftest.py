"""Fixtures with logs on a simulated disk."""

import pytest

from tests.storage.stored_node import Node


@pytest.fixture
def node() -> Node:
    made = Node()
    made.open()
    return made


@pytest.fixture
def make_node() -> type[Node]:
    """The Node class, for tests that need several disks."""
    return Node
