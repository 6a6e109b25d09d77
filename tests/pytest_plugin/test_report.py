"""The clock of a failed test's report."""

import time

import pytest

from swarmtui.pytest_plugin.report import FILE_TIME_ERROR_S, real_time


@pytest.mark.parametrize("moved_to", [1e9, 4e9])
def test_the_report_uses_the_real_time_when_a_test_has_moved_the_clock(moved_to: float) -> None:
    before = time.time()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(time, "time", lambda: moved_to)
        found = real_time()
    assert before - FILE_TIME_ERROR_S <= found <= time.time()
