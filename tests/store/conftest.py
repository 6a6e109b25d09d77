"""A fixture with an empty store."""

import pytest

from tests.store.fed_store import Log


@pytest.fixture
def log() -> Log:
    return Log()
