"""The fixture that the tests of `up` share."""

import pytest

from tests.commands.fake_machine import FakeMachine


@pytest.fixture
def empty(machine: FakeMachine) -> FakeMachine:
    """A machine without a cluster."""
    machine.cluster = None
    return machine
