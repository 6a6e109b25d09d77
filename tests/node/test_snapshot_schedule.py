"""When a snapshot is due."""

import math

import pytest

from swarmtui.node.replication.snapshot_schedule import LogGrowth, snapshot_interval_s
from swarmtui.objects.manifest import RaftSettings

MIB = 1024 * 1024
DEFAULT = RaftSettings()
NEVER = math.inf


def small_writes(count: int) -> LogGrowth:
    return LogGrowth(entries=count, transactions=count, size_bytes=50 * count)


def large_writes(mebibytes: int) -> LogGrowth:
    return LogGrowth(entries=mebibytes, transactions=mebibytes, size_bytes=mebibytes * MIB)


@pytest.mark.parametrize(
    ("growth", "snapshot_bytes", "interval_s"),
    [
        pytest.param(small_writes(1_900), 0, NEVER, id="a short log"),
        pytest.param(small_writes(2_000), 0, 10, id="many small writes"),
        pytest.param(large_writes(2), 0, 10, id="few large writes"),
        pytest.param(large_writes(64), 0, 0, id="a log that grows fast"),
        pytest.param(small_writes(20_000), 30 * MIB, NEVER, id="quicker to replay than a large store is to load"),
        pytest.param(small_writes(30_000), 30 * MIB, 10, id="slower to replay than a large store is to load"),
        pytest.param(large_writes(299), 300 * MIB, NEVER, id="a large log that is smaller than the store"),
        pytest.param(large_writes(300), 300 * MIB, 0, id="a log as large as the store"),
    ],
)
def test_by_default_a_snapshot_is_due_when_it_would_shorten_a_start(growth, snapshot_bytes, interval_s):
    assert snapshot_interval_s(DEFAULT, growth, snapshot_bytes, margin=1) == interval_s


@pytest.mark.parametrize(
    ("every", "growth", "interval_s"),
    [
        (50, small_writes(49), NEVER),
        (50, small_writes(50), 0),
        (50, LogGrowth(entries=1, transactions=50, size_bytes=2500), 0),
        (100_000, small_writes(99_999), NEVER),
        (100_000, large_writes(63), NEVER),
        (100_000, large_writes(64), 0),
    ],
)
def test_snapshot_every_counts_transactions_and_yields_only_to_a_very_large_log(every, growth, interval_s):
    settings = RaftSettings(snapshot_every=every, snapshot_every_set=True)
    assert snapshot_interval_s(settings, growth, snapshot_bytes=MIB, margin=1) == interval_s


def test_a_margin_delays_a_snapshot_under_load_but_does_not_lengthen_a_small_log():
    """Simultaneous snapshots on all managers would cut the write rate to a third."""
    assert snapshot_interval_s(DEFAULT, small_writes(2_000), 0, margin=1.25) == 12.5
    assert snapshot_interval_s(DEFAULT, large_writes(79), 0, margin=1.25) == 12.5
    assert snapshot_interval_s(DEFAULT, large_writes(80), 0, margin=1.25) == 0
    assert snapshot_interval_s(DEFAULT, large_writes(374), 300 * MIB, margin=1.25) == NEVER
