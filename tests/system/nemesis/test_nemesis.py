"""Runs the nemesis against five real managers.

SWARMTUI_NEMESIS_SECONDS sets the duration and SWARMTUI_NEMESIS_SEED the seed, which is random by default.
"""

import os
import random
from pathlib import Path

import pytest

from tests.system.nemesis.__main__ import run
from tests.system.nemesis.storm import StormPlan

SECONDS = float(os.environ.get("SWARMTUI_NEMESIS_SECONDS", "60"))


@pytest.mark.release
@pytest.mark.cluster
@pytest.mark.timeout(SECONDS + 400)
def test_the_history_is_linearizable_under_random_faults(tmp_path: Path):
    seed = int(os.environ.get("SWARMTUI_NEMESIS_SEED", random.SystemRandom().randrange(10**6)))
    print(f"\nnemesis seed {seed}; again: python -m tests.system.nemesis --seed {seed} --seconds {SECONDS:g}")
    summary = run(StormPlan(seed=seed, seconds=SECONDS), tmp_path)
    print(summary)
    assert "undecided" not in summary.judged, summary
    assert sum(summary.faults.values()) >= SECONDS / 15
    assert len(summary.record.answered_at) > 10 * SECONDS / 5, "hardly anything was written"
    assert summary.record.holds, "the lock was never held"
    assert any(watch.changes for watch in summary.record.watches), "no watch reported anything"
    assert summary.record.counts["transfer done"], "no money was transferred"
