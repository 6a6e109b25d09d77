"""A pytest plugin that gives every `slow` and `release` test a generous time limit.

On a busy machine, a test can take many times as long as it does alone. The limit only ends a test that hangs.
"""

import pytest

LIMITS_S = {"slow": 600, "release": 1200}  # by mark


def pytest_collection_finish(session: pytest.Session) -> None:
    for item in session.items:
        for mark, limit_s in LIMITS_S.items():
            if item.get_closest_marker(mark) and _has_shorter_limit(item, limit_s):
                item.add_marker(pytest.mark.timeout(limit_s), append=False)


def _has_shorter_limit(item: pytest.Item, limit_s: float) -> bool:
    """A limit of 0 means none."""
    own_limit = item.get_closest_marker("timeout")
    return own_limit is None or 0 < own_limit.args[0] < limit_s
