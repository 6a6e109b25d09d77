"""A crash loop on a Docker swarm is found whatever the restart delay, and whatever this machine's clock says."""

import pytest


@pytest.mark.parametrize(
    ("run_s", "delay_s", "headline"), [(2, 15, "solo CRASHING"), (2, 300, "solo CRASHING"), (20, 15, "solo 0/1")]
)
def test_the_restart_delay_is_no_healthy_time(shell, fake_swarm, run_s, delay_s, headline):
    fake_swarm.add_crashes("solo", run_s, delay_s, ended_in_s=-delay_s / 2)
    (status,) = shell("status --format json").json
    assert status["headline"] == headline


@pytest.mark.parametrize("ahead_s", [-600, 600])
def test_times_are_compared_with_the_managers_clock(shell, fake_swarm, ahead_s):
    fake_swarm.clock_ahead_s = ahead_s
    fake_swarm.add_crashes("solo", run_s=2, delay_s=5, ended_in_s=ahead_s - 2)
    assert "solo CRASHING" in shell("status").out
    assert "seconds ago" in shell("service ps solo").out
