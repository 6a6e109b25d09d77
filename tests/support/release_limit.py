"""A pytest plugin that gives every `release` test a generous time limit.

The parts of the release tier share two cores, so a test can take several times as long as it does alone.
The limit only ends a test that hangs.
"""

from __future__ import annotations

import pytest

RELEASE_LIMIT_S = 1200


def pytest_collection_finish(session: pytest.Session) -> None:
    for item in session.items:
        if item.get_closest_marker("release") and _has_shorter_limit(item):
            item.add_marker(pytest.mark.timeout(RELEASE_LIMIT_S), append=False)


def _has_shorter_limit(item: pytest.Item) -> bool:
    """A limit of 0 means none."""
    own_limit = item.get_closest_marker("timeout")
    return own_limit is None or 0 < own_limit.args[0] < RELEASE_LIMIT_S
